/** Who writes for the event loop; `writer-thread.ts` is the real one. */
export interface Writer {
  /** Whether a write of so many bytes, which is about to be made, should be left to it. */
  takes(length: number): boolean
  /** The event loop has made a write itself, in this time. */
  noteWrite(ms: number): void
  /** A file is synced in the background until `ended` resolves. Writes may have to wait meanwhile. */
  noteSync(ended: Promise<void>): void
  /**
   * @param bytes they must not change until the job is done or stopped
   * @param position below 2^31
   * @param hold called when the write has its turn; if it throws, nothing is written
   */
  write(bytes: Uint8Array, position: number, hold: () => HeldDescriptor): WriteJob
  /** Resolves when the writes that waited at the first call are handed over, and never rejects; undefined if none waits. */
  readonly room: Promise<void> | undefined
}

/** A write in another thread. */
export interface WriteJob {
  /** Never rejects. */
  readonly done: Promise<void>
  /** Gives the write up if it has not begun, else waits for it, or for its piece if it is large. The file does not change afterwards. */
  stop(): WriteOutcome
}

/** `failed` may have left a part of the bytes in the file. */
export type WriteOutcome = 'written' | 'failed' | 'not begun'

/** A descriptor that stays open until it is released. */
export interface HeldDescriptor {
  readonly fd: number
  readonly release: () => void
}
