/**
 * Compares the keys of one partition of a mirror with the cluster's, to find out whether the copy
 * of a compacted topic has missed tombstones. mirror/key-comparisons.ts schedules these comparisons.
 */
import { randomUUID } from 'node:crypto'
import { highest } from '../base/collections/highest.ts'
import { LatestOffsets } from '../base/collections/latest-offsets.ts'
import { indexFrom } from '../base/collections/offset-list.ts'
import { KafkatsError } from '../base/errors.ts'
import { BatchFetcher } from '../kafka/client/batch-fetcher.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import { LAST_STABLE, listOffsets, LOG_START } from '../kafka/client/list-offsets.ts'
import { clusterError, refusal, TopicGoneError } from '../kafka/client/refusal.ts'
import { TopicFetcher } from '../kafka/client/topic-fetcher.ts'
import { ClusterPartition } from '../kafka/client/cluster-partition.ts'
import type { Batch } from '../records/batch.ts'
import type { Log } from '../storage/index.ts'
import type { MirrorCopy } from './mirror-copy.ts'

/**
 * The most rounds of reading the cluster's partition. The cleaner may replace a record with a newer
 * one before it is read, so each further round reads the records that have arrived meanwhile.
 */
const ROUNDS = 4

/**
 * The value that replaces the offset of a key once the cluster has shown that record, or a later
 * one with that key.
 */
const CONFIRMED = -1n

/**
 * A throttle that is awaited after each batch, with the number of bytes fetched from the cluster.
 * It throws to end the comparison.
 */
export type Pace = (fetchedBytes: number) => Promise<void> | undefined

/**
 * Whether a copy lacks a tombstone or a transaction marker that changes the latest value of a key.
 * The cluster's cleaner removes both after `delete.retention.ms`. Any of these shows it:
 *
 * - A key has a value in the copy, and no committed record in the cluster. The keys below the
 *   cluster's log start offset do not count, because retention may have deleted them.
 * - The last record of a key is later in the copy than in the cluster. It was aborted, and the copy
 *   has ended its transaction with the producer's next marker.
 * - A transaction is open in the copy, and the cluster has removed its first batch, so its marker
 *   may be gone too.
 *
 * @throws BrokerRefusedError, BrokerUnreachableError, CorruptBatchError
 */
export async function hasStaleKeys(
  cluster: Cluster,
  copy: MirrorCopy,
  pace: Pace,
): Promise<boolean> {
  const { topic, topicId, partition } = copy
  const leaders = await cluster.leadersOf(topic)
  if (leaders.topicId !== topicId) throw new TopicGoneError(cluster.bootstrap, topic)
  const fetcher = new TopicFetcher(cluster, 'read_committed')
  const source = new ClusterPartition(cluster, topic, partition, leaders)
  let range = await rangeOf(cluster, copy)
  const { lastStableOffset: openTransactionOffset, logEndOffset } = copy.log
  // The copy has an open transaction that the cluster has decided. This checks the third sign
  // above.
  if (openTransactionOffset < logEndOffset && openTransactionOffset < range.endOffset) {
    if (openTransactionOffset < range.startOffset) return true
    const first = new BatchFetcher(fetcher, source, {
      startOffset: openTransactionOffset,
      endOffset: openTransactionOffset + 1n,
    })
    if (!(await beginsAtStart(first))) return true
  }
  const keys = await keysOf(copy.log, range.startOffset, pace)
  range = await rangeOf(cluster, copy)
  let next = copy.log.logStartOffset
  for (let round = 0; round < ROUNDS && keys.keyCount > 0 && next < range.endOffset;) {
    const { startOffset, endOffset } = range
    const batches = new BatchFetcher(fetcher, source, {
      startOffset: highest(next, startOffset),
      endOffset,
    })
    const failure = await confirmKeys(batches, keys, pace).catch(clusterError)
    range = await rangeOf(cluster, copy)
    if (failure === undefined) [next, round] = [endOffset, round + 1]
    // If retention has overtaken the read, it continues at the new start.
    else if (range.startOffset === startOffset) throw failure
  }
  // `finish` gives the offsets of the keys that are still unconfirmed, in order. Only those from
  // the cluster's log start offset on count.
  const stale = keys.finish()
  return indexFrom(stale, range.startOffset) < stale.to
}

async function beginsAtStart(batches: BatchFetcher): Promise<boolean> {
  try {
    const found = await batches.next()
    if (found?.kind !== 'batch') return false
    if (found.error !== undefined) throw found.error
    return found.batch.baseOffset <= batches.range.startOffset
  } finally {
    batches.close()
  }
}

/**
 * Encodes the offset of a tombstone as a number below `CONFIRMED`, or decodes it: the function is
 * its own inverse. A negative offset never counts as stale, which is right because the cluster need
 * not have a deleted key.
 */
function flipTombstoneOffset(offset: bigint): bigint {
  return -2n - offset
}

/** Returns the offset of the last committed record of each key, from `startOffset` on. */
async function keysOf(log: Log, startOffset: bigint, pace: Pace): Promise<LatestOffsets> {
  const keys = new LatestOffsets(randomUUID())
  if (startOffset >= log.logEndOffset) return keys
  const start = highest(startOffset, log.logStartOffset)
  for (const batch of log.batches({
    startOffset: start,
    isolation: 'read_committed',
    reuseBuffer: true,
  })) {
    for (const { key, value, offset } of recordsOf(batch)) {
      if (key !== null && offset >= start)
        keys.put(key, 0, key.length, value === null ? flipTombstoneOffset(offset) : offset)
    }
    await pace(0)
  }
  return keys
}

/**
 * Marks each key as `CONFIRMED` for which the cluster has a committed record at the copy's offset
 * or later.
 */
async function confirmKeys(
  batches: BatchFetcher,
  keys: LatestOffsets,
  pace: Pace,
): Promise<undefined> {
  try {
    for (let found = await batches.next(); found !== undefined; found = await batches.next()) {
      if (found.kind !== 'batch') continue
      if (found.error !== undefined) throw found.error
      for (const { key, offset } of found.isAborted ? [] : recordsOf(found.batch)) {
        if (key === null) continue
        keys.update(key, (stored) => {
          // A tombstone that the cluster has too is confirmed. If the cluster has an earlier record
          // of its key, the key counts as stale until the tombstone or a later record is read.
          const last = stored < 0n ? flipTombstoneOffset(stored) : stored
          return offset < last ? last : CONFIRMED
        })
      }
      await pace(found.batch.sizeInBytes)
    }
  } finally {
    batches.close()
  }
}

function recordsOf(batch: Batch): ReturnType<Batch['records']> | [] {
  return batch.isControl ? [] : batch.records()
}

/**
 * Returns the range of the cluster's partition that is decided: from the log start offset to the
 * last stable offset.
 */
async function rangeOf(
  cluster: Cluster,
  copy: MirrorCopy,
): Promise<{ readonly startOffset: bigint; readonly endOffset: bigint }> {
  const at = (await listOffsets(cluster, [copy], [LOG_START, LAST_STABLE])).get(copy.name)
  if (at instanceof KafkatsError) throw at
  if (at === undefined) throw refusal('LEADER_NOT_AVAILABLE', `${copy.name} has no leader`)
  return { startOffset: at(LOG_START).offset, endOffset: at(LAST_STABLE).offset }
}
