import type { InputField, InputTable } from '../../records/input-table.ts'

/**
 * The kind of a cell's contents:
 *
 *   null   nothing
 *   text   UTF-8, which an encoding such as base64 may apply to
 *   bytes  a key or value as it is
 *   json   a number, a boolean, a list or an object, as JSON
 */
export type CellKind = 'null' | 'text' | 'bytes' | 'json'

/**
 * The current row of an input table, as the readers of CSV, JSON and Parquet present it to
 * formats/input/table.ts, which makes a record of it. Returned bytes are valid until the reader
 * moves to the next row. The optional `place…` methods are fast paths that avoid a copy.
 */
export interface Row {
  kindOf(column: number): CellKind
  /** Returns the bytes of a cell that is not null. */
  bytesOf(column: number): Uint8Array
  /**
   * Returns a cell of the kind `json` in the form that is stored as a key or value, if that differs
   * from how it is written.
   */
  jsonOf?(column: number): Uint8Array
  /** Whether a cell of the kind `bytes` holds JSON. */
  isJson?(column: number): boolean
  /** Returns all columns as one JSON object. */
  json(): Uint8Array
  /** Makes the bytes of a text cell the key or value of the next row of `to`, without a copy. */
  placeText?(column: number, to: InputTable, field: InputField): void
  /**
   * Makes a cell the headers of the next row of `to`, if the reader has already encoded them from
   * pairs of UTF-8. Returns whether it did.
   */
  placeHeaders?(column: number, to: InputTable): boolean
  /** Makes the result of {@link json} the value of the next row of `to`, without a copy. */
  placeJson?(to: InputTable): void
  /** Returns a cell as milliseconds since 1970, if its type is a time or an integer. */
  timeOf?(column: number): bigint | undefined
  /** Whether the column's type is a time, which has its own unit. */
  isTime?(column: number): boolean
}
