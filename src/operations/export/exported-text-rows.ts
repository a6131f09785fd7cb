/**
 * Scans an NDJSON, CSV or TSV export that `--resume` continues, to find the last row of each
 * partition. A label is the beginning of a row, which names its partition.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { csvHeader } from '../../formats/export/csv.ts'
import { type ExportedRow, MAX_COMPARED_BYTES, parseRow, type RowLayout } from './exported-row.ts'
import type { PartialFile } from '../../formats/output/partial-file.ts'
import { partitionNameOf } from '../../formats/export/partition-name.ts'

/** The name that stands for the partition in a file whose rows name none. */
export const UNLABELLED = ''

const NEWLINE = 0x0a
const QUOTE = 0x22
const CHUNK_BYTES = 1024 * 1024
/** The number of bytes at the start of a row that is enough for all fields up to the timestamp. */
const HEAD_BYTES = 1024

/**
 * These patterns match a row's label, which is the fields before the offset. The group `name` is
 * the single field of the legacy layout.
 */
const JSON_TEXT = /"(?:[^"\\]|\\.)*"/.source
const JSON_LABEL = new RegExp(
  `^\\{(?:"topic":(?<topic>${JSON_TEXT}),"partition":(?<partition>\\d+|null),|"partition":(?<name>${JSON_TEXT}),)?"offset":`,
)
const CSV_LABEL = /^(?<topic>[^,\t"]*|"(?:[^"]|"")*")[,\t](?<partition>\d*)[,\t]/
const LEGACY_CSV_LABEL = /^(?<name>[^,"]*|"(?:[^"]|"")*"),/
const NO_LABEL = /^/

/** The rows of an NDJSON, CSV or TSV file that is resumed. */
export class ExportedTextRows {
  /** The last row of each partition, keyed by the partition's name. */
  readonly last = new Map<string, ExportedRow>()
  /** The position after the last complete row, or 0 if there is none. */
  readonly endPosition: number
  /**
   * Whether the file has the legacy layout of the first release, which a resume then keeps. One
   * field `partition` holds the name of the partition directory, and the partitions are ordered by
   * these names.
   */
  hasLegacyLayout = false
  readonly #file: PartialFile
  readonly #layout: RowLayout
  readonly #labelRegex: RegExp

  /** Reads the whole file. Throws InvalidArgumentError if it is not an export in this layout. */
  constructor(file: PartialFile, layout: RowLayout) {
    this.#file = file
    this.#layout = layout
    this.#labelRegex = this.#labelPattern()
    const places = new Map<string, readonly [start: number, end: number]>()
    let endPosition = 0
    const lastLineEnd = this.#scan((name, start, end) =>
      places.set(name, [start, (endPosition = end)]),
    )
    // The last complete line must be a row.
    if (lastLineEnd !== endPosition) throw this.#notAnExportError()
    this.endPosition = endPosition
    for (const [name, [start, end]] of places) this.last.set(name, this.#rowAt(start, end))
  }

  /**
   * Scans the file for the rows at the offsets of `records`. Both maps are keyed by the partition's
   * name.
   */
  find(records: ReadonlyMap<string, ExportedRow>): ReadonlyMap<string, ExportedRow> {
    const found = new Map<string, ExportedRow>()
    if (records.size === 0) return found
    const { delimiter = ',' } = this.#layout
    const wanted = new Map(
      Array.from(records, ([name, { offset }]) => [name, Buffer.from(`${offset}${delimiter}`)]),
    )
    this.#scan((name, start, end, head, at) => {
      const text = wanted.get(name)
      if (text !== undefined && hasAt(head, at, text)) found.set(name, this.#rowAt(start, end))
    })
    return found
  }

  #labelPattern(): RegExp {
    const { delimiter, isLabelled } = this.#layout
    // Quotes are ignored, because files of older releases have none in the header.
    const plain = (bytes: Buffer): Buffer =>
      delimiter === undefined ? bytes : Buffer.from(bytes.filter((byte) => byte !== QUOTE))
    const written = delimiter === undefined ? Buffer.from('{"') : csvHeader(isLabelled, delimiter)
    const header = plain(written)
    const begin = plain(this.#file.bytesAt(0, written.length)).subarray(0, header.length)
    if (
      delimiter !== undefined &&
      isLabelled &&
      hasAt(begin, 0, header.subarray('topic,'.length))
    ) {
      // The header lacks the column `topic` and begins with `partition`, as in the legacy layout.
      return LEGACY_CSV_LABEL
    }
    // An unfinished file may end anywhere, and after a power failure its first row may be zeros.
    const isChecked =
      this.#file.isNew || (delimiter !== undefined && begin.length === header.length)
    if (isChecked && !hasAt(header, 0, begin)) throw this.#notAnExportError()
    if (delimiter === undefined) return JSON_LABEL
    return isLabelled ? CSV_LABEL : NO_LABEL
  }

  /**
   * Calls `visit` with the range of each row after its label. The first bytes of that range are in
   * `head`, from `at` on.
   *
   * @returns the position after the last complete line that is not the header
   */
  #scan(
    visit: (name: string, start: number, end: number, head: Buffer, at: number) => void,
  ): number {
    const isCsv = this.#layout.delimiter !== undefined
    let label: Label | undefined
    let lastLineEnd = 0
    forEachLine(this.#file, isCsv, (start, end, head, at) => {
      if (isCsv && start === 0) return
      lastLineEnd = end
      // Most rows have the label of the previous one, which is then not parsed again.
      if (label === undefined || !hasAt(head, at, label.bytes)) {
        label = this.#labelOf(head.toString('utf8', at, at + Math.min(end - start, HEAD_BYTES)))
      }
      if (label === undefined) return
      visit(label.name, start + label.bytes.length, end, head, at + label.bytes.length)
    })
    return lastLineEnd
  }

  #labelOf(head: string): Label | undefined {
    const match = this.#labelRegex.exec(head)
    if (match === null) return undefined
    const { topic, partition, name } = match.groups ?? {}
    const valueOf = (field: string | undefined): unknown => {
      if (field === undefined) return undefined
      return this.#layout.delimiter === undefined ? JSON.parse(field) : cellText(field)
    }
    this.hasLegacyLayout = name !== undefined
    return {
      name: partitionNameOf(valueOf(topic), valueOf(partition ?? name)) ?? UNLABELLED,
      bytes: Buffer.from(match[0]),
    }
  }

  #rowAt(start: number, end: number): ExportedRow {
    const bytes = this.#file.bytesAt(start, Math.min(end - start, MAX_COMPARED_BYTES))
    const row = parseRow(bytes, this.#layout)
    if (row === undefined) throw this.#notAnExportError()
    return row
  }

  #notAnExportError(): InvalidArgumentError {
    const { path } = this.#file
    return new InvalidArgumentError(`${path} is not an export of these partitions in this format`, {
      file: path,
      hint: '--force starts again',
    })
  }
}

/** The bytes with which the rows of a partition begin, and the partition's name. */
interface Label {
  readonly name: string
  readonly bytes: Buffer
}

/**
 * Returns the text of a CSV cell that names a topic. The name may begin with `-`, before which
 * `--escape-formulas` puts an apostrophe.
 */
function cellText(cell: string): string {
  const text = cell.startsWith('"') ? cell.slice(1, -1).replaceAll('""', '"') : cell
  return text.replace(/^'(?=[=+@-])/, '')
}

function hasAt(bytes: Buffer, at: number, part: Buffer): boolean {
  for (let i = 0; i < part.length; i++) if (bytes[at + i] !== part[i]) return false
  return true
}

/**
 * Calls `visit` with the range of each complete line, whose first bytes are in `head` from `at` on.
 * In CSV, a line end inside quotes does not count.
 */
function forEachLine(
  file: PartialFile,
  isCsv: boolean,
  visit: (start: number, end: number, head: Buffer, at: number) => void,
): void {
  let start = 0
  let isQuoted = false
  for (let position = 0; position < file.size; position += CHUNK_BYTES) {
    const chunk = file.bytesAt(position, CHUNK_BYTES)
    for (let i = 0; i < chunk.length; i++) {
      if (isCsv) {
        // A quote inside a cell is doubled, so it toggles the state twice.
        if (chunk[i] === QUOTE) isQuoted = !isQuoted
        if (chunk[i] !== NEWLINE || isQuoted) continue
      } else if ((i = chunk.indexOf(NEWLINE, i)) < 0) break
      const end = position + i + 1
      if (start >= position) visit(start, end, chunk, start - position)
      else visit(start, end, file.bytesAt(start, HEAD_BYTES), 0)
      start = end
    }
  }
}
