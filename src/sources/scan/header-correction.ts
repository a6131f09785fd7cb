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

/** A batch whose header was false in a field that no checksum covers, and has the only value that fits. */
export interface CorrectedBatch {
  readonly batch: Batch
  readonly field: 'baseOffset' | 'batchLength'
  readonly before: bigint
  readonly after: bigint
  /** Byte position after it. */
  readonly end: number
}

/**
 * The batch that a damaged range is but for its size; undefined if it is none.
 *
 * @param range where no batch was found, and the end of the log
 */
export function withRightSize(
  file: OpenFile,
  range: { readonly position: number; readonly end: number; readonly logEnd: number },
): CorrectedBatch | undefined {
  const { position, logEnd } = range
  // So few bytes are no batch: the size may have been too small by them.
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

/** @param batch with all its bytes @param end byte position after it */
export function withOffset(batch: Batch, after: bigint, end: number): CorrectedBatch {
  const bytes = Buffer.from(batch.buffer)
  bytes.writeBigInt64BE(after, OFFSET_POSITION)
  const { file = '', position = 0 } = batch.place
  const before = batch.baseOffset
  return { batch: batchAt(bytes, file, position), field: 'baseOffset', before, after, end }
}
