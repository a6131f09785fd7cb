import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { readGroupRecord, readTransactionRecord } from '../../protocol/coordinator-record.ts'
import type { LogManager, ManagedLog } from '../../storage/index.ts'
import { coordinatorPartition } from '../../internal-topics/coordinator-partition.ts'

/** Kafka's default of `offsets.topic.num.partitions` and `transaction.state.log.num.partitions`. */
const USUAL_COUNT = 50
/** More partitions are not looked for. */
const MAX_COUNT = 10_000
/** Of each partition; a few tell enough. */
const KEYS = 100

/**
 * How many partitions a topic has of which a directory may hold only some, as that of one node of a larger cluster. The coordinators
 * find a group by its name and this number, and the names that the partitions hold tell it. Of other topics, and without a
 * name, nothing is known but the greatest partition.
 */
export function partitionCountOf(topic: string, logs: Pick<LogManager, 'logs'>): number {
  const own = [...logs.logs.values()].filter((each) => each.topic === topic)
  const known = Math.max(-1, ...own.map(({ partition }) => partition)) + 1
  if (topic !== OFFSETS_TOPIC && topic !== TRANSACTIONS_TOPIC) return known
  const places = own.flatMap((each) =>
    keysOf(each).map((key) => ({ key, partition: each.partition })),
  )
  if (places.length === 0) return known
  const fits = (count: number): boolean =>
    count >= known &&
    places.every(({ key, partition }) => coordinatorPartition(key, count) === partition)
  const likely = own.length === known ? [known, USUAL_COUNT] : [USUAL_COUNT]
  const found = likely.find(fits)
  if (found !== undefined) return found
  for (let count = known; count <= MAX_COUNT; count++) if (fits(count)) return count
  return known
}

/** Some names of groups or transactional ids, up to the first damage. */
function keysOf({ topic, log }: ManagedLog): readonly string[] {
  const keys = new Set<string>()
  try {
    for (const batch of log.uncheckedBatches()) {
      if (batch.isControl) continue
      for (const { key } of batch.records()) {
        const name = key === null ? undefined : nameIn(topic, key)
        if (name !== undefined) keys.add(name)
      }
      if (keys.size >= KEYS) break
    }
  } catch (error) {
    if (!isDataError(error)) throw error
  }
  return [...keys]
}

function nameIn(topic: string, key: Buffer): string | undefined {
  const record = { key, value: null }
  if (topic === TRANSACTIONS_TOPIC) return readTransactionRecord(record).key.transactionalId
  const found = readGroupRecord(record)
  if (found === undefined) return undefined
  return 'group' in found.key ? found.key.group : found.key.groupId
}
