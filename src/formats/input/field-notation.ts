import { type InputField, type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import type { Encoding, Encodings } from '../../read/print/record-json.ts'
import { decodeBytes } from '../encoding.ts'
import { atLine, type RecordGroup, type RecordGroups } from './record-groups.ts'

/**
 * How the user says that keys and values are written in the input of an `append`: in which
 * encodings, such as base64, and with which text for a null.
 */
export interface FieldNotation {
  readonly encodings: Encodings
  /** The text that stands for a null. It is compared as it is, before any decoding. */
  readonly nullMarker: Buffer | undefined
}

/**
 * Replaces the written keys and values by their bytes: the null marker becomes null, and hex or
 * base64 is decoded. For an invalid row it yields the rows before it, and then throws
 * InvalidLineError.
 */
export async function* resolvingFields(
  groups: RecordGroups,
  { encodings: { key, value }, nullMarker }: FieldNotation,
): RecordGroups {
  if (nullMarker === undefined && key === 'utf8' && value === 'utf8') return yield* groups
  function resolve(table: InputTable, row: number, field: InputField, encoding: Encoding): void {
    if (nullMarker !== undefined && fieldEquals(table, row, field, nullMarker)) {
      table.setBytes(row, field, null)
    } else if (encoding !== 'utf8') {
      const text = table.bytesOf(row, field)
      const name = field === KEY ? 'the key' : 'the value'
      table.setBytes(row, field, text && decodeBytes(text, encoding, name))
    }
  }
  function* resolved(group: RecordGroup): RecordGroup {
    for (const rows of group) {
      const { table, start, end } = rows
      for (let row = start; row < end; row++) {
        try {
          resolve(table, row, KEY, key)
          resolve(table, row, VALUE, value)
        } catch (error) {
          if (row > start) yield { table, start, end: row }
          throw atLine(error, table.placeOf(row).line)
        }
      }
      yield rows
    }
  }
  for await (const group of groups) yield resolved(group)
}

function fieldEquals(table: InputTable, row: number, field: InputField, text: Buffer): boolean {
  if (table.lengthOf(row, field) !== text.length) return false
  const { bytes } = table.sourceOf(row, field)
  const start = table.startOf(row, field)
  for (let at = 0; at < text.length; at++) if (bytes[start + at] !== text[at]) return false
  return true
}
