/** Proves that batches of a log which is compacted differently give no key another value. */
import { createHash } from 'node:crypto'
import { highest, lowest } from '../../../base/collections/highest.ts'
import { readControlRecordType } from '../../../records/control-record.ts'
import type { OffsetSpan } from '../../../sources/losses/missing-offsets.ts'
import type { PlacedBatch, Replica } from './replica.ts'

/** More keys are compared in several passes, which bounds the memory. */
const KEYS_PER_PASS = 2_000_000

interface KeyedRecord {
  readonly key: string
  readonly offset: bigint
  readonly isTombstone: boolean
}

interface Latest extends Omit<KeyedRecord, 'key'> {
  /** Some record of the key has a value. */
  readonly hadValue: boolean
}

export interface Splice {
  readonly log: Replica
  readonly other: Replica
  /** Where `log` gets the batches of `other`, rising. */
  readonly holes: readonly OffsetSpan[]
  /** Both logs reach this offset, and neither is compacted beyond it. */
  readonly endOffset: bigint
  /** The cleaner's checkpoint of `log` afterwards. */
  readonly cleanedTo: bigint
}

/** Whether each key has the same latest value in the repaired log as in the other one, and keeps it when tombstones expire. */
export function keepsLatestValues(splice: Splice, keysPerPass = KEYS_PER_PASS): boolean {
  const { log, other, holes, endOffset, cleanedTo } = splice
  const [first = 0n] = [...log.bases.slice(0, 1), ...holes.map(({ from }) => from)].sort((a, b) =>
    Number(a - b),
  )
  const start = highest(first, log.former.logStartOffset)
  const agreeIn = (part: number, partCount: number): boolean => {
    const tableOf = (batches: Iterable<PlacedBatch>): Map<string, Latest> | undefined =>
      latestOf(committedRecords(batches, part, partCount), keysPerPass)
    const own = tableOf(splicedBatches(splice, start))
    const its = own && tableOf(other.batches(start, endOffset))
    if (own === undefined || its === undefined)
      return agreeIn(part, 2 * partCount) && agreeIn(part + partCount, 2 * partCount)
    for (const [key, { offset, isTombstone, hadValue }] of own) {
      // The cleaner drops a tombstone below its checkpoint without looking for older values again.
      if (isTombstone ? hadValue && offset < cleanedTo : its.get(key)?.offset !== offset)
        return false
    }
    for (const [key, { offset, isTombstone }] of its)
      if (!isTombstone && own.get(key)?.offset !== offset) return false
    return true
  }
  return agreeIn(0, 1)
}

function* splicedBatches(
  { log, other, holes, endOffset }: Splice,
  start: bigint,
): Generator<PlacedBatch, void> {
  const within = (offset: bigint): bigint => highest(start, lowest(offset, endOffset))
  let next = start
  for (const { from, to } of holes) {
    yield* log.batches(next, within(from))
    next = within(to)
    yield* other.batches(within(from), next)
  }
  yield* log.batches(next, endOffset)
}

/** Undefined if there are more than `maxKeys`. */
function latestOf(
  records: Iterable<KeyedRecord>,
  maxKeys: number,
): Map<string, Latest> | undefined {
  const table = new Map<string, Latest>()
  for (const record of records) {
    const before = table.get(record.key)
    const { offset, isTombstone } =
      before !== undefined && before.offset > record.offset ? before : record
    table.set(record.key, {
      offset,
      isTombstone,
      hadValue: !record.isTombstone || before?.hadValue === true,
    })
    if (table.size > maxKeys) return undefined
  }
  return table
}

/** The records whose keys fall into one part of all keys. Those of a transaction come at its commit marker. */
function* committedRecords(
  batches: Iterable<PlacedBatch>,
  part: number,
  partCount: number,
): Generator<KeyedRecord, void> {
  const open = new Map<bigint, KeyedRecord[]>()
  for (const { view } of batches) {
    const { producerId, isControl, isTransactional } = view
    const pending = open.get(producerId) ?? []
    if (isControl) open.delete(producerId)
    else if (isTransactional) open.set(producerId, pending)
    for (const { key, value, offset } of view.records()) {
      if (isControl && readControlRecordType(key) === 'COMMIT') yield* pending
      if (isControl || key === null) continue
      const digest = createHash('sha256').update(key).digest()
      if (digest.readUInt32BE() % partCount !== part) continue
      const record = { key: digest.toString('latin1', 16), offset, isTombstone: value === null }
      if (isTransactional) pending.push(record)
      else yield record
    }
  }
}
