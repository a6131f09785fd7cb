import type { Schema } from '../schema.ts'
import type { ParsedSchema } from '../schema-type.ts'
import { compareAvro } from './compare.ts'
import { type AvroType, type NamedType, parseAvro } from './parse.ts'
import { printAvro } from './print.ts'
import { validateAvro } from './validate.ts'

export function avroSchema(
  { text }: Schema,
  referenced: Schema['references'],
): ParsedSchema<AvroType> {
  const known = new Map<string, NamedType>()
  for (const { schema } of referenced)
    for (const [name, type] of parseAvro(schema.text, known).defined) known.set(name, type)
  const { type: model, defined } = parseAvro(text, known)
  return {
    model,
    validate: () => validateAvro(defined.values()),
    text: (normalize = false) => printAvro(model, new Set(known.values()), normalize),
    resolved: (normalize = false) => printAvro(model, new Set(), normalize),
    problemsReading: (writer, comparison) => compareAvro(model, writer, comparison),
  }
}
