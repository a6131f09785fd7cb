import type { InputPlace } from '../../records/input-place.ts'
import type { Headers, InputTable } from '../../records/input-table.ts'
import { SCHEMA_HEADERS } from '../decode/schemas/framing.ts'
import type { InputSchemas, Layout } from './column-layout.ts'
import type { YearLastDates } from './dates.ts'

/**
 * The origin of an input row: its file and line, and the form in which its key and value were
 * written. If an append has a schema, rows are encoded in a later step
 * (formats/encode/part-encoder.ts), after those of unwanted partitions are dropped. The readers
 * therefore attach to each row the facts that this step needs.
 */

export interface OriginOptions {
  /** The schemas of the append. If it has none, no origins are recorded. */
  readonly schemas?: InputSchemas | undefined
  /** The name of the file, if there are several. */
  readonly file?: string | undefined
}

/**
 * The form of the bytes of a key or value:
 *
 *   text     a line or a cell, which has no type
 *   string   the contents of a string, in a format that has types
 *   json     any other value of such a format, as JSON
 *   row      all columns, as a JSON object
 */
export type PartForm = 'text' | 'string' | 'json' | 'row'

/** The facts about the input table that all its rows share. */
export interface TableOrigin {
  /** The names of the columns; undefined for an empty column. */
  readonly names: readonly (string | undefined)[]
  readonly layout: Layout
  readonly dates: YearLastDates
  /**
   * Whether the columns have types, as in Parquet, so that `--native-json` and `--bytea` do not
   * apply to their JSON.
   */
  readonly isTyped?: boolean | undefined
  /** The delimiter, and the cells of the first rows. Only CSV and TSV have this field. */
  readonly text?:
    | { readonly delimiter: string; readonly sample: readonly (readonly string[])[] }
    | undefined
}

export interface RowOrigin extends InputPlace {
  /** The forms of the key and the value. Both are `text` by default. */
  readonly keyForm?: PartForm
  readonly valueForm?: PartForm
  /**
   * The parsed `keyType` and `valueType` columns of an export, which name the types to encode with.
   */
  readonly keyType?: unknown
  readonly valueType?: unknown
  /**
   * The `keySchemaId` and `valueSchemaId` columns of an export: the ids of the schemas that the row
   * was decoded from.
   */
  readonly keySchemaId?: string | undefined
  readonly valueSchemaId?: string | undefined
  readonly table?: TableOrigin
}

/** Sets the origin of the table's next row. */
export function setNextOrigin(table: InputTable, origin: RowOrigin): void {
  table.origins[table.count] = origin
}

export function rowOriginOf(table: InputTable, row: number): RowOrigin | undefined {
  return table.origins[row] as RowOrigin | undefined
}

/**
 * Removes the headers that carry the schema id of a key or value that is encoded anew. Consumers
 * would prefer such a stale header to the id before the new bytes.
 */
export function withoutSchemaIds(headers: Headers, schemas: InputSchemas | undefined): Headers {
  if (schemas === undefined) return headers
  return headers.filter(
    ({ key }) =>
      !(schemas.key && SCHEMA_HEADERS.key.equals(key)) &&
      !(schemas.value && SCHEMA_HEADERS.value.equals(key)),
  )
}
