import { join } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import { batchAt } from '../../records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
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

/** The last batches that a reader of a growing log has delivered. They show what a truncation has left. */
export class FollowedBatches {
  /** The offset after the last of them, or a later one at which reading has begun. */
  nextOffset = 0n
  /** Batches below this offset were delivered, but a truncation among them cannot be located. */
  forgottenEnd = -1n
  #seen: SeenBatch[] = []

  add({ batch, segment, position }: SelectedBatch): void {
    const [baseOffset, lastOffset] = [knownBaseOffset(batch), batch.lastOffset]
    const header = Buffer.from(batch.buffer.subarray(0, RECORD_BATCH_OVERHEAD))
    this.#seen.push({ segment, position, header, baseOffset, lastOffset })
    this.nextOffset = lastOffset + 1n
    if (this.#seen.length <= 2 * REMEMBERED) return
    this.#seen.splice(0, REMEMBERED)
    this.forgottenEnd = this.#seen[0]?.baseOffset ?? 0n
  }

  /** Forgets the batches from an offset on. */
  beginAt(offset: bigint): void {
    this.#seen = this.#seen.filter(({ lastOffset }) => lastOffset < offset)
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
}

/** Retention and compaction may remove a batch of an earlier segment, but only a truncation replaces it. */
function isKept(batch: SeenBatch, partition: ListedPartition): boolean {
  if (isThere(batch, partition)) return true
  const isEarlier = batch.segment < (partition.fs.logNames.at(-1) ?? '')
  return isEarlier && ifReadable(() => isReplaced(batch, partition)) !== true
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
  const file = ifReadable(() => fs.current.open(join(dir, segment), 'read'))
  if (file === undefined) return false
  try {
    const bytes = Buffer.alloc(header.length)
    file.read(bytes, 0, bytes.length, position)
    return bytes.equals(header)
  } finally {
    file.close()
  }
}
