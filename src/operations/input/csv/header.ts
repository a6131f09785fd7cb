import { parseDateTime } from '../../../text/date-time.ts'
import type { SampleRow } from './sample.ts'

/** The names of the columns are looked for in so many rows. */
const MAX_TITLE_ROWS = 30

/** A number, a date, JSON, an address of mail or the web, or a UUID. */
const DATA = /^(?:[-+]?[\d.,:/ -]*\d$|[{[].*["\d]|\S+@\S+\.\w+$|https?:|[\da-f]{8}-[\da-f]{4}-)/i

/**
 * Which row of a sample names the columns. The rows above it are titles. It is the first row that the rows below it fit, unless a
 * later one has better reasons; without any such row it is the first one.
 *
 * @param wanted names of columns that the table is expected to have, in lower case
 */
export function findHeader(rows: readonly SampleRow[], wanted: readonly string[]): number {
  const wantedIn = (index: number): number =>
    wanted.filter((name) => rows[index]?.cells.some((cell) => cell.trim().toLowerCase() === name))
      .length
  if (wantedIn(0) > 0) return 0
  const possible = [...rows.keys()].slice(0, MAX_TITLE_ROWS).filter((index) => heads(rows, index))
  const named = possible.find((index) => wantedIn(index) === wanted.length)
  const [first = 0] = possible
  const hasNames = (index: number): boolean =>
    index + 1 < rows.length && !looksLikeData(rows[index])
  const likely = possible.find(
    (index) => hasNames(index) && (index === first || rows[index]?.followsBlankLine),
  )
  const isBelowTitles =
    first + 1 < rows.length && rows.slice(0, first).every((row) => filledIn(row) === 1)
  return named ?? likely ?? (isBelowTitles ? first : 0)
}

/** Whether a row has as many fields as the header, but for empty ones at the end of either. */
export function fits(header: SampleRow, row: SampleRow): boolean {
  return row.extent <= header.cells.length && row.cells.length >= header.extent
}

/** Whether most rows below this one fit it, and it has a name for most of their columns. */
function heads(rows: readonly SampleRow[], index: number): boolean {
  const [header, ...below] = rows.slice(index)
  if (header === undefined) return false
  const fitting = below.filter((row) => fits(header, row))
  const misfits = below.length - fitting.length
  // Several titles of one cell fit each other.
  if (misfits > (filledIn(header) === 1 ? Math.min(1, fitting.length) : fitting.length))
    return false
  // pandas writes its index in a first column without a name.
  const unnamed = header.cells.filter(
    (name, column) => column > 0 && name.trim() === '' && hasData(fitting, column),
  )
  return unnamed.length < filledIn(header)
}

export function hasData(rows: readonly SampleRow[], column: number): boolean {
  return rows.some(({ cells }) => (cells[column] ?? '').trim() !== '')
}

function filledIn({ cells }: SampleRow): number {
  return cells.filter((cell) => cell.trim() !== '').length
}

/** Whether a row has a cell that is hardly the name of a column. */
export function looksLikeData(row: SampleRow | undefined): boolean {
  return (
    row?.cells.some(
      (cell) => DATA.test(cell.trim()) || parseDateTime(cell.trim()) !== undefined,
    ) === true
  )
}
