import { join } from 'node:path'
import { SerialQueue } from '../base/concurrency/serial-queue.ts'
import { messageOf } from '../base/platform/system-errors.ts'
import {
  type LogSegment,
  type OffsetChanges,
  OWN_CHECKPOINT_NAME,
  type PartitionWriter,
  recoveryPointAtEnd,
  syncInBackground,
} from '../storage/index.ts'

/**
 * The recovery point is raised after this many appended bytes. A smaller log stores no recovery
 * point, and recovery checks all of it.
 */
const INTERVAL_BYTES = 16 * 1024 * 1024
/**
 * The cost of one segment in a recovery, in bytes. Recovery syncs several files for each segment,
 * which takes as long as checking this many bytes.
 */
const SEGMENT_COST_BYTES = 1024 * 1024

/**
 * Stores the recovery point, the log start offset and the cleaner offset of a log that was opened
 * with `openLog`. It writes one change at a time, in the background, while appends continue.
 * Raising the recovery point regularly bounds the time of a recovery after a crash.
 */
export class Checkpointer {
  readonly #writer: PartitionWriter
  readonly #onNote: (text: string) => void
  readonly #queue = new SerialQueue()
  /**
   * The work that a recovery would have to do: the bytes after the recovery point, plus
   * `SEGMENT_COST_BYTES` for each later segment.
   */
  #uncheckedBytes = 0

  constructor(writer: PartitionWriter, onNote: (text: string) => void) {
    this.#writer = writer
    this.#onNote = onNote
  }

  /**
   * A promise that resolves when all queued changes are stored, and never rejects; undefined if
   * none is queued.
   */
  get drained(): Promise<void> | undefined {
    return this.#queue.drained
  }

  /**
   * Brings the stored offsets up to date after the log was opened or truncated.
   * @param creates whether the checkpoint file in the partition directory is written even if there
   * is none yet
   */
  async renew(creates = false): Promise<void> {
    const { log, offsets } = this.#writer
    // The stored recovery point names a batch by the base offset of its segment and its position
    // there. Without one, the whole log counts as unchecked.
    const { segment = 0n, position = 0 } = offsets.recoveryPoint?.batch ?? {}
    this.#uncheckedBytes = log.segments
      .filter(({ baseOffset }) => baseOffset >= segment)
      .reduce(
        (sum, { size, baseOffset }) =>
          sum + size + (baseOffset === segment ? -position : SEGMENT_COST_BYTES),
        0,
      )
    if (this.#uncheckedBytes >= INTERVAL_BYTES)
      await this.raiseRecoveryPoint().catch(this.#noteFailure)
    else if (creates || log.fs.exists(join(log.dir, OWN_CHECKPOINT_NAME)))
      await this.#queue.enqueue(() => this.#store({})).catch(this.#noteFailure)
  }

  /**
   * Counts an append, and begins to raise the recovery point if that is due.
   * @returns a promise that the next append must wait for if the previous checkpoint is still being
   * stored, and otherwise undefined
   */
  onAppended(bytes: number, newSegments: number): Promise<void> | undefined {
    this.#uncheckedBytes += bytes + newSegments * SEGMENT_COST_BYTES
    if (this.#uncheckedBytes < INTERVAL_BYTES) return undefined
    const { drained } = this
    this.raiseRecoveryPoint().catch(this.#noteFailure)
    return drained
  }

  /** Stores the log end as the recovery point, together with other offsets. */
  raiseRecoveryPoint(changes: OffsetChanges = {}): Promise<void> {
    this.#uncheckedBytes = 0
    return this.#queue.enqueue(async () => {
      const { log } = this.#writer
      if (log.isOpen) await this.#store({ ...changes, recoveryPoint: recoveryPointAtEnd(log) })
    })
  }

  /** Raises the log start on the disk, and then in memory. */
  raiseLogStart(logStartOffset: bigint): Promise<void> {
    return this.#queue.enqueue(async () => {
      await this.#store({ logStartOffset })
      this.#writer.log.incrementLogStartOffset(logStartOffset)
    })
  }

  /**
   * Syncs the active segment, and then stores the changes. A failure here also reaches the log's
   * writer, because a file whose sync has failed fails its later syncs too.
   */
  #store(changes: OffsetChanges): Promise<void> {
    const { log, offsets } = this.#writer
    return offsets.store(changes, async () => {
      const active = log.segments.at(-1) as LogSegment
      const files = changes.recoveryPoint === undefined ? [active.file] : active.filesToFlush()
      // Earlier segments are synced when they are rolled, so it is enough to wait for those syncs.
      while (log.pending !== undefined) await log.pending
      for (const file of files) if (file.isClosed !== true) await syncInBackground(file)
    })
  }

  readonly #noteFailure = (error: unknown): void =>
    this.#onNote(
      `the recovery point of ${this.#writer.log.dir} was not stored, so opening it after a crash takes longer: ${messageOf(error)}`,
    )
}
