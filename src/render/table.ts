import Table from 'cli-table3'
import { stripVTControlCharacters } from 'node:util'
import { paint } from './color.ts'
import { characterWidth, lineWidth } from './text-width.ts'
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
/** cli-table3 compares each row with all others of its table, so a long table is made of several. */
const ROWS_AT_ONCE = 100
const NARROWEST = 8

/** Rows as text with a line under the head. If they do not fit, the widest texts take several lines; nothing is cut off. */
export function renderTable(input: TableInput): string {
  const { head, rows, align = [], width = 80, color = false } = input
  const columns = head.length
  const colAligns = head.map((_, column) => align[column] ?? 'left')
  const cells = head.map((title, column) => [title, ...rows.map((row) => row[column] ?? '')])
  const colWidths = fit(cells, colAligns, width - GAP.length * (columns - 1))
  // A column that was narrowed is wrapped here: cli-table3 would count the codes of colours as text.
  const cell = (text: string, column: number): string => {
    const columnWidth = colWidths[column] ?? 0
    return widthOf(text) > columnWidth ? breakText(text, columnWidth) : text
  }
  const titles = head.map((title, column) => paint('bold', cell(title, column), color))
  const pieces: string[] = []
  for (let at = 0; at === 0 || at < rows.length; at += ROWS_AT_ONCE) {
    const table = new Table({
      head: at === 0 ? titles : [],
      colWidths,
      colAligns,
      chars: CHARS,
      style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0, compact: true },
    })
    for (const row of rows.slice(at, at + ROWS_AT_ONCE)) {
      table.push(head.map((_, column) => cell(row[column] ?? '', column)))
    }
    pieces.push(table.toString())
  }
  return pieces
    .join('\n')
    .split('\n')
    .map((line) => line.trimEnd())
    .join('\n')
}

const CHARS = {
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
  mid: '─',
  'mid-mid': GAP,
  right: '',
  'right-mid': '',
  middle: GAP,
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
  const columns = cells.map((texts) =>
    texts.map((text) => [widthOf(text), widestWord(text)] as const),
  )
  const widths = columns.map((sizes) => largestOf(sizes.map(([size]) => size)))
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
  let over = widths.reduce((sum, each) => sum + each, 0) - width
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

/** Lines of at most `width`, broken at blanks, and inside a word that is longer. Colours are dropped. */
function breakText(text: string, width: number): string {
  return wrap(stripVTControlCharacters(text), width)
    .split('\n')
    .flatMap((line) => {
      const pieces = ['']
      for (const character of line) {
        const piece = pieces.at(-1) ?? ''
        if (lineWidth(piece) + characterWidth(character) > width) pieces.push(character)
        else pieces[pieces.length - 1] = piece + character
      }
      return pieces
    })
    .join('\n')
}

function widthOf(text: string): number {
  const plain = stripVTControlCharacters(text)
  return largestOf(plain.split('\n').map(lineWidth))
}

/** Of a long table they are more than `Math.max` takes. */
function largestOf(widths: readonly number[]): number {
  return widths.reduce((largest, width) => Math.max(largest, width), 0)
}
