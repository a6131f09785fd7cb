/**
 * Remembers the last batches that `read --follow` has delivered from a partition, so that the read
 * can continue at the right offset after the log is truncated, or after it moves to another
 * replica.
 */
import { join } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { type EpochEntry, knownEpochs } from '../../storage/index.ts'
import type { ListedPartition } from '../../sources/locate/partition/live-partition.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import type { SelectedBatch } from './listing-pass.ts'
import { knownBaseOffset } from '../damage.ts'

/** The minimum number of batches that are remembered. Up to twice as many are kept. */
const REMEMBERED_BATCHES = 1000

/** The place and the header of a batch at the time when it was delivered. */
interface SeenBatch {
  readonly segment: string
  readonly position: number
  /** A copy of the batch's header, which differs if another batch has taken its place. */
  readonly header: Buffer
  readonly baseOffset: bigint
  readonly lastOffset: bigint
}

/**
 * The last batches that a read of a growing log has delivered. Comparing them with the files shows
 * how much a truncation has left, and how much another replica shares.
 */
export class FollowedBatches {
  /** The offset after the last delivered batch, or a later offset at which reading has begun. */
  nextOffset = 0n
  /**
   * The offset below which delivered batches were forgotten, so that a truncation among them cannot
   * be located; -1 if none were.
   */
  forgottenEnd = -1n
  #seen: SeenBatch[] = []
  /**
   * The leader epochs below {@link nextOffset}. An epoch's start may be too low, among batches that
   * were not selected.
   */
  #epochs: EpochEntry[] = []

  get lastEpoch(): number {
    return this.#epochs.at(-1)?.epoch ?? NO_PARTITION_LEADER_EPOCH
  }

  add({ batch, segment, position }: SelectedBatch): void {
    const [baseOffset, lastOffset] = [knownBaseOffset(batch), batch.lastOffset]
    const header = Buffer.from(batch.buffer.subarray(0, RECORD_BATCH_OVERHEAD))
    this.#seen.push({ segment, position, header, baseOffset, lastOffset })
    const epoch = batch.partitionLeaderEpoch
    if (epoch > this.lastEpoch) this.#epochs.push({ epoch, startOffset: this.nextOffset })
    this.nextOffset = lastOffset + 1n
    if (this.#seen.length <= 2 * REMEMBERED_BATCHES) return
    this.#seen.splice(0, REMEMBERED_BATCHES)
    this.forgottenEnd = this.#seen[0]?.baseOffset ?? 0n
  }

  /**
   * Makes reading continue at `offset`, and forgets the batches from there on.
   * @param epochs the log's leader epochs, if they are known
   */
  beginAt(offset: bigint, epochs: readonly EpochEntry[] = []): void {
    this.#seen = this.#seen.filter(({ lastOffset }) => lastOffset < offset)
    const all = epochs.length > 0 ? epochs : this.#epochs
    this.#epochs = all.filter(({ startOffset }) => startOffset < offset)
    this.nextOffset = offset
  }

  /** Whether the last delivered batch has not been truncated away in a partition. */
  isLastKeptIn(partition: ListedPartition): boolean {
    const last = this.#seen.at(-1)
    return last === undefined || isKept(last, partition)
  }

  /**
   * Returns the offset at which reading continues in a new listing of the directory: the one after
   * the last delivered batch that is still there.
   * @param isNew whether the directory was created again. It is then read from its start if it has
   * none of the batches.
   */
  continuationIn(partition: ListedPartition, isNew: boolean): bigint {
    const kept = this.#seen.findLast((batch) =>
      (isNew ? isAtSamePosition : isKept)(batch, partition),
    )
    // If all remembered batches are gone, reading continues at the first of them.
    if (kept === undefined) return isNew ? 0n : (this.#seen[0]?.baseOffset ?? this.nextOffset)
    return kept === this.#seen.at(-1) ? this.nextOffset : kept.lastOffset + 1n
  }

  /**
   * Returns the remembered batches as another replica has them, up to the offset at which that
   * replica diverges. Its segments may begin at other offsets, and may be compacted further or less
   * far.
   */
  sharedWith({ fs, dir }: ListedPartition): FollowedBatches {
    const shared = new FollowedBatches()
    shared.forgottenEnd = this.forgottenEnd
    shared.#epochs = this.#epochs
    const seen = this.#seen
    let end = lowest(this.nextOffset, findDivergence(this.#epochs, knownEpochs(fs, dir)))
    let at = 0
    const startOffset = seen[0]?.baseOffset ?? end
    for (const event of new PartitionWalk(readOnlyContext(fs, dir), {
      read: 'headers',
      startOffset,
    })) {
      if (event.kind !== 'batch') continue
      const { batch, claim, segment, position } = event
      // Remembered batches that end before this one are absent from the replica, as after a
      // compaction.
      while ((seen[at]?.lastOffset ?? claim.baseOffset) < claim.baseOffset) at++
      const own = seen[at]
      if (own === undefined || own.baseOffset >= end) break
      if (own.baseOffset > claim.lastOffset) continue
      // An equal header is the same batch, at another place. An unrelated batch is where the
      // replica diverges. Anything else is the cleaner's rewrite.
      if (batch.buffer.subarray(0, own.header.length).equals(own.header))
        shared.#seen.push({ ...own, segment, position })
      else if (areUnrelated(batch, batchAt(own.header))) {
        end = (seen[at - 1]?.lastOffset ?? own.baseOffset - 1n) + 1n
        break
      }
    }
    shared.beginAt(end)
    return shared
  }
}

/**
 * Returns the offset from which two logs have different leader epochs, as in KIP-279; undefined if
 * their epochs show no divergence.
 */
function findDivergence(a: readonly EpochEntry[], b: readonly EpochEntry[]): bigint | undefined {
  if (a[0] === undefined || b[0] === undefined) return undefined
  const common = a.findLast(({ epoch }) => b.some((each) => each.epoch === epoch))
  if (common === undefined) return highest(a[0].startOffset, b[0].startOffset)
  const [endOfA, endOfB] = [a, b].map(
    (all) => all.find(({ epoch }) => epoch > common.epoch)?.startOffset,
  )
  return endOfA === undefined ? endOfB : lowest(endOfA, endOfB)
}

/**
 * Whether two batches with overlapping offsets are different batches, allowing that the cleaner may
 * have rewritten either.
 */
function areUnrelated(a: Batch, b: Batch): boolean {
  if (!(a instanceof RecordBatch && b instanceof RecordBatch)) return false
  if (a.baseOffset !== b.baseOffset || a.lastOffset !== b.lastOffset) return true
  // The cleaner changes a checksum only by removing records or by setting a delete horizon.
  return a.crc !== b.crc && a.count === b.count && !a.hasDeleteHorizon && !b.hasDeleteHorizon
}

/**
 * Whether a delivered batch has not been truncated away. Retention and compaction may remove a
 * batch of an earlier segment, but only a truncation replaces it.
 */
function isKept(batch: SeenBatch, partition: ListedPartition): boolean {
  if (isAtSamePosition(batch, partition)) return true
  const isEarlier = batch.segment < (partition.fs.logNames.at(-1) ?? '')
  return isEarlier && ifIntact(() => isReplaced(batch, partition)) !== true
}

/**
 * Whether the offsets of a delivered batch belong to another batch by now, which cannot be the
 * cleaner's rewrite of it.
 */
function isReplaced(
  { header, baseOffset, lastOffset }: SeenBatch,
  { fs, dir }: ListedPartition,
): boolean {
  const seen = batchAt(header)
  const context = readOnlyContext(fs.current, dir)
  for (const event of new PartitionWalk(context, { read: 'headers', startOffset: baseOffset })) {
    if (
      event.kind !== 'batch' ||
      !(event.batch instanceof RecordBatch && seen instanceof RecordBatch)
    )
      break
    const { batch } = event
    if (batch.baseOffset > lastOffset) break
    if (batch.baseOffset !== baseOffset || batch.lastOffset !== lastOffset) return true
    return batch.crc !== seen.crc && batch.count >= seen.count && !batch.hasDeleteHorizon
  }
  return false
}

/** Whether a delivered batch still has the same header at the same position of the same file. */
function isAtSamePosition(
  { segment, position, header }: SeenBatch,
  { fs, dir }: ListedPartition,
): boolean {
  if (!fs.logNames.includes(segment)) return false
  const file = ifIntact(() => fs.current.open(join(dir, segment), 'read'))
  if (file === undefined) return false
  try {
    const bytes = zeroedBuffer(header.length)
    file.read(bytes, 0, bytes.length, position)
    return bytes.equals(header)
  } finally {
    file.close()
  }
}
