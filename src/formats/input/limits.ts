/** The limits on the input of `append` and `import`. docs/reference/files.md lists them. */

const MIB = 1024 * 1024

export const MAX_LINE_BYTES = 256 * MIB
/**
 * The limit for a CSV row or a JSON object, which take longer to scan than a line. It exceeds the
 * 100 MiB that a broker accepts in a request by default.
 */
export const MAX_ROW_BYTES = 128 * MIB
/**
 * The limit for a row of an export, which holds a record that a log has accepted, and for any row
 * if the user's topic configs allow large records. Node can search buffers only up to 2 GiB.
 */
export const MAX_LARGE_ROW_BYTES = 2000 * MIB
/** The most bytes that one byte can take in JSON, which writes a control character as `\u0000`. */
const MAX_ESCAPE_BYTES = 6
export const MAX_INPUT_COLUMNS = 100_000
/** The limit for all column names of a table together, because they become strings. */
export const MAX_NAMES_BYTES = 16 * MIB
export const MAX_JSON_DEPTH = 1000
/** The limit for a Parquet page, which is decompressed in one piece. */
export const MAX_PAGE_BYTES = 1024 * MIB

export function inMebibytes(bytes: number): string {
  return `${bytes / MIB} MiB`
}

/**
 * Whether the topic configs that the user gave allow a record whose row would exceed
 * {@link MAX_ROW_BYTES}.
 */
export function allowsLargeRows(config: Readonly<Record<string, string>>): boolean {
  return Number(config['max.message.bytes']) * MAX_ESCAPE_BYTES > MAX_ROW_BYTES
}
