import { InvalidArgumentError } from '../../errors.ts'
import { partitionNameOf } from './partition-name.ts'
import { csvHeader, type Delimiter } from './csv.ts'
import type { ExportFile } from './file.ts'

/** The last record of an export that is to continue. */
export interface LastExported {
  readonly offset: bigint
  /** Undefined if the file is of one partition. */
  readonly partition: string | undefined
  /**
   * The file has the layout of the first release, in which it is continued: one field `partition` holds the name of the
   * directory, and the partitions follow each other in the order of these names.
   */
  readonly hasFirstLayout: boolean
}

const NEWLINE = 0x0a
const QUOTE = 0x22
const PIECE_BYTES = 1024 * 1024

const JSON_TEXT = /("(?:[^"\\]|\\.)*")/.source
const NDJSON_HEAD = new RegExp(
  `^\\{(?:"topic":${JSON_TEXT},"partition":(\\d+|null),|"partition":${JSON_TEXT},)?"offset":(\\d+),`,
)

/** Cuts the file after its last whole line of JSON, and returns the record of that line; undefined if there is none. */
export function resumeNdjson(file: ExportFile): LastExported | undefined {
  const end = lastIndexOf(file, file.size)
  file.cut(end + 1)
  if (end < 0) return undefined
  const start = lastIndexOf(file, end) + 1
  const line = readText(file, start, end)
  // Only the first fields matter: values may be large.
  const [, topic, partition, name, offset] = NDJSON_HEAD.exec(line) ?? []
  if (offset === undefined) throw notOurs(file)
  return {
    offset: BigInt(offset),
    partition: partitionNameOf(parsed(topic), parsed(partition ?? name)),
    hasFirstLayout: name !== undefined,
  }
}

function parsed(json: string | undefined): unknown {
  return json === undefined ? undefined : JSON.parse(json)
}

/** The same for csv and tsv. Its records may hold line ends, so it is read from the start. */
export function resumeCsv(
  file: ExportFile,
  hasLabel: boolean,
  delimiter: Delimiter,
): LastExported | undefined {
  const header = csvHeader(hasLabel, delimiter)
  const hasFirstLayout = hasLabel && beginsWith(file, header.subarray(`topic${delimiter}`.length))
  if (!hasFirstLayout && file.size >= header.length && !beginsWith(file, header))
    throw notOurs(file)
  const { start, end } = lastCsvRecord(file)
  file.cut(end)
  if (start === 0) return undefined
  const line = readText(file, start, end)
  const head = hasFirstLayout
    ? /^([^,"]*|"(?:[^"]|"")*"),()(\d+),/
    : hasLabel
      ? /^([^,\t"]*|"(?:[^"]|"")*")[,\t](\d*)[,\t](\d+)[,\t]/
      : /^()()(\d+)[,\t]/
  const [, topic, partition, offset] = head.exec(line) ?? []
  if (offset === undefined) throw notOurs(file)
  return {
    offset: BigInt(offset),
    partition: hasLabel ? partitionNameOf(unquoted(topic ?? ''), partition) : undefined,
    hasFirstLayout,
  }
}

function beginsWith(file: ExportFile, bytes: Buffer): boolean {
  const begin = Buffer.alloc(bytes.length)
  return file.read(begin, 0) === bytes.length && begin.equals(bytes)
}

function unquoted(field: string): string {
  return field.startsWith('"') ? field.slice(1, -1).replaceAll('""', '"') : field
}

/** Where the last whole record begins, 0 if that is the header, and ends. */
function lastCsvRecord(file: ExportFile): { readonly start: number; readonly end: number } {
  const piece = Buffer.alloc(PIECE_BYTES)
  let start = 0
  let end = 0
  let isQuoted = false
  for (let position = 0; position < file.size;) {
    const read = file.read(piece, position)
    if (read === 0) break
    for (let i = 0; i < read; i++) {
      const byte = piece[i]
      // A quote inside is doubled, so it toggles this twice.
      if (byte === QUOTE) isQuoted = !isQuoted
      if (byte !== NEWLINE || isQuoted) continue
      start = end
      end = position + i + 1
    }
    position += read
  }
  return { start, end }
}

/** Position of the last line end before `before`, -1 for none. */
function lastIndexOf(file: ExportFile, before: number): number {
  const piece = Buffer.alloc(PIECE_BYTES)
  for (let end = before; end > 0;) {
    const start = Math.max(0, end - PIECE_BYTES)
    file.read(piece.subarray(0, end - start), start)
    const found = piece.subarray(0, end - start).lastIndexOf(NEWLINE)
    if (found >= 0) return start + found
    end = start
  }
  return -1
}

/** The beginning of a record, as far as the fields that matter can reach. */
function readText(file: ExportFile, start: number, end: number): string {
  const bytes = Buffer.alloc(Math.min(end - start, 1024))
  file.read(bytes, start)
  return bytes.toString('utf8')
}

function notOurs(file: ExportFile): InvalidArgumentError {
  return new InvalidArgumentError(
    `${file.path} is not an export of these partitions in this format`,
    { file: file.path, hint: '--force starts again' },
  )
}
