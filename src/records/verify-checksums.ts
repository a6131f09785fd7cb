/**
 * Verifies the checksums of several consecutive v2 batches in one call, which speeds up a scan of
 * small batches (storage/segments/batch-scanner.ts).
 */
import { CLAIM_WORDS, countCrc32cMatches } from '../base/bytes/checksum.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LOG_OVERHEAD_BYTES,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from './layout.ts'

/**
 * Batches that begin within this many bytes are checked together. They stay in the processor's
 * first-level cache until they are read.
 */
const AHEAD_BYTES = 16 * 1024

/**
 * The input of `countCrc32cMatches`, with three numbers for each batch: the start and the end of
 * the bytes that its CRC covers, and the stored CRC.
 */
const crcRanges = new Int32Array(CLAIM_WORDS * Math.ceil(AHEAD_BYTES / RECORD_BATCH_OVERHEAD))

/**
 * Checks the CRC-32C of the batch at `start`, and of some following batches that are complete
 * before `end`. Returns the position up to which all checksums are correct, which is `start` if the
 * first is not. The magic of the batches is not checked.
 * @param words a DataView of the same memory as `bytes`
 */
export function endOfVerifiedBatches(
  bytes: Buffer,
  words: DataView,
  start: number,
  end: number,
): number {
  let used = 0
  for (let at = start; at - start < AHEAD_BYTES && end - at >= RECORD_BATCH_OVERHEAD;) {
    const size = LOG_OVERHEAD_BYTES + words.getInt32(at + SIZE_POSITION)
    if (size < RECORD_BATCH_OVERHEAD || size > end - at) break
    crcRanges[used++] = at + ATTRIBUTES_POSITION
    crcRanges[used++] = at + size
    crcRanges[used++] = words.getInt32(at + CRC_POSITION)
    at += size
  }
  const count = countCrc32cMatches(bytes, crcRanges, used / CLAIM_WORDS)
  return count === 0 ? start : (crcRanges[(count - 1) * CLAIM_WORDS + 1] ?? start)
}
