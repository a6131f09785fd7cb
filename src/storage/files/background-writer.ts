/**
 * Makes writes in another thread on behalf of the event loop, which would otherwise block whenever
 * the disk is behind. storage/files/writer-thread.ts is the real implementation.
 */
export interface BackgroundWriter {
  /**
   * Whether a write of this many bytes, which is about to be made, should be handed to the writer.
   */
  shouldTake(length: number): boolean
  /** Reports that the event loop has made a write itself, which took `ms` milliseconds. */
  noteWrite(ms: number): void
  /**
   * Reports that a file is being synced in the background until `ended` resolves. Writes may have
   * to wait meanwhile.
   */
  noteSync(ended: Promise<void>): void
  /**
   * Queues a write.
   * @param bytes must not change until the job is done or stopped
   * @param position the position in the file, below 2^31
   * @param pin is called for the descriptor when the write has its turn. If it throws, nothing is
   * written.
   */
  write(bytes: Uint8Array, position: number, pin: () => PinnedDescriptor): WriteJob
  /**
   * A promise for backpressure, which resolves when the writes that were queued at its first use
   * are handed to the thread. It never rejects, and is undefined if no write is queued.
   */
  readonly room: Promise<void> | undefined
}

/** A write in another thread. */
export interface WriteJob {
  /** A promise that resolves when the write has ended or was stopped. It never rejects. */
  readonly done: Promise<void>
  /**
   * Cancels the write if it has not begun. Otherwise it blocks until the write, or the current
   * piece of a large write, has ended. The job does not change the file afterwards.
   */
  stop(): WriteOutcome
}

/**
 * The result of a background write. A `failed` write may have left a part of its bytes in the file.
 */
export type WriteOutcome = 'written' | 'failed' | 'not begun'

/** A descriptor that stays open until it is released. */
export interface PinnedDescriptor {
  readonly fd: number
  readonly release: () => void
}
