/**
 * Rebuilds in memory a batch whose size or base offset is damaged, for the readers that skip
 * damage. No checksum covers these two fields, so the checksum can still prove the rest of the
 * batch.
 */
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  OFFSET_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../records/layout.ts'
import { hasRightCrc, type OpenFile } from '../../storage/index.ts'

/**
 * A batch in which one false header field was replaced by the only value that fits. `before` and
 * `after` are the stored and the corrected value.
 */
export interface CorrectedBatch {
  readonly batch: Batch
  readonly field: 'baseOffset' | 'batchLength'
  readonly before: bigint
  readonly after: bigint
  /** The byte position after the batch. */
  readonly end: number
}

/**
 * Returns the batch that a damaged range contains if only its size field is false; undefined if the
 * checksum does not match the range.
 *
 * @param range the byte positions of the range in which no batch was found, and of the end of the
 * file
 */
export function withRightSize(
  file: OpenFile,
  range: { readonly position: number; readonly end: number; readonly logEnd: number },
): CorrectedBatch | undefined {
  const { position, logEnd } = range
  // A rest that is too short to be a batch is added to the range, because the false size may have
  // been too small by just those bytes.
  const end = logEnd - range.end <= HEADER_SIZE_UP_TO_MAGIC ? logEnd : range.end
  if (end - position < RECORD_BATCH_OVERHEAD) return undefined
  const header = zeroedBuffer(RECORD_BATCH_OVERHEAD)
  file.read(header, 0, header.length, position)
  const isV2 = header.readInt8(MAGIC_POSITION) === MAGIC_VALUE_V2
  if (!isV2 || !hasRightCrc(file, position, end, MAGIC_VALUE_V2)) return undefined
  const bytes = zeroedBuffer(end - position)
  file.read(bytes, 0, bytes.length, position)
  const size = bytes.length - LOG_OVERHEAD_BYTES
  bytes.writeInt32BE(size, SIZE_POSITION)
  const before = BigInt(header.readInt32BE(SIZE_POSITION))
  const batch = batchAt(bytes, file.path, position)
  return { batch, field: 'batchLength', before, after: BigInt(size), end }
}

/**
 * Returns a copy of a batch with the base offset `after`.
 * @param batch the batch with all its bytes
 * @param end the byte position after the batch
 */
export function withOffset(batch: Batch, after: bigint, end: number): CorrectedBatch {
  const bytes = Buffer.from(batch.buffer)
  bytes.writeBigInt64BE(after, OFFSET_POSITION)
  const { file = '', position = 0 } = batch.place
  const before = batch.baseOffset
  return { batch: batchAt(bytes, file, position), field: 'baseOffset', before, after, end }
}
