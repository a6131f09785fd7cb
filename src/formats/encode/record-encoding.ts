/**
 * The entry point of encoding for the commands that append with a schema. It chooses the schemas of
 * keys and values, registers them if asked, and encodes the input's rows in Confluent's wire
 * format.
 */
import { nameFinder } from '../../base/text/name-like.ts'
import type { InputRows } from '../../records/input-table.ts'
import type { InputSchemas } from '../input/column-layout.ts'
import { withoutRepeatedNotes, type RecordGroup } from '../input/record-groups.ts'
import { RowBuffer } from '../input/row-buffer.ts'
import { chooseSchema, type SchemaChoice, type SchemaOptions } from './chosen-schema.ts'
import { PartEncoder } from './part-encoder.ts'
import type { PartOptions } from './part-reader.ts'

/**
 * The size of encoded rows at which they are passed on. A schema's defaults can make rows far
 * larger than their input.
 */
const MAX_BUFFERED_BYTES = 1024 * 1024

/**
 * Encodes the keys and values of rows in place, and yields the rows in ranges. If a row does not
 * comply with its schema, the rows before it are yielded first, and then the error is thrown.
 */
export type EncodeRows = (rows: InputRows) => RecordGroup

/** The schemas of an append, which are chosen but not yet registered. */
export interface RecordEncoding {
  /** The facts about the schemas that the readers of the input need. */
  readonly schemas: InputSchemas
  /** Whether {@link begin} adds a schema to a registry. */
  readonly registers: boolean
  /** Throws the error that encoding the first of these rows would throw. Changes nothing. */
  check(rows: InputRows): void
  /** Registers the schemas that need it, and returns the function that encodes rows. */
  begin(): Promise<EncodeRows>
}

/**
 * Chooses the schemas of the keys and values. Throws InvalidArgumentError for a schema that is
 * missing or cannot be used, and SchemaRegistryError.
 */
export async function recordEncodingOf(
  choices: Readonly<Record<'key' | 'value', SchemaChoice | undefined>>,
  given: SchemaOptions & Pick<PartOptions, 'notation' | 'isDecoded'>,
): Promise<RecordEncoding> {
  const options = { ...given, onNote: withoutRepeatedNotes(given.onNote), noted: new Set() }
  const key = choices.key && (await chooseSchema('key', choices.key, options))
  const value = choices.value && (await chooseSchema('value', choices.value, options))
  const fields = [...(value?.serializer.fields.keys() ?? [])]
  return {
    schemas: {
      key: key !== undefined,
      value: value !== undefined,
      areValuesNested:
        value?.serializer.kinds.every((kind) => kind === 'nested' || kind === 'null') === true,
      findField: fields.length === 0 ? undefined : nameFinder(fields),
    },
    registers: (key?.register ?? value?.register) !== undefined,
    check({ table, start }) {
      if (key) new PartEncoder('key', key, options).write(table, start, new RowBuffer())
      if (value) new PartEncoder('value', value, options).write(table, start, new RowBuffer())
    },
    async begin() {
      const keys = key && new PartEncoder('key', (await key.register?.()) ?? key, options)
      const values = value && new PartEncoder('value', (await value.register?.()) ?? value, options)
      const out = new RowBuffer()
      return function* ({ table, start, end }) {
        for (let row = start; row < end; start = row) {
          try {
            for (out.length = 0; row < end && out.length < MAX_BUFFERED_BYTES; row++) {
              keys?.encode(table, row, out)
              values?.encode(table, row, out)
            }
          } finally {
            // This also runs after an error, so that the rows before the refused one are yielded
            // first.
            if (row > start) yield { table, start, end: row }
          }
        }
      }
    },
  }
}
