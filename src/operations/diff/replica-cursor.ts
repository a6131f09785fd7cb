import { basename } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import type { CorruptBatchError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchFrom, hasLiveWriter } from '../../storage/index.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'
import { findUnusedSpace } from '../../sources/losses/preallocated.ts'

/** The place of a batch in one replica: its segment and its byte position there. */
export interface ReplicaPosition {
  /** The name of the `.log` file. */
  readonly file: string
  readonly position: number
}

/** A range of bytes in a replica that holds no intact batch. */
export interface DamagedReplicaBytes extends ReplicaPosition {
  readonly bytes: number
  readonly message: string
}

export type OnDamage = (damage: DamagedReplicaBytes) => void

/**
 * A cursor over the intact batches of one replica, from its log start offset on, with which `diff`
 * reads replicas side by side. It reports damaged bytes to a callback and continues after them. It
 * has no batch until it is first advanced, and must be closed.
 */
export class ReplicaCursor {
  /** The log start offset that the log directory has checkpointed, or 0. */
  readonly logStartOffset: bigint
  readonly #walker: PartitionWalk
  readonly #partition: PartitionPath
  readonly #onDamage: OnDamage
  /** The current batch, or undefined at the end. It is valid until the cursor advances. */
  batch: Batch | undefined
  place: ReplicaPosition | undefined
  /** The total size of the batches before the current one, for the progress display. */
  bytesPassed = 0

  /** @param from batches that end below this offset are skipped */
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
        // The message is kept for the `skipped` event that follows, which says how many bytes are
        // damaged.
        case 'damage':
          ;({ message } = event.error)
          break
        case 'skipped': {
          const { file, position, bytes } = event
          this.#onDamage({ file: basename(file), position, bytes, message })
          break
        }
        case 'tail':
          this.#reportTail(event.error)
          return
        case 'gap':
        // The cursor does not ask for the next three kinds of event.
        case 'corrected':
        case 'doubted':
        case 'stop':
          break
      }
    }
  }

  /**
   * Reports an incomplete last batch as damage, unless the log is being written or the bytes are
   * preallocated space.
   */
  #reportTail(error: CorruptBatchError): void {
    const { file = '', position = 0, message } = error
    const { fs, dir, logDir } = this.#partition
    if (hasLiveWriter(fs, dir, logDir) || findUnusedSpace(this.#partition, error) !== undefined)
      return
    const bytes = (fs.stat(file)?.size ?? position) - position
    this.#onDamage({ file: basename(file), position, bytes, message })
  }

  /**
   * Returns whether the current batches of both cursors have the same bytes, apart from records
   * below a log start offset.
   */
  hasSameBatchAs(other: ReplicaCursor): boolean {
    const [own, theirs] = [this.batch, other.batch]
    if (own === undefined || theirs === undefined) return false
    return isSame(own, theirs) || this.#equalsFromLogStart(theirs) || other.#equalsFromLogStart(own)
  }

  /**
   * Returns whether the other batch equals the part of the current one from the log start offset
   * on, which is what `copy` writes.
   */
  #equalsFromLogStart(other: Batch): boolean {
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
  // Comparing the bytes compares the offsets too: a compressed batch of magic 0 or 1 holds them
  // inside, and one of magic 2 in its header.
  return a.sizeInBytes === b.sizeInBytes && a.buffer.equals(b.buffer)
}
