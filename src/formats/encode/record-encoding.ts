import type { InputRows } from '../../records/input-table.ts'
import type { InputSchemas } from '../input/origin.ts'
import type { RecordGroup } from '../input/record.ts'
import { RowBuffer } from '../input/row-buffer.ts'
import { chooseSchema, type SchemaChoice, type SchemaOptions } from './chosen-schema.ts'
import { PartEncoder } from './part-encoder.ts'

/** Defaults can make rows far larger than their input, so they are passed on when they have so many bytes. */
const MAX_HELD_BYTES = 1024 * 1024

/** Encodes rows where they are. A row that does not comply is thrown after those before it were used. */
export type EncodeRows = (rows: InputRows) => RecordGroup

/** The schemas of an append. */
export interface RecordEncoding {
  /** The readers of the input need these. */
  readonly schemas: InputSchemas
  /** Registers the schemas that need it. Call it once the input is open, so that a wrong path registers nothing. */
  begin(): Promise<EncodeRows>
}

/** Throws InvalidArgumentError for a schema that is missing or cannot be used, and SchemaRegistryError. */
export async function recordEncodingOf(
  choices: Readonly<Record<'key' | 'value', SchemaChoice | undefined>>,
  options: SchemaOptions,
): Promise<RecordEncoding> {
  const { onNote } = options
  const key = choices.key && (await chooseSchema('key', choices.key, options))
  const value = choices.value && (await chooseSchema('value', choices.value, options))
  return {
    schemas: {
      key: key !== undefined,
      value: value !== undefined,
      valueFields: [...(value?.serializer.fields.keys() ?? [])],
    },
    async begin() {
      const keys = key && new PartEncoder('key', key.serializer, await key.obtainId(), onNote)
      const values =
        value && new PartEncoder('value', value.serializer, await value.obtainId(), onNote)
      const out = new RowBuffer()
      return function* ({ table, start, end }) {
        for (let row = start; row < end; start = row) {
          try {
            for (out.length = 0; row < end && out.length < MAX_HELD_BYTES; row++) {
              keys?.encode(table, row, out)
              values?.encode(table, row, out)
            }
          } finally {
            if (row > start) yield { table, start, end: row }
          }
        }
      }
    },
  }
}
