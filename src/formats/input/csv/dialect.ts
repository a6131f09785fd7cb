/**
 * Detects the dialect of a CSV or TSV input from its first rows: the delimiter, the line ends, and
 * the row at which the table begins. Spreadsheets often put title rows above the header, which are
 * skipped.
 */
import { InvalidArgumentError } from '../../../base/errors.ts'
import type { ColumnChoice } from '../column-layout.ts'
import { inMebibytes, MAX_NAMES_BYTES } from '../limits.ts'
import { InvalidLineError } from '../record-groups.ts'
import { CARRIAGE_RETURN, LINE_FEED } from '../text-reader.ts'
import type { CsvSyntax } from './row-scanner.ts'
import { findHeader, fits, isEvidentHeader, isProse } from './header.ts'
import { sampleOf, type SampleRow } from './sample.ts'

/**
 * The flags that describe a CSV or TSV input. Anything that is undefined is detected, or has a
 * default.
 */
export interface CsvInputOptions {
  readonly delimiter?: string | undefined
  readonly quoting?: CsvSyntax['quoting'] | undefined
  /**
   * The number of lines at the start that are not part of the table. If it is given, the table
   * begins exactly at the next line.
   */
  readonly skipLines?: number | undefined
  /** False if the first row is data. The columns are then named by `names`, or 1, 2, 3 and so on. */
  readonly hasHeader?: boolean | undefined
  readonly names?: readonly string[] | undefined
}

/** The syntax of a table, and a sample of its first rows. */
export interface CsvDialect {
  readonly syntax: CsvSyntax
  /** The first rows of the table. The first one is the header, if the table has one. */
  readonly rows: readonly SampleRow[]
  /** The title rows above the table, which are skipped. */
  readonly titles: readonly SampleRow[]
  /** The position and line at which the table begins if there are no {@link rows}. */
  readonly start: { readonly position: number; readonly line: number }
}

export const DELIMITERS = [',', ';', '\t', '|']
const DELIMITER_NAMES: Readonly<Record<string, string>> = {
  ',': 'comma',
  ';': 'semicolon',
  '\t': 'tab',
  '|': 'bar',
  ' ': 'blank',
}
/**
 * The amount of input that must be there before the dialect is decided, so that the result does not
 * depend on the chunks in which a pipe delivers it.
 */
const SAMPLE_BYTES = 256 * 1024
/**
 * Matches Excel's line that declares the delimiter, or the `#TYPE` line that Windows PowerShell
 * writes.
 */
const PREAMBLE = /^(?:"?sep=(.)"?|#TYPE [^\r\n]*)[,;]*(?:\r\n?|\n)/i

/**
 * Parses the argument of `--delimiter`: a character, `\t`, or a word such as `tab`. Throws
 * InvalidArgumentError.
 */
export function parseDelimiter(text: string): string {
  const word =
    { '\\t': 'tab', pipe: 'bar', space: 'blank' }[text.toLowerCase()] ?? text.toLowerCase()
  const code = /^\\x([0-7][\da-f])$/.exec(word)?.[1]
  const named = Object.keys(DELIMITER_NAMES).find((each) => DELIMITER_NAMES[each] === word)
  const delimiter =
    code === undefined ? (named ?? text) : String.fromCharCode(Number.parseInt(code, 16))
  if (Buffer.byteLength(delimiter) === 1 && !'"\r\n'.includes(delimiter)) return delimiter
  throw new InvalidArgumentError(
    `"${text}" is not a delimiter: give one character of ASCII, such as ';', or tab`,
  )
}

export function delimiterNameOf({ delimiter }: CsvSyntax): string {
  const character = String.fromCharCode(delimiter)
  return DELIMITER_NAMES[character] ?? JSON.stringify(character)
}

/**
 * Detects the dialect of the table that begins with these bytes, or returns undefined if more input
 * is needed. Each possible delimiter is tried on the first rows, and the one that gives the most
 * regular table wins. Throws InvalidLineError if two are equally good.
 *
 * @param defaultDelimiter The delimiter to assume if none is found.
 */
export function dialectOf(
  bytes: Buffer,
  isLast: boolean,
  defaultDelimiter: string,
  options: CsvInputOptions & {
    readonly columns: ColumnChoice | undefined
    readonly onNote: (text: string) => void
  },
): CsvDialect | undefined {
  if (bytes.length < SAMPLE_BYTES && !isLast) return undefined
  const text = bytes.toString('latin1', 0, SAMPLE_BYTES)
  // A CR alone ends the lines if one stands inside the first line, or if there is no line feed at
  // all. Quoted fields are ignored.
  const endsAtReturn = /^[^\n]*\r[^\r\n]|^[^\n]*$/.test(text.replace(/"[^"]*"/g, 'x'))
  const { start, declared } = afterPreamble(bytes, options.skipLines ?? 0, endsAtReturn)
  if (start.position === bytes.length && !isLast) return undefined
  const given = options.delimiter ?? declared
  const chosen = chosenNamesOf(options.columns)
  const sample = bytes.subarray(0, start.position + MAX_NAMES_BYTES)
  const hasTitles = options.skipLines === undefined && options.hasHeader !== false
  const candidates = (
    given === undefined ? [...new Set([defaultDelimiter, ...DELIMITERS])] : [given]
  ).map((delimiter) => {
    const quoting = options.quoting ?? 'double'
    const syntax = {
      delimiter: delimiter.charCodeAt(0),
      quoting,
      endsAtReturn,
      skipsBlanks: false,
    }
    const { rows, needsMore } = sampleOf(
      sample,
      start,
      syntax,
      isLast && sample.length === bytes.length,
    )
    const header = hasTitles ? findHeader(rows, chosen) : 0
    return { syntax, rows: rows.slice(header), titles: rows.slice(0, header), start, needsMore }
  })
  // No delimiter has given enough rows yet. More input is awaited, unless the sample has reached
  // its size limit.
  if (candidates.every(({ needsMore }) => needsMore)) {
    if (sample.length === bytes.length) return undefined
    if (candidates.every(({ rows }) => rows.length === 0)) {
      const limit = inMebibytes(MAX_NAMES_BYTES)
      throw new InvalidLineError(
        start.line,
        `it has more than ${limit}, the limit for the first row of a table`,
      )
    }
  }
  const best = bestOf(withoutOutranked(candidates, chosen, options.onNote), options.onNote)
  if (best === undefined || given !== undefined || !hasBlanksAfterDelimiters(best)) return best
  options.onNote('the blanks after the delimiters are left out; --delimiter keeps them')
  return { ...best, syntax: { ...best.syntax, skipsBlanks: true } }
}

/** Returns the names of the key and value columns that the user has chosen, in lower case. */
export function chosenNamesOf(columns: ColumnChoice | undefined): string[] {
  return [columns?.key, columns?.value].flatMap((name) => name?.toLowerCase() ?? [])
}

function afterPreamble(
  bytes: Buffer,
  skipLines: number,
  endsAtReturn: boolean,
): { readonly start: CsvDialect['start']; readonly declared: string | undefined } {
  let position = 0
  let line = 1
  for (; line <= skipLines && position < bytes.length; line++) {
    position =
      bytes.indexOf(endsAtReturn ? CARRIAGE_RETURN : LINE_FEED, position) + 1 || bytes.length
  }
  const [preamble, declared] =
    PREAMBLE.exec(bytes.toString('latin1', position, position + 1024)) ?? []
  if (preamble === undefined) return { start: { position, line }, declared }
  return { start: { position: position + preamble.length, line: line + 1 }, declared }
}

/**
 * Drops the candidates that treat a line as a title although it is more likely the header. The
 * first candidate must have the default delimiter.
 */
function withoutOutranked(
  candidates: readonly CsvDialect[],
  chosen: readonly string[],
  onNote: (text: string) => void,
): readonly CsvDialect[] {
  const lineOf = ({ rows }: CsvDialect): number => rows[0]?.line ?? 0
  const headerLine = Math.min(...candidates.filter(showsDelimiter).map(lineOf))
  const [defaultDialect] = candidates
  const isOneColumn =
    defaultDialect?.titles.length === 0 &&
    defaultDialect.rows.every(({ cells }) => cells.length === 1)
  return candidates.filter((dialect) => {
    const {
      titles: [title],
      rows,
      syntax,
    } = dialect
    if (title === undefined) return true
    // Another delimiter finds an evident table that begins on an earlier line.
    if (lineOf(dialect) > headerLine) return false
    if (
      !isOneColumn ||
      title.cells.length > 1 ||
      bareQuotesOf(dialect) < bareQuotesOf(defaultDialect)
    )
      return true
    // The text may also be a table of one column, whose name is the supposed title. Only an evident
    // header below it decides against that.
    if (isEvidentHeader(rows, dialect.titles, chosen)) return true
    onNote(
      `the table is read as one column, because line ${title.line} has no delimiter; if it is a title, give --delimiter ${delimiterNameOf(syntax)}`,
    )
    return false
  })
}

/**
 * Whether the delimiter is in the header, in the row below it, and in most other rows. A row's
 * `extent` is its number of cells without the blank ones at its end.
 */
function showsDelimiter({ rows }: CsvDialect): boolean {
  const [header, next] = rows
  if (header === undefined || next === undefined || (isProse(header) && !isProse(next)))
    return false
  const split = rows.filter(({ cells }) => cells.length > 1)
  return header.extent > 1 && split[1] === next && split.length * 2 > rows.length
}

function bareQuotesOf({ rows }: CsvDialect): number {
  return rows.reduce((sum, row) => sum + row.bareQuotes, 0)
}

/**
 * The measures by which candidate delimiters are ranked, the most important first. For each, the
 * lower number is better.
 */
const PENALTIES: readonly ((dialect: CsvDialect) => number)[] = [
  misfitsOf,
  // A wrong delimiter may treat the real header as a title, and then occur by chance in the data.
  ({ titles }) => titles.length,
  bareQuotesOf,
  // A blank after the delimiter suggests that it is part of a name, as in "Price, net". The last
  // measure prefers a tab, which is hardly ever part of one.
  (dialect) => Number(dialect.rows[0]?.cells.slice(1).some((name) => name.startsWith(' '))),
  ({ syntax }) => Number(syntax.delimiter !== 0x09),
]

function bestOf(
  candidates: readonly CsvDialect[],
  onNote: (text: string) => void,
): CsvDialect | undefined {
  const widthOf = ({ rows }: CsvDialect): number => rows[0]?.cells.length ?? 0
  let best = candidates.filter((dialect) => widthOf(dialect) > 1)
  for (const penaltyOf of PENALTIES) {
    const least = Math.min(...best.map(penaltyOf))
    best = best.filter((dialect) => penaltyOf(dialect) === least)
  }
  const [first = candidates[0], second] = best.sort((a, b) => widthOf(b) - widthOf(a))
  if (first === undefined || second === undefined) return first
  const [name, other] = [delimiterNameOf(first.syntax), delimiterNameOf(second.syntax)]
  const doubt = `the delimiter is ambiguous: both the ${name} and the ${other} give a valid table`
  if (widthOf(first) === widthOf(second)) {
    throw new InvalidLineError(
      first.rows[0]?.line ?? 1,
      doubt,
      undefined,
      `give --delimiter ${name} or --delimiter ${other}`,
    )
  }
  onNote(`${doubt}; the ${name} is taken, and --delimiter ${other} takes the other`)
  return first
}

/** Counts the rows that have another number of fields than the header. */
function misfitsOf({ rows }: CsvDialect): number {
  const [header] = rows
  return header === undefined ? 0 : rows.filter((row) => !fits(header, row)).length
}

/**
 * Whether the table is typed like `a, b, c`. The first two rows show it, because a column's name
 * does not begin with a blank.
 */
function hasBlanksAfterDelimiters({ rows }: CsvDialect): boolean {
  const later = rows.slice(0, 2).flatMap(({ cells, extent }) => cells.slice(1, extent))
  return (
    rows.length > 1 &&
    later.length > 0 &&
    later[0]?.startsWith(' ') === true &&
    later.every((cell) => cell === '' || cell.startsWith(' '))
  )
}
