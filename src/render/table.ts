/**
 * Draws the tables of all commands, fitted to the terminal's width, with the package cli-table3.
 */
import Table from 'cli-table3'
import stringWidth from 'string-width'
import { escapeLines } from '../base/text/escape.ts'
import { forTerminal, fromTerminal, paint, withoutStyles } from './color.ts'
import { wrap } from './wrap.ts'

export {
  formatBytes,
  formatCount,
  formatLogOffsets,
  formatOffsets,
  formatDuration,
  formatMinute,
  formatTime,
  plural,
} from './format.ts'

export type Align = 'left' | 'right'

export interface TableInput {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
  /**
   * The alignment of each column, which defaults to left. Right-aligned columns are for numbers,
   * and are never wrapped.
   */
  readonly align?: readonly Align[]
  /**
   * The indexes of the columns that hold names, which are the last to be broken. The default is the
   * first column.
   */
  readonly names?: readonly number[]
  /** Leaves out a first cell that repeats the one above it, unless the width is unlimited. */
  readonly omitsRepeats?: boolean
  /** Leaves out a column in which no row has a text. */
  readonly omitsEmpty?: boolean
  /**
   * The width in characters to fit the table into, 80 by default. With Infinity each row is one
   * self-contained line.
   */
  readonly width?: number
  readonly color?: boolean
}

export const GAP = '  '
const NARROWEST = 8
/**
 * The maximum width to which a column is padded, which is enough for the longest name of a
 * partition. One huge cell must not pad all other rows.
 */
const WIDEST_PADDING = 255
/** cli-table3 compares each row with all others, so its time grows with the square of the rows. A long table is drawn as several with the same columns. */
const LINES_AT_ONCE = 32

/** There is no frame, only a rule under the head. */
const CHARS: Readonly<Record<Table.CharName, string>> = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  right: '',
  'right-mid': '',
  mid: '─',
  'mid-mid': GAP,
  middle: GAP,
}

/**
 * Draws a table with a rule under its head. If the rows do not fit, the widest cells are wrapped.
 * Nothing is cut off.
 */
export function renderTable(input: TableInput): string {
  const { head, rows, align = [], names = [0], width = 80, color = false } = input
  const omitsRepeats = input.omitsRepeats === true && width < Infinity
  const all = [head, ...(omitsRepeats ? withoutRepeats(rows) : rows)]
  // cli-table3 would draw a piece of the rule for a column with nothing in it.
  const usedColumns = [...head.keys()].filter((at) =>
    all
      .slice(input.omitsEmpty === true && rows.length > 0 ? 1 : 0)
      .some((row) => widthOf(escapeLines(row[at] ?? '')) > 0),
  )
  const aligns = usedColumns.map((at) => align[at] ?? 'left')
  const texts = all.map((row) => usedColumns.map((at) => escapeLines(row[at] ?? '')))
  if (width === Infinity) return lineForEachRow(texts, aligns, color)
  const columns = usedColumns.map((_, column) => texts.map((row) => row[column] ?? ''))
  const areNames = usedColumns.map((at) => names.includes(at))
  const widths = fit(columns, aligns, areNames, width - GAP.length * (usedColumns.length - 1))
  const wrapped = (row: readonly string[]): string[][] =>
    row.map((text, column) => cellLines(text, widths[column] ?? 0))
  const [titleTexts = [], ...body] = texts
  const titles = wrapped(titleTexts).map((lines) =>
    lines.map((line) => paint('bold', line, color && line !== '')).join('\n'),
  )
  // A name that is too long for the first column gets a line of its own, above the rest of its row.
  const namesAbove = new Map<number, string>()
  const lines: string[][] = []
  for (const [first = '', ...rest] of body) {
    const isAbove = areNames[0] === true && rest.length > 0 && widthOf(first) > (widths[0] ?? 0)
    if (isAbove) namesAbove.set(lines.length, `${cellLines(first, width).join('\n')}\n`)
    for (const line of rowLines(wrapped([isAbove ? '' : first, ...rest]))) lines.push(line)
  }
  const drawn: string[] = []
  for (let at = 0; at === 0 || at < lines.length; at += LINES_AT_ONCE) {
    const piece = lines.slice(at, at + LINES_AT_ONCE)
    // Only the first lines, which have the head, and lines with styles or non-ASCII text need
    // cli-table3.
    if (at > 0 && piece.every((cells) => cells.every(isPlain)))
      drawn.push(...piece.map((cells) => padded(cells, widths, aligns)))
    else drawn.push(...draw(at === 0 ? titles : [], piece, widths, aligns))
  }
  const headLines = drawn.length - lines.length
  return drawn.map((line, at) => (namesAbove.get(at - headLines) ?? '') + line).join('\n')
}

/** The width for the sentences around a table. They are wrapped even if its rows are not. */
export function textWidth(tableWidth = Infinity): number {
  return tableWidth === Infinity ? 80 : tableWidth
}

function withoutRepeats(rows: TableInput['rows']): TableInput['rows'] {
  return rows.map((row, at) => (row[0] === rows[at - 1]?.[0] ? row.with(0, '') : row))
}

/**
 * Draws the table with one line for each row, for tools such as grep. The lines of a cell are
 * joined with commas.
 */
function lineForEachRow(
  [head = [], ...body]: TableInput['rows'],
  aligns: readonly Align[],
  color: boolean,
): string {
  const titles = head.map((text) => paint('bold', text.replaceAll('\n', ' '), color && text !== ''))
  const rows = body.map((row) => row.map((text) => text.replaceAll('\n', ', ')))
  const widths = titles.map((_, at) =>
    Math.min(WIDEST_PADDING, largestOf([titles, ...rows].map((row) => widthOf(row[at] ?? '')))),
  )
  const rule = rows.length === 0 ? [] : [widths.map((width) => CHARS.mid.repeat(width))]
  return [titles, ...rule, ...rows].map((cells) => padded(cells, widths, aligns)).join('\n')
}

/** Each line of a row becomes a row of its own, because cli-table3 measures a whole cell again for each of its lines. */
function rowLines(cells: readonly (readonly string[])[]): string[][] {
  const length = largestOf(cells.map((lines) => lines.length))
  return Array.from({ length }, (_, at) => cells.map((lines) => lines[at] ?? ''))
}

/**
 * Lays out one line as {@link draw} would for plain cells, but faster. With thousands of rows,
 * cli-table3 would take a quarter of a command's time.
 */
function padded(
  cells: readonly string[],
  widths: readonly number[],
  aligns: readonly Align[],
): string {
  const pad = (text: string, at: number): string => {
    const blanks = ' '.repeat(Math.max(0, (widths[at] ?? 0) - widthOf(text)))
    return aligns[at] === 'right' ? blanks + text : text + blanks
  }
  return cells.map(pad).join(GAP).trimEnd()
}

/** Whether each character takes one column, and none marks a style. */
function isPlain(text: string): boolean {
  return /^[ -~]*$/.test(text)
}

function draw(
  head: readonly string[],
  rows: TableInput['rows'],
  widths: readonly number[],
  aligns: readonly Align[],
): string[] {
  // cli-table3 knows that a terminal's escape sequences take no room, but would count our style marks.
  const styled = (cells: readonly string[]): string[] =>
    cells.map((text) => forTerminal(text, true))
  const table = new Table({
    head: styled(head),
    colWidths: [...widths],
    colAligns: [...aligns],
    chars: CHARS,
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0, compact: true },
  })
  table.push(...rows.map(styled))
  return fromTerminal(table.toString())
    .split('\n')
    .map((line) => line.trimEnd())
}

/**
 * Returns the width of each column. It narrows left-aligned columns one character at a time, until
 * the table fits or none can shrink further. The stages are: wrap ordinary text at its spaces,
 * narrow a first column of names, break the words of ordinary text, and finally break other names.
 * Within a stage it chooses the column where it breaks the fewest words, then where it wraps the
 * fewest cells, and then the widest.
 */
function fit(
  cells: readonly (readonly string[])[],
  aligns: readonly Align[],
  areNames: readonly boolean[],
  width: number,
): number[] {
  const widths = cells.map((texts) => largestOf(texts.map(widthOf)))
  let excessWidth = widths.reduce((sum, each) => sum + each, 0) - width
  if (excessWidth <= 0) return widths
  const columns = cells.map((texts) =>
    texts.map((text) => [widthOf(text), widestWord(text)] as const),
  )
  const costOf = (column: number): readonly number[] => {
    const to = (widths[column] ?? 0) - 1
    const sizes = columns[column] ?? []
    const broken = sizes.filter(([, word]) => word > to).length
    const stageOfName = column === 0 ? 1 : 3
    const stageOfText = broken === 0 ? 0 : 2
    const stage = areNames[column] === true ? stageOfName : stageOfText
    return [stage, broken, sizes.filter(([size]) => size > to).length, -to]
  }
  // The first cell of a column is its title, which never breaks inside a word.
  const narrowest = columns.map(([title]) => Math.max(NARROWEST, title?.[1] ?? 0))
  while (excessWidth > 0) {
    const [cheapest] = widths
      .flatMap((each, column) =>
        aligns[column] === 'left' && each > (narrowest[column] ?? 0) ? column : [],
      )
      .map((column) => ({ column, cost: costOf(column) }))
      .sort((a, b) => compareCosts(a.cost, b.cost))
    if (cheapest === undefined) break
    widths[cheapest.column] = (widths[cheapest.column] ?? 0) - 1
    excessWidth -= 1
  }
  return widths
}

/** Compares two costs by the first element in which they differ. */
function compareCosts(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((each, i) => each !== b[i])
  return (a[at] ?? 0) - (b[at] ?? 0)
}

function widestWord(text: string): number {
  return largestOf(text.split(/\s+/).map(widthOf))
}

/**
 * Splits a cell into lines of at most `width`. A wider text is broken at spaces, and inside any
 * word that is too long, and loses its colours.
 */
export function cellLines(text: string, width: number): string[] {
  if (widthOf(text) <= width) return text.split('\n')
  return withoutStyles(text)
    .split('\n')
    .flatMap((line) => wrap(line, width).split('\n'))
    .flatMap((line) => {
      if (widthOf(line) <= width) return line
      const pieces = ['']
      for (const character of line) {
        const longer = `${pieces.at(-1) ?? ''}${character}`
        if (widthOf(longer) > width) pieces.push(character)
        else pieces[pieces.length - 1] = longer
      }
      return pieces
    })
}

/**
 * Returns the width of a text's widest line on a terminal. It must measure with the same package as
 * cli-table3, which cuts off a cell that it finds wider than its column.
 */
export function widthOf(text: string): number {
  if (isPlain(text)) return text.length
  return largestOf(
    withoutStyles(text)
      .split('\n')
      .map((line) => stringWidth(line)),
  )
}

/**
 * Returns the largest of the widths, or 0. A long table has more of them than `Math.max` accepts as
 * arguments.
 */
export function largestOf(widths: readonly number[]): number {
  return widths.reduce((largest, width) => Math.max(largest, width), 0)
}
