/**
 * Chooses the records that a member of a share group acquires from a read of the log. The functions
 * change nothing, and server/share/share-partition.ts applies their result.
 *
 * Kafka: server/share/SharePartition.java, acquire
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import {
  lengthOf,
  type OffsetRange,
  overlay,
} from '../../kafka/internal-topics/groups/offset-ranges.ts'
import { DELIVERY_STATES } from '../../kafka/internal-topics/groups/share-state.ts'
import type { ShareGroupSettings } from '../groups/share/settings.ts'
import type { FetchedBatches } from './fetched-batches.ts'
import {
  type InFlight,
  type InFlightRange,
  isAvailable,
  type RecordLock,
  unfetched,
} from './in-flight.ts'

/**
 * The most offsets that a fetch may ask for, and the most in one in-flight batch. Kafka has no such
 * limit, but a compressed batch can have 100,000 records. If those were in flight together,
 * their acknowledgements could exceed `kafkats.max.request.partitions`, and their state the
 * `max.message.bytes` of `__share_group_state`.
 */
export const MAX_ACQUIRED_OFFSETS = 10_000

/** How much a ShareFetch request asks for. */
export interface AcquisitionLimits {
  readonly maxRecords: number
  /** Whether `maxRecords` is exact. Otherwise a member gets whole batches, which may be more. */
  readonly isRecordLimit: boolean
  /** The number of records after which the client wants a new range of acquired records to begin. */
  readonly batchSize: number
}

/** Everything that the choice depends on. */
export interface Acquisition extends AcquisitionLimits {
  readonly inFlight: InFlight
  /** The batches of the log from the first offset that may be acquired. */
  readonly batches: FetchedBatches
  readonly lock: RecordLock
  readonly settings: ShareGroupSettings
}

/**
 * Returns the changes of an acquisition, in the order of their offsets. Acquired ranges have the
 * lock. Records that compaction has removed, and those of aborted transactions, are archived.
 */
export function acquire(acquisition: Acquisition): InFlightRange[] {
  const { inFlight, batches, settings } = acquisition
  const { nextFetchOffset, endOffset } = inFlight
  const first = batches.at(0)
  if (first === undefined) return []
  const firstOffset = highest(first.firstOffset, nextFetchOffset)
  const waiting = [...inFlight.between(nextFetchOffset, endOffset), unfetched(endOffset, MAX_INT64)]
  const changes = waiting
    .filter((range) => isAvailable(range) && range.firstOffset < firstOffset)
    .map((range) => archived({ ...range, lastOffset: lowest(range.lastOffset, firstOffset - 1n) }))
  // At the limit of records in flight, only released ones can be acquired.
  const room = settings.maxRecordLocks - inFlight.count
  if (room <= 0) waiting.pop()
  let remaining = room <= 0 ? acquisition.maxRecords : Math.min(acquisition.maxRecords, room)
  let hasAcquired = false
  for (const ranges of availableBatches(waiting, firstOffset)) {
    const head = ranges[0] as InFlightRange
    if (remaining <= 0 || batches.limit(head.firstOffset) < head.firstOffset) break
    const isThrottled = ranges.some((range) => isOftenDelivered(range, settings))
    if (isThrottled && hasAcquired) break
    const chosen =
      head.batch === undefined
        ? firstDelivery(acquisition, head, remaining)
        : redelivery(acquisition, ranges, remaining)
    for (const range of chosen) {
      changes.push(range)
      if (range.lock !== undefined) remaining -= lengthOf(range)
    }
    hasAcquired = true
    if (isThrottled) break
  }
  return withoutAborted(changes, batches, firstOffset)
}

/** Groups the available ranges from an offset on by their in-flight batch. An unfetched range is alone. */
function* availableBatches(
  ranges: readonly InFlightRange[],
  firstOffset: bigint,
): Generator<InFlightRange[], void, void> {
  let group: InFlightRange[] = []
  for (const range of ranges) {
    if (!isAvailable(range) || range.lastOffset < firstOffset) continue
    if (group.length > 0 && (range.batch === undefined || range.batch !== group[0]?.batch)) {
      yield group
      group = []
    }
    group.push({ ...range, firstOffset: highest(range.firstOffset, firstOffset) })
  }
  if (group.length > 0) yield group
}

/** Acquires records of an unfetched range, up to the end of the log's batch that has the last wanted one. */
function firstDelivery(
  { batches, lock, isRecordLimit, batchSize }: Acquisition,
  range: InFlightRange,
  maxRecords: number,
): InFlightRange[] {
  const { firstOffset } = range
  const lastWanted = batches.limit(lowest(range.lastOffset, firstOffset + BigInt(maxRecords - 1)))
  const logBatches = batches.between(firstOffset, lastWanted)
  const batchEnd = highest(lastWanted, logBatches.at(-1)?.lastOffset ?? lastWanted)
  const lastAllowed = lowest(range.lastOffset, firstOffset + BigInt(MAX_ACQUIRED_OFFSETS - 1))
  const lastOffset = lowest(lastAllowed, batchEnd)
  if (isRecordLimit) {
    const batch = { firstOffset, lastOffset }
    const taken = acquired({ ...range, lastOffset: lastWanted, batch }, lock)
    if (lastWanted === lastOffset) return [taken]
    return [taken, { ...range, firstOffset: lastWanted + 1n, lastOffset, batch }]
  }
  const starts = [firstOffset]
  let nextStart = firstOffset + BigInt(Math.max(batchSize, 1))
  for (const batch of logBatches) {
    if (batch.firstOffset < nextStart) continue
    starts.push(batch.firstOffset)
    nextStart = batch.firstOffset + BigInt(batchSize)
  }
  return starts.map((start, index) => {
    const batch = { firstOffset: start, lastOffset: (starts[index + 1] ?? lastOffset + 1n) - 1n }
    return acquired({ ...range, ...batch, batch }, lock)
  })
}

/**
 * Acquires the available ranges of one in-flight batch. A single record that makes its consumer
 * fail must not take its neighbours to the limit of deliveries. From half of that limit on, each
 * delivery therefore has half as many records, and the last delivery has one.
 */
function redelivery(
  { batches, lock, isRecordLimit, settings }: Acquisition,
  ranges: readonly InFlightRange[],
  maxRecords: number,
): InFlightRange[] {
  const { deliveryCountLimit } = settings
  const chosen: InFlightRange[] = []
  let limit = isRecordLimit ? maxRecords : MAX_ACQUIRED_OFFSETS
  let count = 0
  for (const range of ranges) {
    if (deliveryCountLimit > 2 && range.deliveryCount === deliveryCountLimit - 1) limit = 1
    else if (isOftenDelivered(range, settings)) {
      const halvings = range.deliveryCount - throttleLimit(settings) + 1
      limit = Math.min(limit, Math.max(1, lengthOf(range.batch as OffsetRange) >> halvings))
    }
    const wanted = Math.min(lengthOf(range), limit - count)
    const lastOffset = batches.limit(range.firstOffset + BigInt(wanted - 1))
    if (lastOffset < range.firstOffset) break
    chosen.push(acquired({ ...range, lastOffset }, lock))
    count += wanted
  }
  return chosen
}

function throttleLimit({ deliveryCountLimit }: ShareGroupSettings): number {
  return Math.max(2, Math.ceil(deliveryCountLimit / 2))
}

function isOftenDelivered(range: InFlightRange, settings: ShareGroupSettings): boolean {
  return range.deliveryCount >= throttleLimit(settings)
}

/** Archives the parts of the changes that lie in aborted batches. */
function withoutAborted(
  changes: InFlightRange[],
  batches: FetchedBatches,
  firstOffset: bigint,
): InFlightRange[] {
  const aborted = changes
    .filter(({ lastOffset }) => lastOffset >= firstOffset)
    .flatMap((range) =>
      batches
        .between(range.firstOffset, range.lastOffset)
        .filter(({ isAborted }) => isAborted)
        .map((batch) =>
          archived({
            ...range,
            firstOffset: highest(range.firstOffset, batch.firstOffset),
            lastOffset: lowest(range.lastOffset, batch.lastOffset),
          }),
        ),
    )
  if (aborted.length === 0) return changes
  return overlay(changes, aborted, 0n, { replaces: () => true, isAlike: () => false })
}

function acquired(range: InFlightRange, lock: RecordLock): InFlightRange {
  const deliveryCount = range.deliveryCount + 1
  return { ...range, deliveryState: DELIVERY_STATES.acquired, deliveryCount, lock }
}

function archived(range: InFlightRange): InFlightRange {
  return { ...range, deliveryState: DELIVERY_STATES.archived, lock: undefined }
}
