import { type Field, type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import type { Encoding, Encodings } from '../../sources/read/record-json.ts'
import { decodeBytes } from '../encoding.ts'
import { atLine, type RecordGroup, type RecordGroups } from './record.ts'

/** How keys and values are written in an input. */
export interface FieldNotation {
  readonly encodings: Encodings
  /** The text of a null. It is not in the encoding. */
  readonly nullMarker: Buffer | undefined
}

/** Replaces keys and values with what they stand for. Throws InvalidLineError after the rows before it were used. */
export async function* resolvingFields(
  groups: RecordGroups,
  { encodings: { key, value }, nullMarker }: FieldNotation,
): RecordGroups {
  if (nullMarker === undefined && key === 'utf8' && value === 'utf8') return yield* groups
  function resolve(table: InputTable, row: number, field: Field, encoding: Encoding): void {
    if (nullMarker !== undefined && holds(table, row, field, nullMarker)) {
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

function holds(table: InputTable, row: number, field: Field, text: Buffer): boolean {
  if (table.lengthOf(row, field) !== text.length) return false
  const { bytes } = table.sourceOf(row, field)
  const start = table.startOf(row, field)
  for (let at = 0; at < text.length; at++) if (bytes[start + at] !== text[at]) return false
  return true
}
