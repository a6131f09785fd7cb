/**
 * Implements the test function `records`, which reads the committed records of a topic directly
 * from its leaders' logs.
 */
import { inspect } from 'node:util'
import type { LogRecord, RecordHeader } from '../../records/record.ts'
import type { Isolation, Log } from '../../storage/index.ts'
import type { TopicRecord } from './test-records.ts'
import { findLeaderReplica, partitionIndexesOf, type TestTarget, waitFor } from './test-target.ts'

/** How many committed records a log has from one offset up to another. */
interface Tally {
  readonly startOffset: bigint
  endOffset: bigint
  count: number
}

/** Returns a function that says why a topic does not have `count` records yet. Each call reads only the new ones. */
function countCheck(target: TestTarget, topic: string, count: number): () => string | undefined {
  const tallies = new WeakMap<Log, Tally>()
  const countIn = (log: Log): number => {
    const { logStartOffset: startOffset, lastStableOffset } = log
    let tally = tallies.get(log)
    if (tally?.startOffset !== startOffset || tally.endOffset > lastStableOffset)
      tallies.set(log, (tally = { startOffset, endOffset: startOffset, count: 0 }))
    if (tally.endOffset < lastStableOffset)
      tally.count += visibleRecords(log, tally.endOffset).reduce((sum) => sum + 1, 0)
    tally.endOffset = lastStableOffset
    return tally.count
  }
  return () => {
    const partitions = target.image().topics.get(topic)?.partitions
    if (partitions === undefined) return `there is no topic ${inspect(topic)}`
    const logs: Log[] = []
    for (const partition of partitions.keys()) {
      const leader = findLeaderReplica(target, topic, partition)
      if (typeof leader === 'string') return leader
      logs.push(leader.partition.log)
    }
    const found = logs.reduce((sum, log) => sum + countIn(log), 0)
    if (found >= count) return undefined
    const text = `the topic ${inspect(topic)} has ${found} record${found === 1 ? '' : 's'}, not ${count}`
    const isOpen = logs.some((log) => log.lastStableOffset < log.highWatermark)
    return isOpen ? `${text} (a transaction is open)` : text
  }
}

/** See `TestFunctions.records`. */
export function readTopic(
  target: TestTarget,
  topic: string,
  { count, timeoutMs }: { readonly count: number; readonly timeoutMs: number | undefined },
): Promise<TopicRecord[]> {
  const steps = readInSteps(target, topic, count)
  return waitFor<TopicRecord[]>(target, () => steps.next().value, timeoutMs)
}

/**
 * Reads a topic, and yields a sentence whenever it has to wait, so that one timeout bounds all of
 * its waits.
 */
function* readInSteps(
  target: TestTarget,
  topic: string,
  count: number,
): Generator<string, TopicRecord[], void> {
  for (;;) {
    if (count > 0) yield* until(countCheck(target, topic, count))
    // A commit is acknowledged before its markers are written, and a record with acks=1 before it is replicated.
    while (target.brokers().some(({ transactions }) => transactions.isWritingMarkersTo(topic)))
      yield `a transaction that has ended still lacks markers in ${topic}`
    yield* until(target.syncCheck())
    const found: TopicRecord[] = []
    for (const partition of partitionIndexesOf(target, topic)) {
      const { log } = (yield* until(() => findLeaderReplica(target, topic, partition))).partition
      for (const { offset, timestamp, key, value, headers } of visibleRecords(log)) {
        found.push({
          partition,
          offset,
          timestamp,
          key: copyOf(key),
          value: copyOf(value),
          headers: byName(headers),
        })
      }
    }
    // Compaction or a deletion may have removed records that were counted.
    if (found.length >= count) return found
  }
}

/**
 * Calls `find` until it has a result, and yields each string that it returns, which says what is
 * still missing.
 */
function* until<Found extends object | undefined>(
  find: () => Found | string,
): Generator<string, Found, void> {
  let found = find()
  for (; typeof found === 'string'; found = find()) yield found
  return found
}

/** The records that a consumer gets from an offset on. Each is valid until the next one is requested. */
export function* visibleRecords(
  log: Log,
  from = 0n,
  isolation: Isolation = 'read_committed',
): Generator<LogRecord, void, void> {
  const startOffset = from > log.logStartOffset ? from : log.logStartOffset
  for (const batch of log.uncheckedBatches({ startOffset, isolation })) {
    batch.ensureValid()
    if (batch.isControl) continue
    for (const record of batch.records()) if (record.offset >= startOffset) yield record
  }
}

function copyOf(bytes: Buffer | null): Buffer | null {
  return bytes && Buffer.from(bytes)
}

function byName(headers: readonly RecordHeader[]): TopicRecord['headers'] {
  const found = new Map<string, Buffer | null | (Buffer | null)[]>()
  for (const header of headers) {
    const [name, value] = [String(header.key), copyOf(header.value)]
    const earlier = found.get(name)
    if (Array.isArray(earlier)) earlier.push(value)
    else found.set(name, earlier === undefined ? value : [earlier, value])
  }
  return Object.fromEntries(found)
}
