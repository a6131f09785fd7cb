/**
 * Reads the state of a directory of Parquet files that `export --resume` continues. Each file's
 * footer has a resume point, which holds the last exported row of every partition
 * (operations/export/resume-point.ts). A label is the name under which the export knows a partition.
 */
import { type FileMetaData, parquetReadObjects } from 'hyparquet'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { findFile, ifReachable } from '../../base/platform/file-identity.ts'
import { isSystemError, messageOf } from '../../base/platform/system-errors.ts'
import { closeAfter } from '../../base/close-after.ts'
import { CODECS } from '../../formats/parquet/codecs.ts'
import { openParquetFile, type ParquetSource } from '../../formats/parquet/file.ts'
import { readFooter } from '../../formats/parquet/footer.ts'
import { type ParquetDescription, readDescription } from '../../formats/export/description.ts'
import type { ExportedRow } from './exported-row.ts'
import { UNLABELLED } from './exported-text-rows.ts'
import { partitionNameOf } from '../../formats/export/partition-name.ts'
import { readResumePoint, type ResumePoint } from './resume-point.ts'
import { type EarlierRows, isNewer } from './same-log.ts'

/**
 * Matches the names of the files. The numbers have a fixed width, so that other programs list the
 * files in order.
 */
const FILE_NAME = /^records-(\d{8})\.parquet$/

/** A Parquet file that kafkats has exported, although another program may have rewritten it. */
interface ExportedFile {
  readonly path: string
  readonly metadata: FileMetaData
  readonly description: ParquetDescription
  readonly point: ResumePoint | undefined
}

type NumberedFile = ExportedFile & { readonly point: ResumePoint }

/**
 * The Parquet files of a directory that is resumed. The resume point of the newest file covers all
 * of them, so a resume normally reads no older file, and those can be deleted.
 */
export class ExportedParquetFiles implements EarlierRows {
  /**
   * The file whose resume point has the highest number, or undefined if no file has a resume point.
   */
  readonly newest: NumberedFile | undefined
  /** The path of an exported file that has records but no resume point, if there is one. */
  readonly unnumbered: string | undefined
  readonly nextNumber: number
  readonly #dir: string
  /** The names of the numbered files, from the oldest to the newest. */
  readonly #names: readonly string[]

  /** Throws InvalidArgumentError if the file with the highest number has no resume point. */
  constructor(dir: string) {
    const all = readdirSync(dir).sort()
    this.#dir = dir
    this.#names = all.filter((name) => FILE_NAME.test(name))
    const highest = this.#names.at(-1)
    let newest = highest === undefined ? undefined : readNumbered(join(dir, highest))
    // A file that was renamed still has its number in its footer.
    for (const name of all.filter((each) => /\.parquet$/i.test(each) && !FILE_NAME.test(each))) {
      const file = findExported(join(dir, name))
      const point = file?.point
      if (file && point && point.file > (newest?.point.file ?? 0)) newest = { ...file, point }
      if (file && !point && file.metadata.num_rows > 0n) this.unnumbered ??= file.path
    }
    this.newest = newest
    this.nextNumber =
      Math.max(Number(FILE_NAME.exec(highest ?? '')?.[1] ?? 0), newest?.point.file ?? 0) + 1
  }

  get last(): ReadonlyMap<string, ExportedRow> {
    return this.newest?.point.last ?? new Map()
  }

  get nextPath(): string {
    return join(this.#dir, `records-${String(this.nextNumber).padStart(8, '0')}.parquet`)
  }

  /**
   * Finds the rows at the offsets of `records`, keyed by label. That reads files, so it is done
   * only for a record whose timestamp is later than the last row's, as those of a recreated topic
   * are.
   */
  async find(records: ReadonlyMap<string, ExportedRow>): Promise<ReadonlyMap<string, ExportedRow>> {
    const found = new Map<string, ExportedRow>()
    for (const [label, record] of records) {
      const { offset } = record
      if (!isNewer(record, this.last.get(label) ?? record)) continue
      const path = this.#findFileWith(label, offset)
      const row = path === undefined ? undefined : await findRow(path, label, offset)
      if (row !== undefined) found.set(label, row)
    }
    return found
  }

  /** Returns the path of the oldest file whose resume point has reached `offset` in a partition. */
  #findFileWith(label: string, offset: bigint): string | undefined {
    let found = this.newest?.path
    for (const name of this.#names.toReversed()) {
      const file = findExported(join(this.#dir, name))
      if ((file?.point?.last.get(label)?.offset ?? -1n) < offset) break
      found = file?.path
    }
    return found
  }
}

/**
 * Reads the footer of an exported file. Returns undefined for a Parquet file of another program,
 * and throws for a file that is not Parquet or is damaged.
 */
function readExported(path: string): ExportedFile | undefined {
  if (findFile(path)?.isFile() !== true) return undefined
  const { metadata } = closeAfter(openParquetFile(path), (file) =>
    readFooter((position, length) => bytesOf(file, position, length), file.size),
  )
  const description = readDescription(metadata.key_value_metadata)
  // A program that merges files may keep the metadata of any one of them, so the resume point of a
  // rewritten file is ignored.
  const isOriginal = metadata.created_by === 'kafkats'
  const point = isOriginal ? readResumePoint(metadata.key_value_metadata) : undefined
  return description && { path, metadata, description, point }
}

function readNumbered(path: string): NumberedFile {
  let reason = 'it was not written by --resume, or another program has rewritten it'
  try {
    const file = readExported(path)
    if (file?.point !== undefined) return { ...file, point: file.point }
  } catch (error) {
    throwUnlessDamage(error)
    reason = `it is damaged (${messageOf(error)})`
  }
  throw new InvalidArgumentError(`${path} does not say how far the export goes: ${reason}`, {
    file: path,
    hint: 'move it out of the directory; the export then continues after the file before it',
  })
}

function findExported(path: string): ExportedFile | undefined {
  try {
    return ifReachable(() => readExported(path))
  } catch (error) {
    throwUnlessDamage(error)
    return undefined
  }
}

/**
 * Rethrows failures of the machine and of system calls. Any other error means a damaged file, for
 * which hyparquet throws plain errors.
 */
function throwUnlessDamage(error: unknown): void {
  throwIfMachineFailure(error)
  if (isSystemError(error)) throw error as unknown
}

function findRow(path: string, label: string, offset: bigint): Promise<ExportedRow | undefined> {
  return closeAfter(openParquetFile(path), async (file) => {
    const rows = await parquetReadObjects({
      file: {
        byteLength: file.size,
        slice: (start, end = file.size) => bytesOf(file, start, end - start).buffer,
      },
      columns: [...(label === UNLABELLED ? [] : ['topic', 'partition']), 'offset', 'timestamp'],
      filter: { offset: { $eq: offset } },
      compressors: CODECS,
      parsers: { timestampFromMilliseconds: (ms) => ms },
    })
    const row = rows.find(
      (each) => (partitionNameOf(each['topic'], each['partition']) ?? UNLABELLED) === label,
    )
    return row && { offset, timestamp: row['timestamp'] as bigint }
  })
}

function bytesOf(file: ParquetSource, position: number, length: number): Uint8Array<ArrayBuffer> {
  if (position < 0) throw new RangeError('the file is too short')
  const bytes = unpooledBuffer(length)
  file.copy(bytes, position)
  return bytes
}
