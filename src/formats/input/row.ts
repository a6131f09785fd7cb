import type { Field, InputTable } from '../../records/input-table.ts'

/**
 * What a cell holds:
 *
 *   null   nothing
 *   text   UTF-8, which an encoding such as base64 may apply to
 *   bytes  a key or value as it is
 *   json   a number, a boolean, a list or an object, as JSON
 */
export type CellKind = 'null' | 'text' | 'bytes' | 'json'

/** The current row of a table in any format. What it returns is valid until the reader goes on to the next row. */
export interface Row {
  kindOf(column: number): CellKind
  /** The bytes of a cell that is not null. */
  bytesOf(column: number): Uint8Array
  /** A cell of the kind `json` as a key or value, if that differs from how it is written. */
  jsonOf?(column: number): Uint8Array
  /** Whether a cell of the kind `bytes` holds JSON. */
  isJson?(column: number): boolean
  /** All columns as one JSON object. */
  json(): Uint8Array
  /** Makes {@link bytesOf} a cell of text a field of the table's next row, without a copy. */
  placeText?(column: number, to: InputTable, field: Field): void
  /** Makes a cell the headers of the table's next row, if they are pairs of UTF-8 that are encoded already. Returns whether it did. */
  placeHeaders?(column: number, to: InputTable): boolean
  /** Makes {@link json} the value of the table's next row, without a copy. */
  placeJson?(to: InputTable): void
  /** Milliseconds since 1970, if the type of the cell tells that it is a time or an integer. */
  timeOf?(column: number): bigint | undefined
  /** Whether the type of a column is a time, which has its own unit. */
  isTime?(column: number): boolean
}
