import type { ErrorObject } from 'ajv'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { quotedList } from '../input/record-groups.ts'
import { stepsOf, typesOfJsonSchema } from './json-schema-types.ts'
import { ROOT } from './json-nodes.ts'
import { compileJsonSchema } from './json-validator.ts'
import { Mismatch } from './mismatch.ts'
import { NO_SUCH_FIELD, type Serializer } from './serializer.ts'
import { lacksFormatText, TIME_FORMATS, type Rfc3339Format } from './time-checks.ts'

/**
 * Returns the serializer of a JSON Schema, which validates the JSON and writes it unchanged. Loads
 * Ajv, and throws for a schema that cannot be used.
 */
export async function jsonSchemaSerializer(schema: Schema): Promise<Serializer> {
  const { root, documents, validate } = await compileJsonSchema(schema)
  const hasTimes = /"format":"(?:date|time|date-time)"/.test(
    JSON.stringify([root, ...documents.values()]),
  )
  // A date or time in the wrong `format` gets a note and is not refused, so a second validator
  // checks the formats.
  const options = { validateFormats: true, formats: TIME_FORMATS }
  const validateWithFormats = hasTimes
    ? (await compileJsonSchema(schema, options)).validate
    : undefined
  return {
    type: 'JSON',
    ...typesOfJsonSchema(root, documents),
    write(given, out) {
      const { json } = given
      // `membersOf` throws for a repeated name. `JSON.parse` would keep only its last value, and
      // the others would not be validated.
      for (let node = ROOT; node < json.after(ROOT); node++)
        if (json.kindOf(node) === 'object') json.membersOf(node)
      const text = json.jsonOf(ROOT)
      const value: unknown = JSON.parse(text)
      if (validateWithFormats?.(value) !== true) {
        if (validate(value) !== true) throw mismatchOf(validate.errors ?? [])
        const error = validateWithFormats?.errors?.find(({ keyword }) => keyword === 'format')
        if (error !== undefined) {
          const format = error.params['format'] as Rfc3339Format
          given.guess(error.schemaPath, pathAt(error.instancePath), () => lacksFormatText(format))
        }
      }
      out.text(text)
    },
  }
}

/**
 * Picks the most helpful of Ajv's errors. Each branch of `oneOf` or `anyOf` has one, and the error
 * with the deepest path says most.
 */
function mismatchOf(errors: readonly ErrorObject[]): Mismatch {
  const [deepest] = errors
    // The complaint of a `null` branch is dropped, because it says nothing about a value that is
    // not null.
    .filter(({ params }) => errors.length === 1 || params['type'] !== 'null')
    .map(mismatchOfError)
    .sort((a, b) => b.path.length - a.path.length)
  return deepest ?? new Mismatch('it is invalid')
}

function mismatchOfError({ instancePath, params, message }: ErrorObject): Mismatch {
  const path = pathAt(instancePath)
  const { missingProperty, additionalProperty, unevaluatedProperty, allowedValues, type } =
    params as Record<string, unknown>
  const unknown = additionalProperty ?? unevaluatedProperty
  if (typeof unknown === 'string') return new Mismatch(NO_SUCH_FIELD, undefined, [...path, unknown])
  if (typeof missingProperty === 'string')
    return new Mismatch('it is missing, but is required', undefined, [...path, missingProperty])
  const rule = Array.isArray(allowedValues)
    ? `must be one of ${quotedList(allowedValues.map(String))}`
    : type === undefined
      ? message
      : `must have the type ${[type].flat().map(String).join(' or ')}`
  return new Mismatch(`it ${rule}`, undefined, path)
}

function pathAt(pointer: string): Mismatch['path'] {
  return stepsOf(pointer).map((step) => (/^\d{1,9}$/.test(step) ? Number(step) : step))
}
