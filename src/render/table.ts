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
  /** A column each; the rest are left. Numbers go to the right and are never broken. */
  readonly align?: readonly Align[]
  /** Columns to fit into, 80 by default. */
  readonly width?: number
  readonly color?: boolean
}

const GAP = '  '
const NARROWEST = 8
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

/** Rows as text with a line under the head. If they do not fit, the widest texts take several lines; nothing is cut off. */
export function renderTable(input: TableInput): string {
  const { head, rows, align = [], width = 80, color = false } = input
  const all = [head, ...rows]
  // cli-table3 would draw a piece of the rule for a column with nothing in it.
  const used = [...head.keys()].filter((at) =>
    all.some((row) => widthOf(escapeLines(row[at] ?? '')) > 0),
  )
  const aligns = used.map((at) => align[at] ?? 'left')
  const texts = all.map((row) => used.map((at) => escapeLines(row[at] ?? '')))
  const columns = used.map((_, column) => texts.map((row) => row[column] ?? ''))
  const widths = fit(columns, aligns, width - GAP.length * (used.length - 1))
  const [titleLines = [], ...body] = texts.map((row) =>
    row.map((text, column) => cellLines(text, widths[column] ?? 0)),
  )
  const titles = titleLines.map((lines) =>
    lines.map((line) => paint('bold', line, color && line !== '')).join('\n'),
  )
  const lines = body.flatMap(rowLines)
  const pieces: string[] = []
  for (let at = 0; at === 0 || at < lines.length; at += LINES_AT_ONCE) {
    const piece = lines.slice(at, at + LINES_AT_ONCE)
    if (at > 0 && piece.every((cells) => cells.every(isPlain)))
      pieces.push(...piece.map((cells) => padded(cells, widths, aligns)))
    else pieces.push(draw(at === 0 ? titles : [], piece, widths, aligns))
  }
  return pieces.join('\n')
}

/** Each line of a row becomes a row of its own, because cli-table3 measures a whole cell again for each of its lines. */
function rowLines(cells: readonly (readonly string[])[]): string[][] {
  const length = largestOf(cells.map((lines) => lines.length))
  return Array.from({ length }, (_, at) => cells.map((lines) => lines[at] ?? ''))
}

/** What {@link draw} makes of plain cells. With thousands of rows, cli-table3 would take a quarter of a command's time. */
function padded(
  cells: readonly string[],
  widths: readonly number[],
  aligns: readonly Align[],
): string {
  const pad = (text: string, at: number): string =>
    aligns[at] === 'right' ? text.padStart(widths[at] ?? 0) : text.padEnd(widths[at] ?? 0)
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
): string {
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
    .join('\n')
}

/**
 * Takes from left columns until all fit, or none can shrink further: each time where it breaks the fewest words, then where it
 * wraps the fewest cells, then from the widest.
 */
function fit(
  cells: readonly (readonly string[])[],
  aligns: readonly Align[],
  width: number,
): number[] {
  const widths = cells.map((texts) => largestOf(texts.map(widthOf)))
  let over = widths.reduce((sum, each) => sum + each, 0) - width
  if (over <= 0) return widths
  const columns = cells.map((texts) =>
    texts.map((text) => [widthOf(text), widestWord(text)] as const),
  )
  const costOf = (column: number): readonly number[] => {
    const to = (widths[column] ?? 0) - 1
    const sizes = columns[column] ?? []
    return [
      sizes.filter(([, word]) => word > to).length,
      sizes.filter(([size]) => size > to).length,
      -to,
    ]
  }
  // The first cell of a column is its title, which never breaks inside a word.
  const narrowest = columns.map(([title]) => Math.max(NARROWEST, title?.[1] ?? 0))
  while (over > 0) {
    const [cheapest] = widths
      .flatMap((each, column) =>
        aligns[column] === 'left' && each > (narrowest[column] ?? 0) ? column : [],
      )
      .map((column) => ({ column, cost: costOf(column) }))
      .sort((a, b) => compare(a.cost, b.cost))
    if (cheapest === undefined) break
    widths[cheapest.column] = (widths[cheapest.column] ?? 0) - 1
    over -= 1
  }
  return widths
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((each, i) => each !== b[i])
  return (a[at] ?? 0) - (b[at] ?? 0)
}

function widestWord(text: string): number {
  return largestOf(text.split(/\s+/).map(widthOf))
}

/** Lines of at most `width`. A wider text is broken at blanks, and inside a word that is longer, and loses its colours. */
function cellLines(text: string, width: number): string[] {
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

/** It measures with the package that cli-table3 uses, which cuts off a cell that it finds wider than its column. */
function widthOf(text: string): number {
  if (isPlain(text)) return text.length
  return largestOf(
    withoutStyles(text)
      .split('\n')
      .map((line) => stringWidth(line)),
  )
}

/** Of a long table they are more than `Math.max` takes. */
function largestOf(widths: readonly number[]): number {
  return widths.reduce((largest, width) => Math.max(largest, width), 0)
}
