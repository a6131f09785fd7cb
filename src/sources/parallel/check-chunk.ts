/**
 * Checks the batches of one chunk, which is a byte range of a `.log` file, in a worker thread. The
 * walk is the command's own ordered pass over the file, which uses the results and checks
 * everything else (sources/parallel/chunks.ts).
 */
import { type Batch } from '../../records/batch.ts'
import {
  CONTROL_MASK,
  LEGACY_HEADER_V1_BYTES,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { BatchScanner, type OpenFile } from '../../storage/index.ts'
import { FindingReporter } from '../finding.ts'
import { verifyRecords } from '../scan/record-check.ts'
import { findBatchStart } from '../scan/walk-start.ts'

/**
 * The largest batch that a worker checks. A larger one is left to the walk, which checks the bytes
 * after it before it computes a checksum.
 */
const MAX_CHUNK_BATCH_BYTES = 16 * 1024 * 1024
/** A control batch of at most this size is returned whole, because the walk reads its contents. */
const MAX_CONTROL_BYTES = 1024

/**
 * The batches to check: those that begin at a byte position from `from` up to but excluding `to`.
 * The log ends at `end`.
 */
export interface ChunkRange {
  readonly from: number
  readonly to: number
  readonly end: number
}

/**
 * Yields the headers of the intact batches at the start of a chunk. This is the part of checking a
 * log that needs only its bytes, and takes most of the time: the checksums, and with `deep` the
 * records.
 *
 * It searches for the first batch in the range, and stops before the first one that is not valid or
 * begins outside the range. A yielded batch is intact at its position, whether or not the walk
 * arrives there. Each header is valid until the next one is yielded, and {@link keptHeaderBytes}
 * gives its length.
 * @throws CorruptBatchError, StorageIoError; the batches that were yielded before are still intact
 */
export function* checkChunk(
  file: OpenFile,
  baseOffset: bigint | undefined,
  range: ChunkRange,
  deep: boolean,
): Generator<{ readonly header: Buffer; readonly position: number }, void, void> {
  const { to, end } = range
  const start = findBatchStart(file, baseOffset, range)
  if (start === undefined) return
  using scanner = new BatchScanner(file, { read: 'headers', start, end, readTo: to })
  const check = new SoundnessCheck(file, scanner, deep)
  for (let { position } = scanner; position < to; { position } = scanner) {
    const batch = scanner.nextLazy()
    if (batch === undefined || batch.sizeInBytes > MAX_CHUNK_BATCH_BYTES) return
    if (!check.isSound(batch)) return
    const length = keptHeaderBytes(batch.buffer, 0)
    // The scanner's buffer already has all bytes of a small control batch, unless it ends inside
    // the batch.
    const { buffer } = length > batch.buffer.length ? scanner.whole(batch) : batch
    yield { header: buffer.subarray(0, length), position }
  }
}

/**
 * Returns how many bytes are kept of the batch that begins at `at`: its header, or all of a small
 * control batch.
 */
export function keptHeaderBytes(bytes: Buffer, at: number): number {
  const size = bytes.readInt32BE(at + SIZE_POSITION) + LOG_OVERHEAD_BYTES
  if (bytes.readInt8(at + MAGIC_POSITION) < MAGIC_VALUE_V2)
    return Math.min(size, LEGACY_HEADER_V1_BYTES)
  const isControl = (bytes.readInt8(at + LOW_ATTRIBUTES_POSITION) & CONTROL_MASK) !== 0
  return isControl && size <= MAX_CONTROL_BYTES ? size : RECORD_BATCH_OVERHEAD
}

/** Checks whether a batch is intact by itself, without regard to its neighbours. */
class SoundnessCheck {
  readonly #scanner: BatchScanner
  readonly #path: string
  readonly #deep: boolean
  #findingCount = 0
  readonly #reporter = new FindingReporter(() => this.#findingCount++)

  constructor(file: OpenFile, scanner: BatchScanner, deep: boolean) {
    this.#scanner = scanner
    this.#path = file.path
    this.#deep = deep
  }

  isSound(batch: Batch): boolean {
    const { magic, crc } = batch
    if (magic < 0 || magic > MAGIC_VALUE_V2) return false
    const scanner = this.#scanner
    const isProven = scanner.isRecordBatch && scanner.hasVerifiedCrc()
    if (!isProven && crc !== scanner.computeCrc(batch)) return false
    if (!this.#deep) return true
    // Legacy messages and negative record counts are left to the walk.
    if (!(batch instanceof RecordBatch) || batch.count < 0) return false
    const whole = this.#scanner.whole(batch)
    return (
      verifyRecords(whole, this.#path, this.#reporter) === batch.count && this.#findingCount === 0
    )
  }
}
