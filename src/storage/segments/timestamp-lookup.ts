/**
 * Finds the offset for a timestamp, as a ListOffsets request does. This implements
 * `Log.offsetForTimestamp`, in short steps between which the log may change.
 */
import { countWhile } from '../../base/collections/binary-search.ts'
import { highest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import type { LogRecord } from '../../records/record.ts'
import type { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { RemotePart } from '../files/mounts.ts'
import type { LogSegment } from './segment.ts'
import { pauseCheck, withDecompressed, type BatchCodecs } from './stepwise-decompression.ts'
import { findUntrimmedTime } from './untrimmed-indexes.ts'

/**
 * The special targets of `Log.offsetForTimestamp`, which are not times, with the values of Kafka's
 * ListOffsets.
 */
export const LATEST_TIMESTAMP = -1n
export const EARLIEST_TIMESTAMP = -2n
export const MAX_TIMESTAMP = -3n
export const EARLIEST_LOCAL_TIMESTAMP = -4n
export const LATEST_TIERED_TIMESTAMP = -5n
/** Asks for the first offset that has not been uploaded to tiered storage yet (KIP-1023). */
export const EARLIEST_PENDING_UPLOAD_TIMESTAMP = -6n

/** The number of records, or of batch headers, after which a search yields. */
const READ_PER_STEP = 1000
const SEGMENTS_PER_STEP = 50

export interface OffsetForTimestamp {
  readonly timestamp: bigint
  readonly offset: bigint
  /** The leader epoch of the offset, or undefined if it is not known. */
  readonly leaderEpoch: number | undefined
}

export interface TimestampLookupParams {
  /** Returns the current segments, which retention and compaction may change between steps. */
  readonly segments: () => readonly LogSegment[]
  readonly leaderEpochs: LeaderEpochs
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** The part of the log that is in tiered storage, if the log is read together with it. */
  readonly remote?: RemotePart | undefined
  /** Codecs that decompress large batches in another thread. Without them, no step has to wait. */
  readonly codecs?: BatchCodecs | undefined
}

/**
 * Loads the largest timestamp of each segment, in steps, up to the first segment that reaches
 * `timestamp`. Each segment opens its time index once for that, so that a search through thousands
 * of them is quick afterwards. Segments may be deleted between steps.
 */
export function* loadMaxTimestamps(
  segments: readonly LogSegment[],
  timestamp: bigint,
): Steps<void> {
  if (timestamp < 0n && timestamp !== MAX_TIMESTAMP) return
  for (const [i, segment] of [...segments].entries()) {
    if (segments.length > SEGMENTS_PER_STEP && i % SEGMENTS_PER_STEP === 0) yield
    if (segment.file.isClosed === true) continue
    yield* segment.loadMaxTimestamp()
    if (segment.largestTimestamp >= timestamp && timestamp !== MAX_TIMESTAMP) return
  }
}

/** See `Log.offsetForTimestamp`. Kafka: storage/internals/log/UnifiedLog.java, fetchOffsetByTimestamp */
export function* lookupTimestamp(
  timestamp: bigint,
  params: TimestampLookupParams,
): Steps<OffsetForTimestamp | undefined> {
  const { leaderEpochs, logStartOffset } = params
  const tiered = params.remote && tieredOffset(timestamp, params.remote)
  if (tiered !== undefined && tiered >= 0n) {
    return { timestamp: -1n, offset: tiered, leaderEpoch: leaderEpochs.epochForOffset(tiered) }
  }
  switch (timestamp) {
    case EARLIEST_TIMESTAMP:
    case EARLIEST_LOCAL_TIMESTAMP: {
      const { earliest } = leaderEpochs
      const isKnown = earliest !== undefined && earliest.startOffset <= logStartOffset
      return {
        timestamp: -1n,
        offset: logStartOffset,
        leaderEpoch: isKnown ? earliest.epoch : undefined,
      }
    }
    case LATEST_TIMESTAMP:
      return {
        timestamp: -1n,
        offset: params.logEndOffset,
        leaderEpoch: leaderEpochs.latestEpoch,
      }
    case LATEST_TIERED_TIMESTAMP:
    case EARLIEST_PENDING_UPLOAD_TIMESTAMP:
      return { timestamp: -1n, offset: -1n, leaderEpoch: -1 }
    case MAX_TIMESTAMP:
      return yield* findNewest(params)
    default:
      return yield* findFirstFrom(timestamp, params)
  }
}

/**
 * Finds the first record with `timestamp` or a later one. A segment's largest timestamp may reach
 * that time although it has no such record, because the record was deleted, or because an empty
 * segment counts with its file's modification time. Kafka 4.4 ends the search there (KAFKA-21317),
 * and this function continues with the next segment.
 */
function* findFirstFrom(
  timestamp: bigint,
  { segments, logStartOffset, codecs }: TimestampLookupParams,
): Steps<OffsetForTimestamp | undefined> {
  for (let from: bigint | undefined = logStartOffset; from !== undefined;) {
    const later = segmentsFrom(segments(), from)
    const at = later.findIndex(({ largestTimestamp }) => largestTimestamp >= timestamp)
    const segment = later[at]
    if (segment === undefined) break
    const found = yield* findOffsetInSteps(segment, timestamp, from, codecs)
    if (found !== undefined) return found
    from = later[at + 1]?.baseOffset
    yield* loadMaxTimestamps(later.slice(at + 1), timestamp)
  }
  return undefined
}

/**
 * Finds the first record with the largest timestamp among those at or above the log start offset.
 * Kafka counts the records below it too.
 */
function* findNewest(params: TimestampLookupParams): Steps<OffsetForTimestamp | undefined> {
  const { segments, logStartOffset, codecs } = params
  const newestFirst = (): LogSegment[] =>
    segmentsFrom(segments(), logStartOffset).sort((a, b) => Number(b.maxTimestamp - a.maxTimestamp))
  const [newest] = newestFirst()
  const found = newest && (yield* findMaxTimestamp(newest, codecs))
  // If that record lies below the log start offset, or was not found, the segments have to be
  // scanned.
  if (found !== undefined && found.offset >= logStartOffset) return found
  let largest = -1n
  for (const segment of newestFirst()) {
    if (segment.file.isClosed !== true && segment.maxTimestamp > largest)
      largest = highest(largest, yield* largestFrom(segment, logStartOffset, codecs))
  }
  return largest < 0n ? undefined : yield* findFirstFrom(largest, params)
}

/** Returns the segment to which `offset` belongs, and all later ones. */
function segmentsFrom(segments: readonly LogSegment[], offset: bigint): LogSegment[] {
  const below = countWhile(segments.length, (n) => (segments[n]?.baseOffset ?? 0n) <= offset)
  return segments.slice(Math.max(0, below - 1))
}

/**
 * Scans a segment for the largest timestamp of its records from `offset` on, which no index stores.
 * Returns -1 if there is none.
 */
function* largestFrom(segment: LogSegment, offset: bigint, codecs?: BatchCodecs): Steps<bigint> {
  const start = segment.indexedPosition(highest(offset, segment.baseOffset))
  const release = segment.file.pin?.()
  const scanner = segment.scanner({ start, read: 'headers' })
  let largest = -1n
  let headers = 0
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      if (++headers % READ_PER_STEP === 0) yield
      if (batch.lastOffset < offset || batch.maxTimestamp <= largest) continue
      // The header's timestamp is trusted only after the first batch, whose header also covers
      // records below `offset`, and not for an emptied batch, whose header covers removed records.
      if (largest >= 0n && batch.magic > 1 && (batch.count ?? 0) > 0) {
        largest = batch.maxTimestamp
        continue
      }
      yield* findRecord(yield* scanner.wholeInSteps(batch), codecs, (record) => {
        if (record.offset >= offset) largest = highest(largest, record.timestamp)
        return false
      })
    }
    return largest
  } finally {
    scanner.close()
    release?.()
  }
}

function tieredOffset(timestamp: bigint, remote: RemotePart): bigint | undefined {
  if (timestamp === EARLIEST_LOCAL_TIMESTAMP) return remote.localLogStartOffset
  if (timestamp !== LATEST_TIERED_TIMESTAMP && timestamp !== EARLIEST_PENDING_UPLOAD_TIMESTAMP)
    return undefined
  const last = remote.lastRemoteOffset()
  return timestamp === LATEST_TIERED_TIMESTAMP || last < 0n ? last : last + 1n
}

/**
 * Finds a segment's first record at or after `startOffset` with a timestamp of `timestamp` or
 * later. It works in steps, because a segment may have millions of batches, and a batch a million
 * records. The log may change between steps, so the file is pinned open.
 */
function* findOffsetInSteps(
  segment: LogSegment,
  timestamp: bigint,
  startOffset: bigint,
  codecs?: BatchCodecs,
): Steps<OffsetForTimestamp | undefined> {
  const indexed = (findUntrimmedTime(segment, timestamp) ?? segment.timeIndex.lookup(timestamp))
    .offset
  const from = indexed > startOffset ? indexed : startOffset
  const start = segment.indexedPosition(from)
  const release = segment.file.pin?.()
  const scanner = segment.scanner({ start, read: 'headers' })
  let headers = 0
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      if (batch.maxTimestamp < timestamp || batch.lastOffset < startOffset) {
        if (++headers % READ_PER_STEP === 0) yield
        continue
      }
      const leaderEpoch = knownEpoch(batch.partitionLeaderEpoch)
      const found = yield* findRecord(
        yield* scanner.wholeInSteps(batch),
        codecs,
        (record) => record.timestamp >= timestamp && record.offset >= startOffset,
      )
      if (found !== undefined) return { ...found, leaderEpoch }
      yield
    }
    return undefined
  } finally {
    scanner.close()
    release?.()
  }
}

function findRecord(
  batch: Batch,
  codecs: BatchCodecs | undefined,
  isWanted: (record: LogRecord) => boolean,
): Steps<Pick<LogRecord, 'timestamp' | 'offset'> | undefined> {
  return withDecompressed(batch, codecs, function* (options) {
    const isPauseDue = pauseCheck(READ_PER_STEP)
    for (const record of batch.records(options)) {
      if (isWanted(record)) return { timestamp: record.timestamp, offset: record.offset }
      if (isPauseDue(record)) yield
    }
    return undefined
  })
}

/** Finds the first record that has the segment's largest timestamp. */
function* findMaxTimestamp(
  segment: LogSegment,
  codecs?: BatchCodecs,
): Steps<OffsetForTimestamp | undefined> {
  const { timestamp, offset } = segment.maxTimestampSoFar
  const start = segment.indexedPosition(offset)
  const release = segment.file.pin?.()
  const scanner = segment.scanner({ start, read: 'headers' })
  let headers = 0
  try {
    for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
      if (batch.maxTimestamp !== timestamp) {
        if (++headers % READ_PER_STEP === 0) yield
        continue
      }
      if (batch.magic === 0) return undefined
      const leaderEpoch = knownEpoch(batch.partitionLeaderEpoch)
      const found = yield* findRecord(
        yield* scanner.wholeInSteps(batch),
        codecs,
        (record) => record.timestamp === timestamp,
      )
      return found && { ...found, leaderEpoch }
    }
    return undefined
  } finally {
    scanner.close()
    release?.()
  }
}

function knownEpoch(epoch: number): number | undefined {
  return epoch >= 0 ? epoch : undefined
}
