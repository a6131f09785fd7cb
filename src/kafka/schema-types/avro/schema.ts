import { type Json, JsonNumber, printJson, sortedJson } from '../json-tree.ts'
import type { Schema } from '../schema.ts'
import type { ParsedSchema } from '../parsed-schema-type.ts'
import { compareAvro } from './compare.ts'
import { type AvroField, type AvroType, type NamedType, parseAvro } from './parse.ts'
import { avroJson } from './print.ts'
import { validateAvro } from './validate.ts'

/**
 * Parses an Avro schema, and returns it with the operations that a schema registry needs.
 * `referenced` must list each referenced schema after those that it depends on. Throws
 * InvalidInputError.
 */
export function avroSchema(
  { text }: Schema,
  referenced: Schema['references'],
): ParsedSchema<AvroType> {
  const known = new Map<string, NamedType>()
  for (const { schema } of referenced)
    for (const [name, type] of parseAvro(schema.text, known).defined) known.set(name, type)
  const { type: model, defined } = parseAvro(text, known)
  const json = (normalize: boolean, isResolved = false, defaultOf?: typeof parsedDefault): Json =>
    avroJson(model, new Set(isResolved ? [] : known.values()), normalize, defaultOf)
  return {
    model,
    validate: () => validateAvro(defined.values()),
    text: (normalize = false) => printJson(json(normalize)),
    identity: (_normalize, isResolved) =>
      printJson(sortedJson(json(true, isResolved, parsedDefault)), numberKey),
    resolved: (normalize = false) => printJson(json(normalize, true)),
    problemsReading: (writer, comparison) => compareAvro(model, writer, comparison),
  }
}

/**
 * Returns a field's default for the schema's identity. Java's Avro reads the default "1.5" of a
 * float or a double as that number.
 */
function parsedDefault({ type, json }: AvroField): Json | undefined {
  const value = json.get('default')
  if (typeof value !== 'string' || !['float', 'double'].includes(type.kind)) return value
  return Number(value) === parseFloat(value) ? new JsonNumber(doubleKey(value)) : value
}

/**
 * Returns one spelling for equal numbers. Java's Avro reads a number with a fraction or an exponent
 * as a double.
 */
function numberKey(text: string): string {
  return /[.e]/i.test(text) ? doubleKey(text) : text
}

function doubleKey(text: string): string {
  return Object.is(Number(text), -0) ? '-0e+0' : Number(text).toExponential()
}
