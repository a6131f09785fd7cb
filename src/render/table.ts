import { escapeLines } from '../text/escape.ts'
import { paint, withoutStyles } from './color.ts'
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
const NARROWEST = 8

/** Rows as text with a line under the head. If they do not fit, the widest texts take several lines; nothing is cut off. */
export function renderTable(input: TableInput): string {
  const { head, rows, align = [], width = 80, color = false } = input
  const aligns = head.map((_, column) => align[column] ?? 'left')
  const texts = [head, ...rows].map((row) => head.map((_, at) => escapeLines(row[at] ?? '')))
  const columns = head.map((_, column) => texts.map((row) => row[column] ?? ''))
  const widths = fit(columns, aligns, width - GAP.length * (head.length - 1))
  const linesOf = (row: readonly string[], isBold: boolean): string[] => {
    const cells = row.map((text, column) => {
      const room = widths[column] ?? 0
      return widthOf(text) > room ? breakText(text, room) : text.split('\n')
    })
    return Array.from({ length: largestOf(cells.map(({ length }) => length)) }, (_, line) => {
      const padded = cells.map((cell, column) => {
        const text = cell[line] ?? ''
        const blanks = ' '.repeat(Math.max(0, (widths[column] ?? 0) - widthOf(text)))
        const shown = paint('bold', text, isBold && text !== '')
        return aligns[column] === 'left' ? shown + blanks : blanks + shown
      })
      return padded.join(GAP).trimEnd()
    })
  }
  const [titles = [], ...body] = texts
  const rule = body.length === 0 ? [] : [widths.map((each) => '─'.repeat(each)).join(GAP)]
  const lines = [...linesOf(titles, color), ...rule, ...body.flatMap((row) => linesOf(row, false))]
  return lines.map((line) => line.trimEnd()).join('\n')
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
function breakText(text: string, width: number): string[] {
  return withoutStyles(text)
    .split('\n')
    .flatMap((line) => wrap(line, width).split('\n'))
    .flatMap((line) => {
      const pieces = ['']
      for (const character of line) {
        const piece = pieces.at(-1) ?? ''
        if (lineWidth(piece) + characterWidth(character) > width) pieces.push(character)
        else pieces[pieces.length - 1] = piece + character
      }
      return pieces
    })
}

function widthOf(text: string): number {
  const plain = withoutStyles(text)
  return largestOf(plain.split('\n').map(lineWidth))
}

/** Of a long table they are more than `Math.max` takes. */
function largestOf(widths: readonly number[]): number {
  return widths.reduce((largest, width) => Math.max(largest, width), 0)
}
