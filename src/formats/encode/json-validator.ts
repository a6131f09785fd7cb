import type { Ajv, AnySchema, Options, ValidateFunction } from 'ajv'
import { bundledSchema } from '../../kafka/schema-types/json/bundle.ts'
import { draftOf, validatorOf } from '../../kafka/schema-types/json/drafts.ts'
import type { JsonNode } from '../../kafka/schema-types/json/parse.ts'
import { parseSchema } from '../../kafka/schema-types/parse-schema.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { quotedExcerpt } from '../input/record-groups.ts'
import { findPattern, type Pattern } from './json-patterns.ts'
import { Mismatch } from './mismatch.ts'
import { parseScaledDecimal, rescaled } from './numbers.ts'

export interface CompiledJsonSchema {
  readonly root: unknown
  /** The schemas that `root` refers to, by their names. */
  readonly documents: ReadonlyMap<string, unknown>
  readonly validate: ValidateFunction
}

/**
 * Compiles a JSON Schema into a validator, with Ajv, which is loaded on demand. If Ajv refuses the
 * schema as it is, it gets the bundled form that our registry's parser makes
 * (kafka/schema-types/json/bundle.ts). Throws if that fails too.
 */
export async function compileJsonSchema(
  schema: Schema,
  options: Options = {},
): Promise<CompiledJsonSchema> {
  const draft = draftOf((JSON.parse(schema.text) as { $schema?: unknown } | null)?.$schema)
  const regExp = (source: string): Pattern & { toString(): string } => {
    const pattern = findPattern(source) ?? unknownPattern(source)
    // Ajv caches patterns by their `toString()`.
    return { test: (text) => pattern.test(text), toString: () => source }
  }
  const create = async (): Promise<Ajv> => {
    const code = { regExp: Object.assign(regExp, { code: 'findPattern' }) }
    const ajv = await validatorOf(draft, {
      ownProperties: true,
      validateSchema: false,
      code,
      ...options,
    })
    // Later drafts ignore the `id` of draft 4, but Ajv refuses it.
    if (draft !== 'draft-04') ajv.removeKeyword('id')
    useDecimalMultiples(ajv)
    return ajv
  }
  try {
    return compile(await create(), schema)
  } catch {
    const root = bundledSchema((await parseSchema(schema)).model as JsonNode) as AnySchema
    return { root, documents: new Map(), validate: (await create()).compile(root) }
  }
}

/**
 * Stands in for a pattern that cannot be compiled. Only a value that must be tested against it is
 * refused, because the rest of the schema can still be checked.
 */
function unknownPattern(source: string): Pattern {
  return {
    test: (text) => {
      throw new Mismatch(
        `${quotedExcerpt(text)} cannot be checked, because the pattern ${quotedExcerpt(source)} has an unknown syntax`,
        'name a version of the schema whose pattern JavaScript or RE2 can read',
      )
    },
  }
}

function compile(ajv: Ajv, schema: Schema): CompiledJsonSchema {
  const documents = new Map<string, unknown>()
  const parse = ({ text, references }: Schema, base: string): AnySchema => {
    const parsed = JSON.parse(text) as AnySchema
    const id = typeof parsed === 'object' ? (parsed[ajv.opts.schemaId] ?? base) : base
    for (const { name, schema: each } of references) {
      // Ajv resolves a `$ref` relative to the id of the schema that contains it.
      const uri = ajv.opts.uriResolver.resolve(id, name)
      if (documents.has(uri)) continue
      const document = parse(each, uri)
      documents.set(name, document).set(uri, document)
      ajv.addSchema(document, uri)
    }
    // With `$async`, Ajv's validator would return a promise instead of a boolean.
    return typeof parsed === 'object' ? { ...parsed, $async: false } : parsed
  }
  const root = parse(schema, '')
  return { root, documents, validate: ajv.compile(root) }
}

/**
 * Replaces Ajv's `multipleOf` by exact decimal arithmetic. Ajv divides doubles, by which 19.99 is
 * no multiple of 0.01.
 */
function useDecimalMultiples(ajv: Ajv): void {
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    errors: false,
    error: { message: ({ schema }) => `must be a multiple of ${String(schema)}` },
    validate(divisor: number, number: number) {
      const [step, given] = [divisor, number].map((each) => parseScaledDecimal(String(each)))
      if (step === undefined || given === undefined || step.unscaled === 0n) return false
      const unscaled = rescaled(given, step.scale)
      return unscaled !== undefined && unscaled % step.unscaled === 0n
    },
  })
}
