import { join } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import type { ListedPartition } from '../locate/live-partition.ts'
import type { SelectedBatch } from './record-pass.ts'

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
  #seen: SeenBatch[] = []

  add({ batch, segment, position }: SelectedBatch): void {
    const { baseOffset, lastOffset } = batch
    const header = Buffer.from(batch.buffer.subarray(0, RECORD_BATCH_OVERHEAD))
    this.#seen.push({ segment, position, header, baseOffset, lastOffset })
    this.nextOffset = lastOffset + 1n
    if (this.#seen.length > 2 * REMEMBERED) this.#seen.splice(0, REMEMBERED)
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

/** Batches of earlier segments are not looked for: retention and compaction change those, truncation has taken later ones. */
function isKept(batch: SeenBatch, partition: ListedPartition): boolean {
  return batch.segment < (partition.fs.logNames.at(-1) ?? '') || isThere(batch, partition)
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
