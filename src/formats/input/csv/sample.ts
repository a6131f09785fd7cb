/**
 * Parses the first rows of a CSV input into strings, from which its delimiter and header are
 * detected.
 */
import { InvalidArgumentError } from '../../../base/errors.ts'
import { RowBuffer } from '../row-buffer.ts'
import { asBuffer, Views } from '../../../base/bytes/views.ts'
import { CsvRowScanner, type CsvSyntax, INCOMPLETE_ROW } from './row-scanner.ts'

const MAX_ROWS = 100
const MAX_BLANK_ROWS = 10_000
/**
 * The least number of rows in a sample. A wide table's sample ends after `MAX_CELLS` cells, but not
 * before this many rows.
 */
const MIN_ROWS = 3
const MAX_CELLS = 100_000
/** The number of bytes that are kept of each cell, which is enough to classify it. */
const MAX_CELL_BYTES = 200

/** One of the first rows of a table. Blank rows are left out. */
export interface SampleRow {
  readonly position: number
  readonly line: number
  /** The text of each cell; empty for a null. */
  readonly cells: readonly string[]
  /** The number of cells up to and including the last one that is not blank. */
  readonly extent: number
  /**
   * The number of cells that contain a quote as ordinary text, which suggests a wrong delimiter.
   */
  readonly bareQuotes: number
  readonly followsBlankLine: boolean
}

/**
 * Parses the first rows of a table with one candidate syntax. The sample ends before a row that is
 * invalid in that syntax. `needsMore` is true if more input could complete a sample that is too
 * small.
 */
export function sampleOf(
  bytes: Buffer,
  start: { readonly position: number; readonly line: number },
  syntax: CsvSyntax,
  isLast: boolean,
): { readonly rows: SampleRow[]; readonly needsMore: boolean } {
  const buffer = new RowBuffer()
  const fields = new CsvRowScanner(syntax, buffer)
  const views = new Views(bytes)
  const rows: SampleRow[] = []
  let { position, line } = start
  let followsBlankLine = false
  for (let cellCount = 0, blankRows = 0; position < bytes.length;) {
    if (rows.length >= (cellCount > MAX_CELLS ? MIN_ROWS : MAX_ROWS)) break
    if (blankRows > MAX_BLANK_ROWS) return { rows, needsMore: false }
    let next: number
    try {
      next = fields.scan(views, position, isLast)
    } catch (error) {
      if (error instanceof InvalidArgumentError) return { rows, needsMore: false }
      throw error
    }
    if (next === INCOMPLETE_ROW) break
    buffer.length = 0
    const cells = Array.from({ length: fields.extent }, (_, field) =>
      asBuffer(fields.bytesOf(field)).toString('utf8', 0, MAX_CELL_BYTES),
    )
    const extent = cells.findLastIndex((cell) => cell.trim() !== '') + 1
    if (extent > 0) {
      const all = cells.concat(Array<string>(fields.count - cells.length).fill(''))
      rows.push({
        position,
        line,
        cells: all,
        extent,
        bareQuotes: fields.bareQuotes,
        followsBlankLine,
      })
      cellCount += all.length
    }
    followsBlankLine = extent === 0
    if (followsBlankLine) blankRows++
    position = next
    line += fields.lines
  }
  return { rows, needsMore: !isLast && rows.length < MIN_ROWS }
}
