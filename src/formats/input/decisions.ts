/**
 * How `import` has interpreted its input, according to the flags or the contents. The command
 * reports this to the user. A field is absent if it does not apply.
 */
export interface ImportDecisions {
  /** The number of input files. */
  readonly files?: number | undefined
  /** The input's format. This and the following fields describe the first file that has records. */
  readonly format?: string | undefined
  readonly delimiter?: string | undefined
  /** The number of the line that names the columns, counted from 1. */
  readonly headerLine?: number | undefined
  /** Whether each whole row becomes a JSON value. */
  readonly isWholeRow?: boolean | undefined
  readonly keyColumn?: string | undefined
  readonly valueColumn?: string | undefined
  readonly timestampColumn?: string | undefined
  readonly headersColumn?: string | undefined
}
