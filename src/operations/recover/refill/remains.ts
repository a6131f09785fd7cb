/**
 * Compares the damaged bytes of a log with a batch from another copy, so that `recover --from` can
 * prove that it restores the original batch.
 */
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LEGACY_CRC_POSITION,
  LOG_OVERHEAD_BYTES,
  MAGIC_VALUE_V2,
  PARTITION_LEADER_EPOCH_POSITION,
  PRODUCER_ID_POSITION,
  RECORDS_COUNT_POSITION,
  SIZE_POSITION,
} from '../../../records/layout.ts'
import type { OpenFile } from '../../../storage/index.ts'
import type { Hole } from './holes.ts'
import type { PlacedBatch, LogCopy } from './log-copy.ts'

const CRC_BYTES = 4

/**
 * The damaged bytes of a hole in a log, which often still show which batch they were. The owner
 * must call `close`.
 */
export class Remains {
  readonly #file: OpenFile | undefined
  readonly #end: number

  constructor(log: LogCopy, { segment, position, end }: Hole) {
    this.#file = end > position ? log.fs.open(log.logPath(segment), 'read') : undefined
    this.#end = end
  }

  /**
   * Compares the damaged bytes at a position with a batch. The result is `same` if they were this
   * batch, `other` if they were a different batch at the same offset, and `cut` if too few bytes
   * are left and those agree. It is undefined if the bytes do not show which.
   */
  compare({ view, size }: PlacedBatch, position: number): 'same' | 'other' | 'cut' | undefined {
    if (this.#file === undefined || position >= this.#end) return undefined
    const left = zeroedBuffer(Math.min(size, this.#end - position))
    this.#file.read(left, 0, left.length, position)
    const { buffer, magic } = view
    const agree = (from: number, to: number): boolean =>
      left.subarray(from, to).equals(buffer.subarray(from, to))
    const crcAt = magic < MAGIC_VALUE_V2 ? LEGACY_CRC_POSITION : CRC_POSITION
    // Either the checksum or all the bytes that it covers identify the batch.
    if (agree(crcAt, crcAt + CRC_BYTES) || agree(crcAt + CRC_BYTES, size)) return 'same'
    if (left.length < LOG_OVERHEAD_BYTES) return agree(0, left.length) ? 'cut' : undefined
    // A different checksum between matching fields means a different batch, because damage seldom
    // replaces most of a checksum and spares the fields on both sides of it.
    const crc = left.subarray(CRC_POSITION, ATTRIBUTES_POSITION)
    const isOther =
      crc.filter((byte, i) => byte !== buffer[CRC_POSITION + i]).length > 2 &&
      agree(0, SIZE_POSITION) &&
      agree(PARTITION_LEADER_EPOCH_POSITION, CRC_POSITION) &&
      agree(PRODUCER_ID_POSITION, RECORDS_COUNT_POSITION) &&
      crc.some((byte) => byte !== crc[0])
    if (isOther) return 'other'
    // Otherwise the same base offset and size are taken as proof.
    return agree(0, LOG_OVERHEAD_BYTES) ? 'same' : undefined
  }

  close(): void {
    this.#file?.close()
  }
}
