import type { TopicProducer } from '../../kafka/client/topic-producer.ts'
import type { LogRecord } from '../../records/record.ts'
import { type FileSystem, hasMounts } from '../../storage/index.ts'
import type { ThroughputLimit } from '../append/throughput.ts'
import type { BatchSource, SourceBatch } from '../copy/source-batch.ts'
import type { PartitionSender } from './partition-sender.ts'

/**
 * The number of partitions that are read in turn, which fills the requests and keeps all leaders
 * busy.
 */
const OPEN_PARTITIONS = 24
/** The number of bytes after which a partition's turn ends. */
const TURN_BYTES = 64 * 1024
/** The source is not read while more than this many bytes are unacknowledged. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024

/** The batches of one partition of a source, and the sender of their destination. */
export interface Transfer {
  readonly batches: BatchSource
  readonly sender: PartitionSender
}

/** Gives a batch to the sender of its partition. */
type AddBatch = (sender: PartitionSender, batch: SourceBatch) => Promise<void> | undefined

/**
 * Returns how many partitions to read at the same time. That is one if a source is mounted from an
 * archive or a bucket, which is quick only when it is read in order.
 * @param systems the file system of each partition, or undefined for one in a cluster
 */
export function openCountOf(systems: readonly (FileSystem | undefined)[]): number {
  const isMounted = systems.some((fs) => fs !== undefined && hasMounts(fs))
  return Math.min(systems.length, isMounted ? 1 : OPEN_PARTITIONS)
}

/** Sends the batches of all partitions, a few of each in turn, and waits until they are acknowledged. */
export async function sendInTurns(
  topic: TopicProducer,
  transfers: readonly Transfer[],
  { openCount, limit }: { readonly openCount: number; readonly limit: ThroughputLimit | undefined },
): Promise<void> {
  const waiting = [...transfers]
  const open = new Set(waiting.splice(0, openCount))
  const add: AddBatch =
    limit === undefined
      ? (sender, batch) => void sender.add(batch)
      : addWhenDue(limit, () => {
          for (const { sender } of open) sender.flush()
          return topic.drain(0)
        })
  try {
    while (open.size > 0) {
      for (const each of [...open]) {
        if (await takeTurn(each, add)) continue
        open.delete(each)
        await each.batches.close()
        const next = waiting.shift()
        if (next !== undefined) open.add(next)
      }
      await topic.drain(MAX_QUEUED_BYTES)
    }
    await topic.drain(0)
  } finally {
    for (const { batches } of open) await batches.close()
  }
}

/**
 * Passes about {@link TURN_BYTES} of a partition's batches to its sender.
 * @returns whether the partition may have more
 */
async function takeTurn({ batches, sender }: Transfer, add: AddBatch): Promise<boolean> {
  let bytes = 0
  const hasMore = await batches.read((batch) => {
    bytes += batch.batch.sizeInBytes
    const hasRoom = bytes < TURN_BYTES
    return add(sender, batch)?.then(() => hasRoom) ?? hasRoom
  })
  if (!hasMore) sender.flush()
  return hasMore
}

/**
 * Returns a function that adds batches at the rate of the throughput limit. It splits a batch whose
 * records are not all due yet, because a batch may hold the records of many seconds.
 * @param flush sends the records that are due, and is called before each wait for the limit
 */
function addWhenDue(limit: ThroughputLimit, flush: () => Promise<void>): AddBatch {
  let due = 0
  return async (sender, batch) => {
    let records: LogRecord[] | undefined
    for (let at = 0; at < batch.count;) {
      if (due === 0) {
        await flush()
        due = await limit.take(1, Infinity)
      }
      const count = Math.min(due, batch.count - at)
      if (count === batch.count) sender.add(batch)
      else {
        const part = (records ??= [...batch.records()]).slice(at, at + count)
        sender.add({ ...batch, count, whole: undefined, records: () => part })
      }
      at += count
      due -= count
    }
  }
}
