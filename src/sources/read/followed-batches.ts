import { join } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { type EpochEntry, knownEpochs } from '../../storage/index.ts'
import type { ListedPartition } from '../locate/live-partition.ts'
import { PartitionWalk, readOnlyContext } from '../scan/partition-walk.ts'
import type { SelectedBatch } from './record-pass.ts'
import { knownBaseOffset } from './damage.ts'

const REMEMBERED = 1000

/** A batch that was read, as it was then. */
interface SeenBatch {
  readonly segment: string
  readonly position: number
  /** The fields that change when another batch takes its place. */
  readonly header: Buffer
  readonly baseOffset: bigint
  readonly lastOffset: bigint
}

/** The last batches that a reader of a growing log has delivered. They show what a truncation has left, and what another replica shares. */
export class FollowedBatches {
  /** The offset after the last of them, or a later one at which reading has begun. */
  nextOffset = 0n
  /** Batches below this offset were delivered, but a truncation among them cannot be located. */
  forgottenEnd = -1n
  #seen: SeenBatch[] = []
  /** The leader epochs below {@link nextOffset}. One may seem to begin early, among batches that were not selected. */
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
    if (this.#seen.length <= 2 * REMEMBERED) return
    this.#seen.splice(0, REMEMBERED)
    this.forgottenEnd = this.#seen[0]?.baseOffset ?? 0n
  }

  /**
   * Forgets the batches from an offset on.
   * @param epochs those of the log, if they are known
   */
  beginAt(offset: bigint, epochs: readonly EpochEntry[] = []): void {
    this.#seen = this.#seen.filter(({ lastOffset }) => lastOffset < offset)
    const all = epochs.length > 0 ? epochs : this.#epochs
    this.#epochs = all.filter(({ startOffset }) => startOffset < offset)
    this.nextOffset = offset
  }

  isLastIn(partition: ListedPartition): boolean {
    const last = this.#seen.at(-1)
    return last === undefined || isKept(last, partition)
  }

  /**
   * The offset after the last batch that is still there.
   * @param isNew the directory was created again, so that it is read from its start if it has none of them
   */
  continuationIn(partition: ListedPartition, isNew: boolean): bigint {
    const kept = this.#seen.findLast((batch) => (isNew ? isThere : isKept)(batch, partition))
    if (kept === undefined) return isNew ? 0n : (this.#seen[0]?.baseOffset ?? this.nextOffset)
    return kept === this.#seen.at(-1) ? this.nextOffset : kept.lastOffset + 1n
  }

  /**
   * The batches as another replica has them, up to the offset at which it diverges. Its segments may
   * begin at other offsets, and may be compacted further or less far.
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
      while ((seen[at]?.lastOffset ?? claim.baseOffset) < claim.baseOffset) at++
      const own = seen[at]
      if (own === undefined || own.baseOffset >= end) break
      if (own.baseOffset > claim.lastOffset) continue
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

/** The offset from which two logs have different leader epochs, as in KIP-279; undefined if they do not show one. */
function findDivergence(a: readonly EpochEntry[], b: readonly EpochEntry[]): bigint | undefined {
  if (a[0] === undefined || b[0] === undefined) return undefined
  const common = a.findLast(({ epoch }) => b.some((each) => each.epoch === epoch))
  if (common === undefined) return highest(a[0].startOffset, b[0].startOffset)
  const [endOfA, endOfB] = [a, b].map(
    (all) => all.find(({ epoch }) => epoch > common.epoch)?.startOffset,
  )
  return endOfA === undefined ? endOfB : lowest(endOfA, endOfB)
}

/** Whether two batches with common offsets are not the same one, even if the cleaner has rewritten either. */
function areUnrelated(a: Batch, b: Batch): boolean {
  if (!(a instanceof RecordBatch && b instanceof RecordBatch)) return false
  if (a.baseOffset !== b.baseOffset || a.lastOffset !== b.lastOffset) return true
  return a.crc !== b.crc && a.count === b.count && !a.hasDeleteHorizon && !b.hasDeleteHorizon
}

/** Retention and compaction may remove a batch of an earlier segment, but only a truncation replaces it. */
function isKept(batch: SeenBatch, partition: ListedPartition): boolean {
  if (isThere(batch, partition)) return true
  const isEarlier = batch.segment < (partition.fs.logNames.at(-1) ?? '')
  return isEarlier && ifIntact(() => isReplaced(batch, partition)) !== true
}

/** Whether the offsets of a batch now belong to one that the cleaner cannot have made of it. */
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

function isThere({ segment, position, header }: SeenBatch, { fs, dir }: ListedPartition): boolean {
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
