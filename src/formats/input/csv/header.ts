/**
 * Heuristics that find the header of a CSV table in a sample of its first rows. Spreadsheets often
 * put title rows above the header or a row of units below it, and some tables have no header, so
 * the first row cannot simply be trusted.
 *
 * A row's `extent` is its number of cells without the blank ones at its end. `chosen` holds the
 * names that the user gave with `--key-column` and `--value-column`, and an empty list stands for
 * `key` and `value`.
 */
import { parseDateTime } from '../../../base/text/date-time.ts'
import type { SampleRow } from './sample.ts'

/** The number of rows that are searched for the header. */
const MAX_TITLE_ROWS = 30

/**
 * Matches a cell that is data rather than a name: a number, a date, JSON, a mail or web address, or
 * a UUID.
 */
const DATA = /^(?:[-+]?[\d.,:/ -]*\d$|[{[].*["\d]|\S+@\S+\.\w+$|https?:|[\da-f]{8}-[\da-f]{4}-)/i

/** Matches words that many tables have as a column name, and hardly any as data. */
const USUAL_NAME =
  /^(?:(?:\w+[_ ])?id|(?:\w+[_ ]|first|last|user|vor|nach)?name|sku|timestamp|description)$/i
/** Matches a typical title: a comment, a label with its text, or words with a year. */
const TITLE = /^#|: |\s(?:19|20)\d\d\b/
const RECORD_FIELD = /^(?:key|value|timestamp|headers|topic|partition|offset)$/i
/** Matches the words that databases and programs write for a missing number. */
const MISSING = /^(?:n\/?a|null|nil|none|nan|\\N|#N\/A|-+|\?)$/i
const NUMBER = /^[-+(]?\p{Sc}? ?-?[.,]?\d[\d.,'\s]*(?:e[-+]?\d+)?\s?[\p{Sc}%)]?$/iu
/** Matches dates and times of day. */
const DATE =
  /^(?:\d{1,4}(?:[-/:]\d\d?\b|[-/]\d\d?T|[- ][a-z]{3,9}[- ]\d\d)|\d\d?\. ?\d\d?\. ?\d{4}|\d{8}T|[a-z]{3,9} \d\d?, \d{4})/i
const UNIT =
  /^(?:\(.+\)|\[.+\]|[\p{Sc}%°].?|[kcm]?[glmstvw]|min|h|kWh|Hz|[kmg]B|lbs?|pcs|EUR|USD|GBP|CHF)$/iu
const YEAR = /^(?:19|20)\d\d\b(?![-./])/

/**
 * Returns the index of the sample's row that names the columns. That is the first row, unless a
 * later one can head the table and all rows above it look like titles.
 *
 * @param chosen The names of the columns that the user gave, in lower case.
 */
export function findHeader(rows: readonly SampleRow[], chosen: readonly string[]): number {
  if (wantedNamesOf(chosen).some((name) => hasCell(rows[0], name))) return 0
  // The candidates are narrowed down: first to the rows whose width suits the rows below, and then
  // to those that something sets apart from the rows above.
  const candidates = [...rows.keys()]
    .slice(0, MAX_TITLE_ROWS)
    .filter((index) => canBeHeader(rows, index))
  const [first = 0] = candidates
  const setApartCandidates = candidates.filter(
    (index) =>
      (index === first && rows[index]?.followsBlankLine === true) ||
      followsTitles(rows, index) ||
      isRecordHeader(rows, index),
  )
  const withChosenNames = (chosen.length > 0 || first > 0 ? candidates : setApartCandidates).find(
    (index) => hasChosenNames(rows[index], chosen),
  )
  const hasNames = (index: number): boolean =>
    index + 1 < rows.length && !looksLikeData(rows[index])
  const likely = setApartCandidates.find(
    (index) => hasNames(index) && (index === first || rows[index]?.followsBlankLine),
  )
  const isBelowTitles =
    first + 1 < rows.length && rows.slice(0, first).every((row) => filledCellCount(row) === 1)
  // A row with the chosen names wins. Next comes a row that is set apart and does not look like
  // data, and then the first candidate if only one-cell titles precede it.
  return withChosenNames ?? likely ?? (isBelowTitles ? first : 0)
}

/** Whether the first of the rows is evidently a header, by more signs than its number of fields. */
export function isEvidentHeader(
  [header, ...below]: readonly SampleRow[],
  titles: readonly SampleRow[],
  chosen: readonly string[],
): boolean {
  if (header === undefined) return false
  if (hasChosenNames(header, chosen) || hasUsualName(header) || hasNameAboveData(header, below))
    return true
  if (isProse(header)) return false
  return (
    (header.followsBlankLine && below[0]?.followsBlankLine !== true) ||
    titles.some(({ cells }) => TITLE.test(cells[0] ?? ''))
  )
}

function hasUsualName({ cells }: SampleRow): boolean {
  return cells.some((cell) => USUAL_NAME.test(cell.trim()))
}

/**
 * Whether the header has a word above a column of numbers, dates or similar data. A few of that
 * column's cells may be words such as "n/a".
 */
function hasNameAboveData(header: SampleRow, below: readonly SampleRow[]): boolean {
  const isValue = (cell: string): boolean => isData(cell.replace(/[\p{Sc}%]/u, ''))
  return header.cells.some((name, column) => {
    const cells = below.map((row) => row.cells[column] ?? '').filter((cell) => cell !== '')
    return name !== '' && !isValue(name) && cells.filter(isValue).length * 2 > cells.length
  })
}

/**
 * Detects a table that lacks a header. Returns a cell of the supposed header that is data like the
 * cells below it, or undefined if there is none or the other cells are evidently names.
 *
 * @param chosen The names of the columns that the user gave, in lower case.
 */
export function findDataInHeader(
  header: SampleRow,
  below: readonly SampleRow[],
  chosen: readonly string[],
): string | undefined {
  const names = header.cells.map((cell) => cell.trim())
  const isKnown = (name: string): boolean =>
    RECORD_FIELD.test(name) || USUAL_NAME.test(name) || chosen.includes(name.toLowerCase())
  if (names.some(isKnown)) return undefined
  const isYear = (cell: string): boolean => /^(?:19|20)\d\d$/.test(cell)
  // Years are common column names. A single year is a name unless the cells below it have four
  // digits, and several are names unless the cells below are years too.
  const isLikeYear =
    names.filter(isYear).length > 1 ? isYear : (cell: string): boolean => /^\d{4}$/.test(cell)
  // Each column votes. Its first cell is `data` if it resembles the cells below, and a `name` if it
  // is a word above cells that are not.
  const verdicts = names.map((name, column) => {
    const cells = below
      .map((row) => row.cells[column]?.trim() ?? '')
      .filter((cell) => cell !== '' && !MISSING.test(cell))
    const areMost = (test: (cell: string) => boolean): boolean =>
      cells.filter(test).length * 2 > cells.length
    const kind = kindOf(name)
    if (name === '' || MISSING.test(name)) return undefined
    if (isYear(name)) return areMost(isLikeYear) ? 'data' : undefined
    if (kind !== 'word')
      return below.length === 0 || areMost((cell) => kindOf(cell) === kind) ? 'data' : undefined
    const repeats = cells.filter((cell) => cell === name).length
    if (repeats * 4 > below.length && repeats > 1) return 'data'
    return areMost((cell) => kindOf(cell) !== 'word') ? 'name' : undefined
  })
  const count = (verdict: string): number => verdicts.filter((each) => each === verdict).length
  const areNames = verdicts[0] === 'name' || count('name') >= count('data')
  return areNames ? undefined : names[verdicts.indexOf('data')]
}

/**
 * Whether the first of these rows is a row of units: it has nothing but units, each above a column
 * of numbers.
 */
export function beginsWithUnits([first, ...below]: readonly SampleRow[]): boolean {
  const isUnit = (unit: string, column: number): boolean => {
    const cells = below.map((row) => row.cells[column]?.trim() ?? '').filter((cell) => cell !== '')
    return (
      UNIT.test(unit) &&
      !isFormattedNumber(unit) &&
      cells.length > 1 &&
      cells.every(isFormattedNumber)
    )
  }
  const cells = first?.cells.map((cell) => cell.trim()) ?? []
  const filled = [...cells.entries()].filter(([, cell]) => cell !== '' && cell !== '-')
  return (
    cells.length > 1 && filled.length > 0 && filled.every(([column, cell]) => isUnit(cell, column))
  )
}

function kindOf(cell: string): 'number' | 'date' | 'other' | 'word' {
  if (DATE.test(cell)) return 'date'
  return isFormattedNumber(cell) ? 'number' : isData(cell) ? 'other' : 'word'
}

/**
 * Whether a cell is a number as a spreadsheet displays one, perhaps with separators, a currency or
 * a percent sign.
 */
export function isFormattedNumber(cell: string): boolean {
  return NUMBER.test(cell)
}

function wantedNamesOf(chosen: readonly string[]): readonly string[] {
  return chosen.length > 0 ? chosen : ['key', 'value']
}

/**
 * Whether a row has all the column names that the user has chosen, or `key` and `value` if there
 * are none.
 */
export function hasChosenNames(row: SampleRow | undefined, chosen: readonly string[]): boolean {
  return wantedNamesOf(chosen).every((name) => hasCell(row, name))
}

function hasCell(row: SampleRow | undefined, name: string): boolean {
  return row?.cells.some((cell) => cell.trim().toLowerCase() === name) === true
}

/**
 * Whether a row such as `key,value` is the header, although the rows above it have as many fields.
 * A table of words can have that row as data, so something must set it apart: a blank line, the
 * data below it, or its letter case.
 */
function isRecordHeader(rows: readonly SampleRow[], index: number): boolean {
  const [header, ...below] = rows.slice(index)
  if (header === undefined || !hasChosenNames(header, []) || looksLikeData(header)) return false
  if (below.length === 0) return false
  const above = rows.slice(0, index)
  const isCapital = ({ cells }: SampleRow): boolean => /^[#\p{Lu}]/u.test(cells[0] ?? '')
  const isApart = header.followsBlankLine || above.every(isCapital) !== isCapital(header)
  const hasCapitals = above.every(isCapital) && ![header, ...below].every(isCapital)
  const beginsData = hasNameAboveData(header, below) && !hasNameAboveData(header, above.slice(1))
  // One sign is enough for a row that has only the names of record fields. Any other row needs two.
  return header.cells.every((cell) => RECORD_FIELD.test(cell.trim()))
    ? (index === 1 && isApart) || hasCapitals || beginsData
    : hasCapitals && (header.followsBlankLine || beginsData)
}

/**
 * Whether the rows above `index` look like titles. A title is narrower than the header, or a
 * sentence, or a label that is set apart or stands above evident names.
 */
function followsTitles(rows: readonly SampleRow[], index: number): boolean {
  const header = rows[index]
  if (header === undefined) return false
  const isOfRecords = hasChosenNames(header, [])
  const hasNames =
    isOfRecords || hasUsualName(header) || (index === 1 && hasNameAboveData(header, rows.slice(2)))
  const above = rows.slice(0, index)
  // Years are common as the names of columns.
  const beginsWithData = above[0]?.cells.some((cell) => isData(cell) && !YEAR.test(cell)) === true
  const isApart = header.followsBlankLine || above.every(looksLikeData)
  // Rows of data above evident names, such as the date of a report, are titles whatever their
  // width.
  if (hasNames && isApart && beginsWithData && !looksLikeData(header)) return true
  const isLabel = ({ cells, extent }: SampleRow): boolean =>
    extent === 2 && (cells[0]?.endsWith(':') === true || /\d[-./]\d+[-./]\d/.test(cells[1] ?? ''))
  return above.every(
    (row) =>
      row.extent < header.extent ||
      filledCellCount(row) * 2 <= filledCellCount(header) ||
      (isProse(row) && !isProse(header)) ||
      ((header.followsBlankLine || isOfRecords) && isLabel(row)),
  )
}

/** Whether a row is a sentence rather than fields: a blank follows each of its delimiters. */
export function isProse({ cells, extent }: SampleRow): boolean {
  return extent > 1 && cells.slice(1, extent).every((cell) => cell.startsWith(' '))
}

/** Whether a row has as many fields as the header, ignoring empty ones at the end of either. */
export function fits(header: SampleRow, row: SampleRow): boolean {
  return row.extent <= header.cells.length && row.cells.length >= header.extent
}

/**
 * Whether the row at `index` could be the header: most rows below it fit it, and it has a name for
 * most of their columns.
 */
function canBeHeader(rows: readonly SampleRow[], index: number): boolean {
  const [header, ...below] = rows.slice(index)
  if (header === undefined) return false
  const fitting = below.filter((row) => fits(header, row))
  const misfits = below.length - fitting.length
  // A row of one cell needs more evidence, because several one-cell titles fit each other.
  if (misfits > (filledCellCount(header) === 1 ? Math.min(1, fitting.length) : fitting.length))
    return false
  // The first column may lack a name, because pandas writes its index so.
  const unnamed = header.cells.filter(
    (name, column) => column > 0 && name.trim() === '' && hasData(fitting, column),
  )
  return unnamed.length < filledCellCount(header)
}

export function hasData(rows: readonly SampleRow[], column: number): boolean {
  return rows.some(({ cells }) => (cells[column] ?? '').trim() !== '')
}

function filledCellCount({ cells }: SampleRow): number {
  return cells.filter((cell) => cell.trim() !== '').length
}

/** Whether a row has a cell that can hardly be the name of a column. */
function looksLikeData(row: SampleRow | undefined): boolean {
  return row?.cells.some(isData) === true
}

function isData(cell: string): boolean {
  return DATA.test(cell.trim()) || parseDateTime(cell.trim()) !== undefined
}
