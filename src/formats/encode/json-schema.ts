import type { ErrorObject } from 'ajv'
import type { Schema } from '../../schema-types/schema.ts'
import { listed } from '../input/record.ts'
import { stepsOf, typesOfJsonSchema } from './json-schema-types.ts'
import { ROOT } from './json-nodes.ts'
import { compileJsonSchema } from './json-validator.ts'
import { Mismatch } from './mismatch.ts'
import { NO_SUCH_FIELD, type Serializer } from './serializer.ts'

/** Validates JSON, and writes it unchanged. Loads the library, and throws for a schema that cannot be used. */
export async function jsonSchemaSerializer(
  schema: Schema,
  onNote: (text: string) => void,
): Promise<Serializer> {
  const { root, documents, validate } = await compileJsonSchema(schema, onNote)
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
