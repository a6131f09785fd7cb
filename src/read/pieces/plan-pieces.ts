/**
 * Divides a partition into pieces, the byte ranges that worker threads read ahead of a command
 * (read/pieces/pieces.ts). It samples the compression ratio, so that the pieces have about
 * the same decompressed size. The boundaries depend on the files alone, and a badly placed one
 * costs only time.
 */
import { join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { KafkatsError } from '../../base/errors.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import {
  BatchScanner,
  type FileSystem,
  logFileName,
  offsetOfFileName,
  type OpenFile,
} from '../../storage/index.ts'
import { findBatchStart } from '../../sources/scan/walk-start.ts'
import { unlisted } from '../../sources/scan/partition-listing.ts'
import type { LogPosition } from '../../sources/scan/walked-range.ts'
import type { PartitionSource } from '../partition-source.ts'
import { pieceSize } from './piece-cut.ts'
import { MAX_BATCH_BYTES } from './job.ts'

/**
 * The minimum size that a record counts as, so that a full-sized piece fits into one row group of
 * Parquet.
 */
const MIN_RECORD_BYTES = 180
/** The stored size of one sample. */
const SAMPLE_BYTES = 32 * 1024
/** The number of bytes of a segment for which one sample is taken. */
const BYTES_PER_SAMPLE = 128 * 1024 * 1024
/**
 * The size of a small piece, as a share of a full-sized one. The command reads so little sooner
 * than it hands it to a worker.
 */
const SMALL_SHARE = 1 / 128

export interface PlannedPiece {
  readonly source: PartitionSource
  readonly from: LogPosition
  readonly to: LogPosition
  readonly isLast: boolean
  /** Whether the piece is too small for a worker. */
  readonly isSmall: boolean
  /** The stored size of the piece. */
  readonly sizeInBytes: number
  /** The estimated decompressed size of the piece's records. */
  readonly recordBytes: number
}

/** The sizing of the pieces. `recordBytes` is the decompressed size to aim for. */
export interface PiecePlanOptions {
  readonly recordBytes: number
  /**
   * Whether the first piece is a small one, which the command reads itself, because the notes of a
   * search need the first records.
   */
  readonly beginsSmall?: boolean
  /** Whether the job decompresses nothing, so that the stored size counts. */
  readonly readsHeaders?: boolean
}

/**
 * Yields the pieces from `start` on, or from the first segment. Small segments share a piece. A
 * source that is no directory has none.
 */
export function* planPieces(
  source: PartitionSource,
  start: LogPosition | undefined,
  options: PiecePlanOptions,
): Generator<PlannedPiece, void, void> {
  if (source.partitionDir === undefined) return
  const fs = unlisted(source.partitionDir.fs)
  const logs = logsOf(source, start?.segment ?? 0n)
  let index = 0
  let position = start !== undefined && logs[0]?.segment === start.segment ? start.position : 0
  let from = start ?? { segment: logs[0]?.segment ?? 0n, position }
  let leftBytes = logs.reduce((sum, { size }) => sum + size, -position)
  const samplesOf = memoized((log: LogFile) => memoized((n: number) => sampleOf(fs, log, n)))
  const smallBytes = Math.ceil(pieceSize.bytes * SMALL_SHARE)
  for (let isSmall = options.beginsSmall === true; leftBytes > 0; isSmall = false) {
    isSmall ||= leftBytes <= smallBytes
    const log = logs.find(({ size }, at) => at >= index && size > 0)
    const { growth, batchBytes } =
      isSmall || options.readsHeaders === true || log === undefined
        ? NO_SAMPLE
        : samplesOf(log)(Math.floor(position / BYTES_PER_SAMPLE))
    // A piece is at least as large as an average batch.
    const targetBytes = Math.max(options.recordBytes / growth, batchBytes)
    const sizeInBytes = Math.min(leftBytes, isSmall ? smallBytes : Math.ceil(targetBytes))
    leftBytes -= sizeInBytes
    position += sizeInBytes
    // The end of the piece is carried over into the segment in which it lies.
    while (index < logs.length - 1 && position >= (logs[index]?.size ?? 0))
      position -= logs[index++]?.size ?? 0
    const to = { segment: logs[index]?.segment ?? 0n, position }
    const recordBytes = sizeInBytes * growth
    yield { source, from, to, isLast: leftBytes === 0, isSmall, sizeInBytes, recordBytes }
    from = to
  }
}

interface LogFile {
  readonly segment: bigint
  readonly path: string
  readonly size: number
}

function logsOf({ partitionDir, segment: only }: PartitionSource, from: bigint): LogFile[] {
  if (partitionDir === undefined) return []
  const segments =
    only === undefined ? new Set(partitionDir.logNames.map(offsetOfFileName)) : [only]
  return [...segments].flatMap((segment) => {
    if (segment === undefined || segment < from) return []
    const path = join(partitionDir.dir, logFileName(segment))
    return { segment, path, size: unlisted(partitionDir.fs).stat(path)?.size ?? 0 }
  })
}

interface Sample {
  /** The number of decompressed bytes per stored byte. */
  readonly growth: number
  readonly batchBytes: number
}

const NO_SAMPLE: Sample = { growth: 1, batchBytes: 0 }

/**
 * Samples the nth part of a segment. The sample lies in the middle of that part, because a
 * producer's first batches are smaller than its later ones.
 */
function sampleOf(fs: FileSystem, { segment, path, size }: LogFile, n: number): Sample {
  const to = Math.min(size, (n + 1) * BYTES_PER_SAMPLE)
  const from = Math.floor((n * BYTES_PER_SAMPLE + to) / 2)
  let file: OpenFile | undefined
  try {
    file = fs.open(path, 'read')
    return sampleAt(file, findBatchStart(file, segment, { from, to, end: size }) ?? 0)
  } catch (error) {
    // The read itself reports bytes that cannot be read, if it gets there.
    if (error instanceof KafkatsError) return NO_SAMPLE
    throw error
  } finally {
    file?.close()
  }
}

function sampleAt(file: OpenFile, start: number): Sample {
  const end = Math.min(file.size(), start + MAX_BATCH_BYTES)
  using scanner = new BatchScanner(file, { read: 'whole', start, end })
  let [count, storedBytes, recordBytes] = [0, 0, 0]
  for (; storedBytes < SAMPLE_BYTES && recordBytes < MAX_BATCH_BYTES; count++) {
    const batch = scanner.next()
    if (!(batch instanceof RecordBatch) || !batch.isValid()) break
    const { length } = batch.payload({ maxDecompressedBytes: MAX_BATCH_BYTES })
    storedBytes += batch.sizeInBytes
    recordBytes += Math.max(length, batch.sizeInBytes, batch.count * MIN_RECORD_BYTES)
  }
  return count === 0
    ? NO_SAMPLE
    : { growth: recordBytes / storedBytes, batchBytes: storedBytes / count }
}
