import { InvalidArgumentError } from '../../../base/errors.ts'
import { RowBuffer } from '../row-buffer.ts'
import { asBuffer, Views } from '../../../base/bytes/views.ts'
import { CsvFields, type CsvSyntax, INCOMPLETE } from './fields.ts'

const MAX_ROWS = 100
const MAX_BLANK_ROWS = 10_000
/** Of a wide table fewer rows are looked at, but at least so many. */
const MIN_ROWS = 3
const MAX_CELLS = 100_000
/** The start of a cell shows what it is. */
const MAX_CELL_BYTES = 200

/** A row at the start of a table that is not blank. */
export interface SampleRow {
  readonly position: number
  readonly line: number
  /** Empty for a null. */
  readonly cells: readonly string[]
  /** How many cells there are up to the last one that is not empty. */
  readonly extent: number
  readonly bareQuotes: number
  readonly followsBlankLine: boolean
}

/** The first rows of a table as they are with one syntax. It ends before a row that is invalid with it. */
export function sampleOf(
  bytes: Buffer,
  start: { readonly position: number; readonly line: number },
  syntax: CsvSyntax,
  isLast: boolean,
): { readonly rows: SampleRow[]; readonly needsMore: boolean } {
  const buffer = new RowBuffer()
  const fields = new CsvFields(syntax, buffer)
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
    if (next === INCOMPLETE) break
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
