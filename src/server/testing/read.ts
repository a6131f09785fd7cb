import type { LogRecord, RecordHeader } from '../../records/record.ts'
import type { Log } from '../../storage/index.ts'
import type { TopicRecord } from './test-records.ts'
import { findLeader, partitionsOf, type TestTarget, waitFor } from './test-target.ts'

/** See `TestFunctions.records`. */
export async function readTopic(target: TestTarget, topic: string): Promise<TopicRecord[]> {
  // A commit is acknowledged before its markers are written, and a record with acks=1 before it is replicated.
  await waitFor(target, (brokers) =>
    brokers.some(({ transactions }) => transactions.isWritingMarkersTo(topic))
      ? `a transaction that has ended still lacks markers in ${topic}`
      : undefined,
  )
  await target.settled()
  const found: TopicRecord[] = []
  for (const partition of partitionsOf(target, topic)) {
    const { log } = (await waitFor(target, () => findLeader(target, topic, partition))).partition
    for (const { offset, timestamp, key, value, headers } of committedRecords(log)) {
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
  return found
}

/** The records that a `read_committed` consumer gets from an offset on. Each is valid until the next one is requested. */
export function* committedRecords(log: Log, from = 0n): Generator<LogRecord, void, void> {
  const startOffset = from > log.logStartOffset ? from : log.logStartOffset
  for (const batch of log.uncheckedBatches({
    startOffset,
    isolation: 'read_committed',
  })) {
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
    const known = found.get(name)
    if (Array.isArray(known)) known.push(value)
    else found.set(name, known === undefined ? value : [known, value])
  }
  return Object.fromEntries(found)
}
