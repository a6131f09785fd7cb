import { CorruptBatchError, OffsetOutOfRangeError } from '../../base/errors.ts'
import type { LogSegment, LogSlice } from './segment.ts'
import type { LogSegments } from './segments.ts'
import { ABORTED_TXN_LAYOUT } from './txn-index.ts'

/** A read lists its aborted transactions in one step. Of a segment with more it gives {@link DENSE_BYTES}, where Kafka has no bound. */
const MANY_ABORTED_TXNS = 10_000
const DENSE_BYTES = 1024 * 1024

/** An offset with the place of its batch; a place is missing if the offset lies in no segment. */
export interface OffsetMetadata {
  readonly offset: bigint
  readonly segmentBaseOffset?: bigint | undefined
  /** Byte position in the segment. */
  readonly position?: number | undefined
}

/** An aborted transaction as consumers learn of it. */
export interface AbortedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

/** The answer to a read: bytes of one segment, beginning with a whole batch, perhaps ending in a part of one. */
export interface FetchData {
  readonly fetchOffset: OffsetMetadata
  /** Undefined if there is nothing to read. */
  readonly slice: LogSlice | undefined
  /** Not even the first batch is complete. */
  readonly firstEntryIncomplete: boolean
  /** Given for reads that stop at the last stable offset. */
  readonly abortedTransactions?: readonly AbortedTransaction[] | undefined
}

export interface FetchParams {
  readonly segments: LogSegments
  readonly startOffset: bigint
  readonly maxBytes: number
  /** At least the first batch, whatever its size. */
  readonly minOneMessage: boolean
  /** Reading stops below it. */
  readonly upperBound: OffsetMetadata
  readonly logEndOffset: OffsetMetadata
  readonly includeAbortedTxns: boolean
  /** See {@link LogSegment.translateOffset}. */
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
    segment = nextFilled(segments, segment)
  }
  return { fetchOffset: logEndOffset, slice: undefined, firstEntryIncomplete: false }
}

/** Compaction may leave thousands without a batch. Their indexes stay closed. */
function nextFilled(segments: LogSegments, after: LogSegment): LogSegment | undefined {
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

/** Where reading this segment must stop; undefined if the bound does not determine it. */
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
 * The place of the batch that holds `offset`, with the offset where that batch begins; at the log end, the place after
 * the last batch. Without a place if the offset lies outside the log.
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
    segment = nextFilled(segments, segment)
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

/** The offset after the whole batches of a read, in a dense segment whose index may be missing, sparse or far behind. */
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
 * Aborted transactions that reach into startOffset (included) .. upperBound (excluded), from one segment on.
 * @param read what is needed of an entry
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
    // One by one: there may be more than a call takes arguments.
    for (const txn of result.abortedTxns) found.push(txn)
    if (result.isComplete) break
    segment = segments.higher(segment.baseOffset)
  }
  return found
}
