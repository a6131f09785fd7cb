import type { InputPlace } from '../../records/input-place.ts'
import type { Headers, InputTable } from '../../records/input-table.ts'
import { SCHEMA_HEADERS } from '../decode/framing.ts'
import type { InputSchemas, Layout } from './columns.ts'
import type { YearLastDates } from './dates.ts'

/** Rows are encoded by a schema only after those of other partitions were left out, so the readers note what that step must know. */

export interface OriginOptions {
  /** Without them no origins are noted. */
  readonly schemas?: InputSchemas | undefined
  /** The name of the file, if there are several. */
  readonly file?: string | undefined
}

/**
 * What the bytes of a key or value are:
 *
 *   text     a line or a cell, which has no type
 *   string   the contents of a string, in a format that has types
 *   json     any other value of such a format, as JSON
 *   row      all columns, as a JSON object
 */
export type Form = 'text' | 'string' | 'json' | 'row'

export interface TableOrigin {
  /** Undefined for an empty column. */
  readonly names: readonly (string | undefined)[]
  readonly layout: Layout
  readonly dates: YearLastDates
  /** The columns have types, as in Parquet, so no notation applies to their JSON. */
  readonly isTyped?: boolean | undefined
  /** Only CSV and TSV have this. The sample holds the cells of the first rows. */
  readonly text?:
    | { readonly delimiter: string; readonly sample: readonly (readonly string[])[] }
    | undefined
}

export interface RowOrigin extends InputPlace {
  /** Both are `text` by default. */
  readonly keyForm?: Form
  readonly valueForm?: Form
  /** The parsed fields of these names. */
  readonly keyType?: unknown
  readonly valueType?: unknown
  /** The texts of the fields of these names. */
  readonly keySchemaId?: string | undefined
  readonly valueSchemaId?: string | undefined
  readonly table?: TableOrigin
}

/** Sets the origin of the table's next row. */
export function noteOrigin(table: InputTable, origin: RowOrigin): void {
  table.origins[table.count] = origin
}

export function originOf(table: InputTable, row: number): RowOrigin | undefined {
  return table.origins[row] as RowOrigin | undefined
}

/** Consumers would believe a header that names the former schema, and not the id before the new bytes. */
export function withoutSchemaIds(headers: Headers, schemas: InputSchemas | undefined): Headers {
  if (schemas === undefined) return headers
  return headers.filter(
    ({ key }) =>
      !(schemas.key && SCHEMA_HEADERS.key.equals(key)) &&
      !(schemas.value && SCHEMA_HEADERS.value.equals(key)),
  )
}
