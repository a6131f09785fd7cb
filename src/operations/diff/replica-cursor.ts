import { basename } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import type { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchFrom, hasLiveWriter } from '../../storage/index.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { storedStartOf } from '../../sources/locate/log-start.ts'
import { findUnusedSpace } from '../../sources/losses/preallocated.ts'

/** The place of a batch in one replica. */
export interface BatchPlace {
  /** Name of the `.log` file. */
  readonly file: string
  readonly position: number
}

/** Bytes of a replica that are no intact batch. */
export interface DamagedBytes extends BatchPlace {
  readonly bytes: number
  readonly message: string
}

export type OnDamage = (damage: DamagedBytes) => void

/** The intact batches of one replica, from its log start offset on. It stands before the first until it is advanced. Close it. */
export class ReplicaCursor {
  /** As the log directory has checkpointed it, or 0. */
  readonly logStartOffset: bigint
  readonly #walker: PartitionWalk
  readonly #partition: PartitionPath
  readonly #onDamage: OnDamage
  /** Undefined at the end. It is valid until the cursor advances. */
  batch: Batch | undefined
  place: BatchPlace | undefined
  bytesPassed = 0

  /** @param from batches that end below it are passed over */
  constructor(partition: PartitionPath, onDamage: OnDamage, from = 0n) {
    this.#partition = partition
    this.#onDamage = onDamage
    this.logStartOffset = storedStartOf(partition) ?? 0n
    this.#walker = new PartitionWalk(readOnlyContext(partition.fs, partition.dir), {
      read: 'whole',
      startOffset: highest(this.logStartOffset, from),
    })
  }

  advance(): void {
    this.bytesPassed += this.batch?.sizeInBytes ?? 0
    this.batch = undefined
    this.place = undefined
    let message = ''
    for (let event = this.#walker.next(); event !== undefined; event = this.#walker.next()) {
      switch (event.kind) {
        case 'batch':
          this.batch = event.batch
          this.place = { file: event.segment, position: event.position }
          return
        case 'damage':
          ;({ message } = event.error)
          break
        case 'skipped': {
          const { file, position, bytes } = event
          this.#onDamage({ file: basename(file), position, bytes, message })
          break
        }
        case 'tail':
          this.#tail(event.error)
          return
        case 'gap':
        case 'corrected': // not asked for
        case 'doubted': // not asked for
        case 'stop': // not asked for
          break
      }
    }
  }

  /** An incomplete end of a log that is being written is not damage, and neither is preallocated space. */
  #tail(error: CorruptBatchError): void {
    const { file = '', position = 0, message } = error
    const { fs, dir, root } = this.#partition
    if (hasLiveWriter(fs, dir, root) || findUnusedSpace(this.#partition, error) !== undefined)
      return
    const bytes = (fs.stat(file)?.size ?? position) - position
    this.#onDamage({ file: basename(file), position, bytes, message })
  }

  /** Whether both stand at the same bytes, apart from records below a log start offset. */
  hasBatchOf(other: ReplicaCursor): boolean {
    const [own, theirs] = [this.batch, other.batch]
    if (own === undefined || theirs === undefined) return false
    return isSame(own, theirs) || this.#isCutTo(theirs) || other.#isCutTo(own)
  }

  /** Whether the other replica's batch is the part of this one's from the log start offset on, as `copy` writes it. */
  #isCutTo(other: Batch): boolean {
    const { batch } = this
    const start = this.logStartOffset
    if (batch === undefined || batch.baseOffset >= start || other.baseOffset !== start) return false
    return isSame(batchFrom(batch, start), other)
  }

  close(): void {
    this.#walker.close()
  }
}

function isSame(a: Batch, b: Batch): boolean {
  // The bytes of a compressed batch of magic 0 or 1 hold its offsets; v2 has its own before them.
  return a.sizeInBytes === b.sizeInBytes && a.buffer.equals(b.buffer)
}
