/**
 * The read path of a Fetch request, behind `Log.read`. It finds the byte range of a segment that
 * begins with an offset, and for `read_committed` the aborted transactions in that range. No
 * records are copied.
 */
import { CorruptBatchError, OffsetOutOfRangeError } from '../../base/errors.ts'
import type { LogSegment, LogSlice } from './segment.ts'
import type { LogSegments } from './segments.ts'
import { ABORTED_TXN_LAYOUT } from './txn-index.ts'

/**
 * A segment with more aborted transactions than this is "dense". A read lists its aborted
 * transactions in a single step, so a `read_committed` read of a dense segment is limited to
 * {@link DENSE_BYTES}. Kafka has no such limit.
 */
const MANY_ABORTED_TXNS = 10_000
const DENSE_BYTES = 1024 * 1024

/**
 * An offset with the segment and the byte position of its batch. Those two are absent if they have
 * not been looked up, or the offset lies in no segment.
 */
export interface OffsetMetadata {
  readonly offset: bigint
  readonly segmentBaseOffset?: bigint | undefined
  /** The byte position in the segment. */
  readonly position?: number | undefined
}

/** An aborted transaction, as a Fetch response lists it. */
export interface AbortedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

/**
 * The result of a read: a byte range of one segment, which begins at the start of a batch and may
 * end inside one.
 */
export interface FetchData {
  readonly fetchOffset: OffsetMetadata
  /** The byte range, or undefined if there is nothing to read. */
  readonly slice: LogSlice | undefined
  /** Whether the size limit is too small for even the first batch. */
  readonly firstEntryIncomplete: boolean
  /** The aborted transactions that overlap the range. They are given only for `read_committed`. */
  readonly abortedTransactions?: readonly AbortedTransaction[] | undefined
}

export interface FetchParams {
  readonly segments: LogSegments
  readonly startOffset: bigint
  readonly maxBytes: number
  /** Whether the first batch is returned whole, even if it exceeds `maxBytes`. */
  readonly minOneMessage: boolean
  /** The offset at which the read stops, which is excluded. */
  readonly upperBound: OffsetMetadata
  readonly logEndOffset: OffsetMetadata
  readonly includeAbortedTxns: boolean
  /**
   * Whether a compressed legacy message is decompressed to find its base offset. See
   * {@link LogSegment.translateOffset}.
   */
  readonly unpacks: boolean
}

/**
 * Reads from the segment that holds `startOffset` or the first after it that has a batch ending at or above it.
 *
 * Kafka: storage/internals/log/LocalLog.java, read
 */
export function fetch(params: FetchParams): FetchData {
  const { segments, startOffset, upperBound, logEndOffset } = params
  let segment = segments.floor(startOffset)
  if (startOffset > logEndOffset.offset || segment === undefined) {
    throw new OffsetOutOfRangeError(
      `offset ${startOffset} lies outside the log, which ends at ${logEndOffset.offset}`,
      { offset: startOffset },
    )
  }
  if (startOffset === upperBound.offset) return empty(upperBound, params.includeAbortedTxns)
  if (startOffset > upperBound.offset) {
    return empty(locateOffset(segments, startOffset, logEndOffset), params.includeAbortedTxns)
  }
  while (segment !== undefined) {
    const data = readSegment(segment, params, endPosition(segment, upperBound))
    if (data !== undefined) {
      return params.includeAbortedTxns
        ? { ...data, abortedTransactions: abortedTransactions(segment, data, params) }
        : data
    }
    segment = nextNonEmpty(segments, segment)
  }
  return { fetchOffset: logEndOffset, slice: undefined, firstEntryIncomplete: false }
}

/**
 * Returns the next segment that is not empty. Compaction may leave thousands of empty ones, whose
 * indexes must not all be opened.
 */
function nextNonEmpty(segments: LogSegments, after: LogSegment): LogSegment | undefined {
  let segment = segments.higher(after.baseOffset)
  while (segment?.size === 0) segment = segments.higher(segment.baseOffset)
  return segment
}

function empty(fetchOffset: OffsetMetadata, includeAbortedTxns: boolean): FetchData {
  return {
    fetchOffset,
    slice: undefined,
    firstEntryIncomplete: false,
    abortedTransactions: includeAbortedTxns ? [] : undefined,
  }
}

/**
 * Returns the byte position at which reading this segment must stop, or undefined if nothing may be
 * read, because the bound lies in an earlier segment or has no position.
 */
function endPosition(segment: LogSegment, upperBound: OffsetMetadata): number | undefined {
  const { segmentBaseOffset, position } = upperBound
  if (segmentBaseOffset === undefined) return undefined
  if (segment.baseOffset < segmentBaseOffset) return segment.size
  return segment.baseOffset === segmentBaseOffset ? position : undefined
}

function readSegment(
  segment: LogSegment,
  params: FetchParams,
  end: number | undefined,
): FetchData | undefined {
  const start = segment.translateOffset(params.startOffset, params)
  if (start === undefined) return undefined
  const { position, sizeInBytes } = start
  const fetchOffset = {
    offset: start.baseOffset,
    segmentBaseOffset: segment.baseOffset,
    position,
  }
  const isDense = params.includeAbortedTxns && segment.txnIndex.entries > MANY_ABORTED_TXNS
  const maxBytes = isDense
    ? Math.min(params.maxBytes, Math.max(DENSE_BYTES, sizeInBytes))
    : params.maxBytes
  const limit = params.minOneMessage ? Math.max(maxBytes, sizeInBytes) : maxBytes
  if (limit === 0 || end === undefined) {
    return { fetchOffset, slice: undefined, firstEntryIncomplete: false }
  }
  const length = Math.max(Math.min(end - position, limit), 0)
  return {
    fetchOffset,
    slice: { file: segment.file, position, length },
    firstEntryIncomplete: limit < sizeInBytes,
  }
}

/**
 * Returns the base offset, segment and byte position of the batch that holds `offset`. For the log
 * end offset, that is the position after the last batch. An offset beyond the log is returned
 * without segment and position.
 */
export function locateOffset(
  segments: LogSegments,
  offset: bigint,
  logEndOffset: OffsetMetadata,
): OffsetMetadata {
  if (offset === logEndOffset.offset) return logEndOffset
  for (
    let segment = segments.floor(offset);
    segment !== undefined;
    segment = nextNonEmpty(segments, segment)
  ) {
    const found = segment.translateOffset(offset, { unpacks: true })
    if (found !== undefined) {
      const { position } = found
      return { offset: found.baseOffset, segmentBaseOffset: segment.baseOffset, position }
    }
  }
  return offset < logEndOffset.offset ? logEndOffset : { offset }
}

function abortedTransactions(
  segment: LogSegment,
  data: FetchData,
  params: FetchParams,
): readonly AbortedTransaction[] {
  const { segments, startOffset, logEndOffset } = params
  // The range ends at the first index entry after the read bytes. Without one, it ends at the
  // offset that a scan finds, at the next segment, or at the log end.
  const upperBound =
    segment.offsetIndex.fetchUpperBoundOffset(
      { offset: startOffset, position: data.fetchOffset.position ?? 0 },
      data.slice?.length ?? 0,
    )?.offset ??
    walkedEnd(segment, data) ??
    segments.higher(segment.baseOffset)?.baseOffset ??
    logEndOffset.offset
  return collectAbortedTxns(segments, segment, startOffset, upperBound, (bytes, at) => ({
    producerId: bytes.getBigInt64(at + ABORTED_TXN_LAYOUT.producerId),
    firstOffset: bytes.getBigInt64(at + ABORTED_TXN_LAYOUT.firstOffset),
  }))
}

/**
 * Finds the offset after the whole batches of a read by scanning their headers. This is done only
 * in a dense segment whose offset index may be missing, sparse or far behind, and otherwise the
 * result is undefined.
 */
function walkedEnd(segment: LogSegment, { fetchOffset, slice }: FetchData): bigint | undefined {
  if (segment.waypoints === undefined || segment.txnIndex.entries <= MANY_ABORTED_TXNS)
    return undefined
  let next = fetchOffset.offset
  if (slice === undefined) return next
  const { position: start, length } = slice
  const scanner = segment.scanner({ start, end: start + length, read: 'headers' })
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      if (batch.lastOffset >= next) next = batch.lastOffset + 1n
    }
    return next
  } catch (error) {
    if (error instanceof CorruptBatchError) return undefined
    throw error
  } finally {
    scanner.close()
  }
}

/**
 * Collects the aborted transactions that overlap the range from `startOffset` up to `upperBound`
 * (excluded), from the transaction indexes of the segment `from` and its successors.
 * @param read decodes the fields that the caller needs from an index entry
 */
export function collectAbortedTxns<Txn>(
  segments: LogSegments,
  from: LogSegment,
  startOffset: bigint,
  upperBound: bigint,
  read: (bytes: DataView, at: number) => Txn,
): readonly Txn[] {
  const found: Txn[] = []
  let segment: LogSegment | undefined = from
  while (segment !== undefined) {
    const result = segment.txnIndex.collectAbortedTxns(startOffset, upperBound, read)
    // The transactions are pushed one by one, because there may be more than a call can take as
    // arguments.
    for (const txn of result.abortedTxns) found.push(txn)
    if (result.isComplete) break
    segment = segments.higher(segment.baseOffset)
  }
  return found
}
