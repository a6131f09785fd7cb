/**
 * Checks for `recover --from` that filling the holes of a compacted log from a copy that is
 * compacted differently gives no key another latest value.
 */
import { createHash } from 'node:crypto'
import { highest, lowest } from '../../../base/collections/highest.ts'
import { readControlRecordType } from '../../../records/control-record.ts'
import type { OffsetSpan } from '../../../sources/losses/missing-offsets.ts'
import type { PlacedBatch, LogCopy } from './log-copy.ts'

/**
 * The maximum number of keys in one pass. More keys are split by their hash and compared in several
 * passes, which bounds the memory.
 */
const KEYS_PER_PASS = 2_000_000

interface KeyedRecord {
  readonly key: string
  readonly offset: bigint
  readonly isTombstone: boolean
}

interface LatestRecord extends Omit<KeyedRecord, 'key'> {
  /** Whether any record of the key has a value, and is not a tombstone. */
  readonly hadValue: boolean
}

/** A proposed repair, in which `log` gets the batches of `other` in its holes. */
export interface Splice {
  readonly log: LogCopy
  readonly other: LogCopy
  /** The ranges of offsets in which `log` gets the batches of `other`, in offset order. */
  readonly holes: readonly OffsetSpan[]
  /**
   * The offset up to which the logs are compared. Both reach it, and neither is compacted beyond
   * it.
   */
  readonly endOffset: bigint
  /** The cleaner's checkpoint of `log` after the repair. */
  readonly cleanedTo: bigint
}

/** Whether each key has the same latest value in the repaired log as in the other one, and keeps it when tombstones expire. */
export function keepsLatestValues(splice: Splice, keysPerPass = KEYS_PER_PASS): boolean {
  const { log, other, holes, endOffset, cleanedTo } = splice
  const [first = 0n] = [...log.bases.slice(0, 1), ...holes.map(({ from }) => from)].sort((a, b) =>
    Number(a - b),
  )
  const start = highest(first, log.expectedLog.logStartOffset)
  const agreeIn = (part: number, partCount: number): boolean => {
    const tableOf = (batches: Iterable<PlacedBatch>): Map<string, LatestRecord> | undefined =>
      latestOf(committedRecords(batches, part, partCount), keysPerPass)
    const own = tableOf(splicedBatches(splice, start))
    const theirs = own && tableOf(other.batches(start, endOffset))
    // This part has too many keys, so it is split in two by one more bit of the hash.
    if (own === undefined || theirs === undefined)
      return agreeIn(part, 2 * partCount) && agreeIn(part + partCount, 2 * partCount)
    for (const [key, { offset, isTombstone, hadValue }] of own) {
      // The cleaner drops a tombstone below its checkpoint without looking for older values again,
      // so such a value would come back.
      if (isTombstone ? hadValue && offset < cleanedTo : theirs.get(key)?.offset !== offset)
        return false
    }
    for (const [key, { offset, isTombstone }] of theirs)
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

/** Returns the latest record of each key, or undefined if there are more than `maxKeys` keys. */
function latestOf(
  records: Iterable<KeyedRecord>,
  maxKeys: number,
): Map<string, LatestRecord> | undefined {
  const table = new Map<string, LatestRecord>()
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

/**
 * Yields the committed records whose key hash falls into `part`, out of `partCount` parts. The
 * records of a transaction are yielded at its commit marker.
 */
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
