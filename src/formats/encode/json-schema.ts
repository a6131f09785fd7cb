import type { Ajv, AnySchema, ErrorObject } from 'ajv'
import { draftOf, validatorOf } from '../../schema-types/json/drafts.ts'
import type { Schema } from '../../schema-types/schema.ts'
import { listed } from '../input/record.ts'
import { stepsOf, typesOfJsonSchema } from './json-schema-types.ts'
import { ROOT } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'
import { parseDecimal, rescaled } from './numbers.ts'
import { NO_SUCH_FIELD, type Serializer } from './serializer.ts'

/** Validates JSON, and writes it unchanged. Loads the library, and throws for a schema that cannot be used. */
export async function jsonSchemaSerializer(schema: Schema): Promise<Serializer> {
  const draft = draftOf((JSON.parse(schema.text) as { $schema?: unknown } | null)?.$schema)
  const ajv = await validatorOf(draft, { ownProperties: true, validateSchema: false })
  // Later drafts ignore the `id` of draft 4, but the library refuses it.
  if (draft !== 'draft-04') ajv.removeKeyword('id')
  useDecimalMultiples(ajv)
  const documents = new Map<string, unknown>()
  const parse = ({ text, references }: Schema, base: string): AnySchema => {
    const parsed = JSON.parse(text) as AnySchema
    const id = typeof parsed === 'object' ? (parsed[ajv.opts.schemaId] ?? base) : base
    for (const { name, schema: each } of references) {
      // The library looks for a `$ref` below the id of the schema that has it.
      const uri = ajv.opts.uriResolver.resolve(id, name)
      if (documents.has(uri)) continue
      const document = parse(each, uri)
      documents.set(name, document).set(uri, document)
      ajv.addSchema(document, uri)
    }
    // With `$async` the library would return a promise in place of its verdict.
    return typeof parsed === 'object' ? { ...parsed, $async: false } : parsed
  }
  const root = parse(schema, '')
  const validate = ajv.compile(root)
  return {
    ...typesOfJsonSchema(root, documents),
    write(json, out) {
      // This refuses a repeated name, of which only the last value would be validated.
      for (let node = ROOT; node < json.after(ROOT); node++)
        if (json.kindOf(node) === 'object') json.membersOf(node)
      if (validate(JSON.parse(json.jsonOf(ROOT))) !== true) throw mismatchOf(validate.errors ?? [])
      out.range(json.source, json.startOf(ROOT), json.endOf(ROOT) - json.startOf(ROOT))
    },
  }
}

/** The library divides doubles, by which 19.99 is no multiple of 0.01. */
function useDecimalMultiples(ajv: Ajv): void {
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    errors: false,
    error: { message: ({ schema }) => `must be a multiple of ${String(schema)}` },
    validate(divisor: number, number: number) {
      const [step, given] = [divisor, number].map((each) => parseDecimal(String(each)))
      if (step === undefined || given === undefined || step.unscaled === 0n) return false
      const unscaled = rescaled(given, step.scale)
      return unscaled !== undefined && unscaled % step.unscaled === 0n
    },
  })
}

/** Each branch of `oneOf` or `anyOf` has an error, and the one that came furthest says most. */
function mismatchOf(errors: readonly ErrorObject[]): Mismatch {
  const [deepest] = errors
    .filter(({ params }) => errors.length === 1 || params['type'] !== 'null')
    .map(mismatchOfError)
    .sort((a, b) => b.path.length - a.path.length)
  return deepest ?? new Mismatch('it is invalid')
}

function mismatchOfError({ instancePath, params, message }: ErrorObject): Mismatch {
  const path = stepsOf(instancePath).map((step) => (/^\d{1,9}$/.test(step) ? Number(step) : step))
  const { missingProperty, additionalProperty, unevaluatedProperty, allowedValues, type } =
    params as Record<string, unknown>
  const unknown = additionalProperty ?? unevaluatedProperty
  if (typeof unknown === 'string') return new Mismatch(NO_SUCH_FIELD, undefined, [...path, unknown])
  if (typeof missingProperty === 'string')
    return new Mismatch('it is missing, but is required', undefined, [...path, missingProperty])
  const rule = Array.isArray(allowedValues)
    ? `must be one of ${listed(allowedValues.map(String))}`
    : type === undefined
      ? message
      : `must have the type ${[type].flat().map(String).join(' or ')}`
  return new Mismatch(`it ${rule}`, undefined, path)
}
