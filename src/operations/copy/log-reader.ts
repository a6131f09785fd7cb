import { consume, type ConsumeOptions } from '../../sources/read/consume.ts'
import type { SourcePass } from '../../sources/read/record-pass.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import type { RecordWindow } from '../../sources/read/record-window.ts'
import { windowOf } from '../../sources/read/selected-records.ts'
import { RecordQueue } from './record-queue.ts'

export interface LogReaderOptions extends Omit<ConsumeOptions, 'take' | 'takeWindow' | 'follow'> {
  /** Reading pauses after the batch with which the queue reaches this size. */
  readonly queueBytes: number
  /** The files stay open, and keep their buffers, while reading pauses. */
  readonly staysOpen: boolean
  /** Called with the size of the batches that were read. */
  readonly onRead: (bytes: number) => void
}

/** Reads the committed records of one log into a queue, a part at a time. Close it. */
export class LogReader {
  readonly queue = new RecordQueue()
  /** The partition that the records in the queue come from. */
  name = ''
  readonly #parts: readonly RecordSource[]
  readonly #options: LogReaderOptions
  readonly #consuming: ConsumeOptions
  #index = 0
  #pass: SourcePass | undefined

  /** @param parts a partition, or the named files of one, which are read in turn */
  constructor(parts: readonly RecordSource[], options: LogReaderOptions) {
    const { queue } = this
    const { queueBytes, staysOpen, onRead } = options
    const hasRoomAfter = (bytes: number): boolean => {
      onRead(bytes)
      return queue.sizeInBytes < queueBytes
    }
    const takeWindow = (window: RecordWindow): boolean => {
      queue.addWindow(window)
      return hasRoomAfter(window.sizeInBytes)
    }
    this.#parts = parts
    this.#options = options
    this.#consuming = {
      ...options,
      take: ({ batch, records }) => {
        const selected = records()
        const window = windowOf(selected)
        if (window !== undefined) queue.addWindow(window)
        else for (const record of selected) queue.add(record)
        return hasRoomAfter(batch.sizeInBytes)
      },
      // Windows have large buffers of their own.
      takeWindow: staysOpen ? takeWindow : undefined,
    }
  }

  /** Replaces the contents of the queue. It stays empty at the end of the log. */
  async refill(): Promise<void> {
    const { skipDamaged, queueBytes, staysOpen, signal } = this.#options
    this.queue.clear()
    while (this.queue.isEmpty) {
      const source = this.#parts[this.#index]
      if (source === undefined) return
      this.queue.clear()
      this.name = source.name
      this.#pass ??= await source.open({
        corrects: skipDamaged,
        readAheadBytes: staysOpen ? undefined : queueBytes,
      })
      const isAtEnd = (await consume(this.#pass, source, this.#consuming)) !== 'stopped'
      signal?.throwIfAborted()
      // A pass over files opens them again when it is continued.
      if (isAtEnd || !staysOpen) this.close()
      if (!isAtEnd) continue
      this.#pass = undefined
      this.#index++
    }
  }

  close(): void {
    this.#pass?.close()
  }
}
