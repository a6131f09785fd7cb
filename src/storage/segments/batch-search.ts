/**
 * Finds the next intact batch after damage in a `.log` file, by testing each byte position for a
 * plausible header and a correct checksum. `LogWalk` (storage/segments/log-walk.ts) uses it to
 * continue past damage.
 */
import { crc32, crc32c } from '../../base/bytes/checksum.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  LEGACY_ATTRIBUTES_POSITION,
  LEGACY_CRC_FROM,
  LEGACY_CRC_POSITION,
  LEGACY_HEADER_V0_BYTES,
  LEGACY_HEADER_V1_BYTES,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MIN_SIZE_FIELD,
  OFFSET_POSITION,
  RECORD_BATCH_OVERHEAD,
  RECORDS_COUNT_POSITION,
  SIZE_POSITION,
} from '../../records/layout.ts'
import type { OpenFile } from '../files/file-system.ts'
import { isZeroBytes } from '../files/zeros.ts'

const WINDOW_BYTES = 256 * 1024
/**
 * The size of the first read. It is small because most damaged ranges are short, and a file may
 * have many of them.
 */
const FIRST_WINDOW_BYTES = 4096
const CRC_BYTES = 4
/** The size of the two length fields of a legacy message with a null key and a null value. */
const LEGACY_LENGTHS_BYTES = 8
/** The size of the smallest batch, which is a magic 0 message without key and value. */
const MIN_BATCH_BYTES = LEGACY_HEADER_V0_BYTES + LEGACY_LENGTHS_BYTES
const SIZE_BYTES = 4
/** Runs of zeros are skipped in blocks of this size. */
const PROBE_BYTES = 1024

/** The range of the offsets with which a batch may begin. Both ends are included. */
export interface OffsetBounds {
  readonly first: bigint
  readonly last: bigint
}

/**
 * The number of bytes over which searches may still compute checksums. It bounds the work on
 * hostile bytes that look like a large batch at every position. A search stops once it is below 0.
 * One budget serves all searches in a file.
 */
export interface SearchBudget {
  bytes: number
}

/** Returns the budget for a file of `fileBytes` bytes, which is a few times its size. */
export function searchBudget(fileBytes: number): SearchBudget {
  return { bytes: 4 * fileBytes + 16 * 1024 * 1024 }
}

/**
 * Whether the bytes at `position` of a file are a plausible header of a batch that ends at or
 * before `end`. The checksum is not verified.
 */
export function mayBeBatch(
  file: OpenFile,
  position: number,
  end: number,
  bounds: OffsetBounds,
): boolean {
  // A buffer this small from `alloc` lies in V8's heap, and a copy into it can abort Node 26.15.
  const header = Buffer.allocUnsafe(Math.min(RECORD_BATCH_OVERHEAD, end - position))
  const length = file.read(header, 0, header.length, position)
  const bytes = header.subarray(0, length)
  if (length <= MAGIC_POSITION) return false
  return plausibleSize(bytes, 0, end - position, bounds) !== undefined
}

/**
 * Returns the size that the header at `at` claims, or undefined if the header is not plausible.
 * `remaining` is the number of bytes from there to the end of the file.
 */
function plausibleSize(
  bytes: Buffer,
  at: number,
  remaining: number,
  bounds: OffsetBounds,
): number | undefined {
  const magic = bytes[at + MAGIC_POSITION] ?? 255
  if (magic > MAGIC_VALUE_V2) return undefined
  const sizeField = bytes.readInt32BE(at + SIZE_POSITION)
  const size = sizeField + LOG_OVERHEAD_BYTES
  if (sizeField < MIN_SIZE_FIELD || size > remaining) return undefined
  const offset = bytes.readBigInt64BE(at + OFFSET_POSITION)
  if (offset < bounds.first || offset > bounds.last) return undefined
  if (magic === MAGIC_VALUE_V2) return isPlausibleV2(bytes, at, size) ? size : undefined
  return isPlausibleLegacy(bytes, at, size, magic) ? size : undefined
}

function isPlausibleV2(bytes: Buffer, at: number, size: number): boolean {
  if (size < RECORD_BATCH_OVERHEAD || bytes.length - at < RECORD_BATCH_OVERHEAD) return false
  const delta = bytes.readInt32BE(at + LAST_OFFSET_DELTA_POSITION)
  const count = bytes.readInt32BE(at + RECORDS_COUNT_POSITION)
  return delta >= 0 && count >= 0 && count <= delta + 1
}

function isPlausibleLegacy(bytes: Buffer, at: number, size: number, magic: number): boolean {
  const headerBytes = magic === 0 ? LEGACY_HEADER_V0_BYTES : LEGACY_HEADER_V1_BYTES
  if (size < headerBytes + LEGACY_LENGTHS_BYTES || bytes.length - at < headerBytes + 4) return false
  if (((bytes[at + LEGACY_ATTRIBUTES_POSITION] ?? 0) & (magic === 0 ? 0xf8 : 0xf0)) !== 0)
    return false
  const keyLength = bytes.readInt32BE(at + headerBytes)
  return keyLength >= -1 && keyLength <= size - headerBytes - LEGACY_LENGTHS_BYTES
}

/** Whether the bytes from `position` to `end` have the checksum that the header of `magic` at `position` stores. */
export function hasRightCrc(file: OpenFile, position: number, end: number, magic: number): boolean {
  const [, scratch] = searchBuffers()
  const { stored, from, sum } = checksumOf(magic)
  if (end - position <= from) return false
  file.read(scratch, 0, CRC_BYTES, position + stored)
  const expected = scratch.readUInt32BE(0)
  let crc = 0
  for (let at = position + from; at < end;) {
    const read = file.read(scratch, 0, Math.min(scratch.length, end - at), at)
    if (read === 0) return false
    crc = sum(scratch.subarray(0, read), crc)
    at += read
  }
  return crc === expected
}

/** Like {@link hasRightCrc}, for a batch in memory. */
function hasRightCrcInMemory(batch: Buffer, magic: number): boolean {
  const { stored, from, sum } = checksumOf(magic)
  return batch.length > from && sum(batch.subarray(from)) === batch.readUInt32BE(stored)
}

/**
 * Returns, for a magic, the position of the stored checksum, the position from which it covers the
 * batch, and its function.
 */
function checksumOf(magic: number): {
  readonly stored: number
  readonly from: number
  readonly sum: typeof crc32
} {
  return magic < MAGIC_VALUE_V2
    ? { stored: LEGACY_CRC_POSITION, from: LEGACY_CRC_FROM, sum: crc32 }
    : { stored: CRC_POSITION, from: ATTRIBUTES_POSITION, sum: crc32c }
}

let buffers: readonly [window: Buffer, scratch: Buffer] | undefined

/**
 * Returns the two buffers that all searches share, which is safe because searches are synchronous
 * and never overlap.
 */
function searchBuffers(): readonly [window: Buffer, scratch: Buffer] {
  buffers ??= [Buffer.allocUnsafe(WINDOW_BYTES), Buffer.allocUnsafe(WINDOW_BYTES)]
  return buffers
}

/** The range to search, and what to look for. */
export interface BatchSearch {
  /** The first byte position to examine. */
  readonly from: number
  /** The batch must begin before this position; `end` by default. */
  readonly to?: number
  /** The batch must end at or before this position. */
  readonly end: number
  readonly bounds: OffsetBounds
  readonly budget: SearchBudget
}

/** The result of {@link findNextBatch}. */
export interface BatchSearchResult {
  /**
   * The byte position of the next batch, or undefined if there is none or the budget ran out before
   * it.
   */
  readonly found: number | undefined
  /**
   * The byte position that the search reached. It is `end`, unless the search stopped early or
   * found a batch.
   */
  readonly searchedTo: number
}

/**
 * Finds the next batch after damage: the first position with a plausible magic, size, offset and
 * other header fields, and a correct checksum. Every position is examined, except that runs of
 * zeros, which hold no valid size field, are skipped at the speed of memory.
 */
export function findNextBatch(file: OpenFile, search: BatchSearch): BatchSearchResult {
  const { from, end, to = end, bounds, budget } = search
  const [window] = searchBuffers()
  let windowBytes = FIRST_WINDOW_BYTES
  const overlap = RECORD_BATCH_OVERHEAD - 1
  // Most positions are ruled out by the upper half of the offset, which costs no BigInt.
  const firstHigh = Number(bounds.first >> 32n)
  const lastHigh = Number(bounds.last >> 32n)
  let start = from
  while (start < to && end - start >= MIN_BATCH_BYTES) {
    const length = file.read(window, 0, Math.min(windowBytes, end - start), start)
    const bytes = window.subarray(0, length)
    // A short read means that a broker has truncated or replaced the file since `end` was taken.
    const isLast = start + length >= end || length < windowBytes
    // A position is examined only if a whole header fits the window. The next window begins at the
    // first position that was left out.
    const positionCount = isLast ? length - MIN_BATCH_BYTES + 1 : length - overlap
    const stop = Math.min(positionCount, to - start)
    let probeAt = 0
    for (let at = 0; at < stop; at++) {
      if ((bytes[at + MAGIC_POSITION] ?? 255) > MAGIC_VALUE_V2) continue
      const high = bytes.readInt32BE(at + OFFSET_POSITION)
      if (high < firstHigh || high > lastHigh) continue
      if (at >= probeAt && bytes.readInt32BE(at + SIZE_POSITION) === 0) {
        probeAt = at + PROBE_BYTES
        const zeros = zeroBytesAt(bytes, at + SIZE_POSITION)
        if (zeros > 0) {
          // The next size field that is not zero ends after the run.
          at += zeros - SIZE_BYTES
          probeAt = at + 1
          continue
        }
      }
      const size = plausibleSize(bytes, at, end - start - at, bounds)
      if (size === undefined) continue
      budget.bytes -= size
      if (budget.bytes < 0) return { found: undefined, searchedTo: start + at }
      const magic = bytes[at + MAGIC_POSITION] ?? 0
      const isRight =
        at + size <= length
          ? hasRightCrcInMemory(bytes.subarray(at, at + size), magic)
          : hasRightCrc(file, start + at, start + at + size, magic)
      if (isRight) {
        return { found: start + at, searchedTo: start + at }
      }
    }
    if (isLast) break
    start += stop
    windowBytes = Math.min(WINDOW_BYTES, windowBytes * 4)
  }
  return { found: undefined, searchedTo: end }
}

/**
 * Returns the length of the run of zeros from `at` on, counted in whole blocks of `PROBE_BYTES`.
 */
function zeroBytesAt(bytes: Buffer, at: number): number {
  let end = at
  while (end + PROBE_BYTES <= bytes.length && isZeroBytes(bytes.subarray(end, end + PROBE_BYTES))) {
    end += PROBE_BYTES
  }
  return end - at
}
