import { type FileMetaData, parquetReadObjects } from 'hyparquet'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { findFile, ifReachable } from '../../base/platform/file-identity.ts'
import { isSystemError, messageOf } from '../../base/platform/system-errors.ts'
import { closeAfter } from '../../base/close-after.ts'
import { CODECS } from '../parquet/codecs.ts'
import { openParquetFile, type ParquetSource } from '../parquet/file.ts'
import { readFooter } from '../parquet/footer.ts'
import { type Description, readDescription } from './description.ts'
import type { ExportedRow } from './exported-row.ts'
import { UNLABELLED } from './exported-rows.ts'
import { partitionNameOf } from './partition-name.ts'
import { readResumePoint, type ResumePoint } from './resume-point.ts'
import { type EarlierRows, isNewer } from './same-log.ts'

/** The numbers have one width, so that other programs list the files in their order. */
const FILE_NAME = /^records-(\d{8})\.parquet$/

/** A Parquet file that kafkats has exported, although another program may have rewritten it. */
interface ExportedFile {
  readonly path: string
  readonly metadata: FileMetaData
  readonly description: Description
  readonly point: ResumePoint | undefined
}

type NumberedFile = ExportedFile & { readonly point: ResumePoint }

/**
 * The Parquet files of a directory that is to be continued. The newest one alone says how far they go, so the time does not depend on
 * the older ones, and they can be deleted.
 */
export class ExportedFiles implements EarlierRows {
  readonly newest: NumberedFile | undefined
  /** An export with records that does not say how far it goes. */
  readonly unnumbered: string | undefined
  readonly nextNumber: number
  readonly #dir: string
  /** From the oldest to the newest. */
  readonly #names: readonly string[]

  /** Throws InvalidArgumentError if the file with the highest number does not say how far it goes. */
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

  /** A search reads files, so it is made only for a record that is newer than the last row, as those of a replaced topic are. */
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

  /** The oldest file that goes as far as an offset. */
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

/** Returns undefined for a Parquet file of another program. Throws for a file that is not Parquet, or is damaged. */
function readExported(path: string): ExportedFile | undefined {
  if (findFile(path)?.isFile() !== true) return undefined
  const { metadata } = closeAfter(openParquetFile(path), (file) =>
    readFooter((position, length) => bytesOf(file, position, length), file.size),
  )
  const description = readDescription(metadata.key_value_metadata)
  // A program that merges files may keep the metadata of any one of them.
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

/** The library throws plain errors for a damaged file. */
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
