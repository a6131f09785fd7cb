/** What was decided about an input, by its flags or by its contents. A field is absent where there was nothing to decide. */
export interface ImportDecisions {
  readonly files?: number | undefined
  /** This and the following fields describe the first file that has records. */
  readonly format?: string | undefined
  readonly delimiter?: string | undefined
  /** The line that names the columns, from 1. */
  readonly headerLine?: number | undefined
  /** Each row becomes a JSON value. */
  readonly isWholeRow?: boolean | undefined
  readonly keyColumn?: string | undefined
  readonly valueColumn?: string | undefined
  readonly timestampColumn?: string | undefined
  readonly headersColumn?: string | undefined
}
