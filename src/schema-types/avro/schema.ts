import { type Json, printJson, sortedJson } from '../json-tree.ts'
import type { Schema } from '../schema.ts'
import type { ParsedSchema } from '../schema-type.ts'
import { compareAvro } from './compare.ts'
import { type AvroType, type NamedType, parseAvro } from './parse.ts'
import { avroJson } from './print.ts'
import { validateAvro } from './validate.ts'

export function avroSchema(
  { text }: Schema,
  referenced: Schema['references'],
): ParsedSchema<AvroType> {
  const known = new Map<string, NamedType>()
  for (const { schema } of referenced)
    for (const [name, type] of parseAvro(schema.text, known).defined) known.set(name, type)
  const { type: model, defined } = parseAvro(text, known)
  const json = (normalize: boolean, isResolved = false): Json =>
    avroJson(model, new Set(isResolved ? [] : known.values()), normalize)
  return {
    model,
    validate: () => validateAvro(defined.values()),
    text: (normalize = false) => printJson(json(normalize)),
    identity: (_normalize, isResolved) => printJson(sortedJson(json(true, isResolved)), numberKey),
    resolved: () => printJson(json(false, true)),
    problemsReading: (writer, comparison) => compareAvro(model, writer, comparison),
  }
}

/** Java's Avro reads a number with a fraction or an exponent as a double. */
function numberKey(text: string): string {
  return /[.e]/i.test(text) ? Number(text).toExponential() : text
}
