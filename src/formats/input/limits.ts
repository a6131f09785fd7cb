/** The limits of input. docs/reference/files.md lists them. */

const MIB = 1024 * 1024

export const MAX_LINE_BYTES = 256 * MIB
/** Of a row of CSV or a JSON object, which take longer to scan. It is more than a broker accepts in a request, 100 MiB by default. */
export const MAX_ROW_BYTES = 128 * MIB
/** Of a row of an export, which holds what a log has accepted, and where the user allows large records. Node searches buffers only up to 2 GiB. */
export const MAX_LARGE_ROW_BYTES = 2000 * MIB
/** JSON writes a control character as `\u0000`. */
const MAX_ESCAPE_BYTES = 6
export const MAX_COLUMNS = 100_000
/** Of all names of a table's columns together, which become strings. */
export const MAX_NAMES_BYTES = 16 * MIB
export const MAX_JSON_DEPTH = 1000
/** A page of Parquet is decompressed in one piece. */
export const MAX_PAGE_BYTES = 1024 * MIB

export function inMebibytes(bytes: number): string {
  return `${bytes / MIB} MiB`
}

/** Whether the topic settings that the user gave allow a record whose row is above {@link MAX_ROW_BYTES}. */
export function allowsLargeRows(config: Readonly<Record<string, string>>): boolean {
  return Number(config['max.message.bytes']) * MAX_ESCAPE_BYTES > MAX_ROW_BYTES
}
