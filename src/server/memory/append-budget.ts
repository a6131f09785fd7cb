import { BrokerRefusedError } from '../../base/errors.ts'
import type { Log, BatchWorkers } from '../../storage/index.ts'

type Thread = Pick<BatchWorkers, 'prepare'>

/** About how much memory a waiting append takes besides its batch. */
const APPEND_BYTES = 4096
/** What one log may hold while the budget is more than half full. */
const SHARE_BYTES = 16 * APPEND_BYTES
/** All rejections share this error, because creating a stack trace for each would be slow. */
const REFUSAL = new BrokerRefusedError('too many batches wait for the disk', {
  kafkaError: 'REQUEST_TIMED_OUT',
})

/**
 * Limits the memory of producers' appends that wait for the disk, apart from their frames, which
 * `RequestMemoryPool` counts. As it fills, the logs with the most waiting appends reject first,
 * with an error that producers retry. A log with none still takes any batch that has not grown.
 */
export class AppendBudget {
  readonly #limitBytes: number
  readonly #byLog = new Map<Log, number>()
  #bytes = 0

  constructor(limitBytes = 128 * 1024 * 1024) {
    this.#limitBytes = limitBytes
  }

  /**
   * Returns the error for one more append to `log`, or undefined if there is room.
   * @param grownBytes by how much recompression has enlarged the batch
   */
  refusalOf(log: Log, grownBytes = 0): Error | undefined {
    if (this.#bytes < this.#limitBytes / 2) return undefined
    const ownBytes = this.#byLog.get(log) ?? 0
    const hasRoom =
      this.#bytes < this.#limitBytes ? ownBytes < SHARE_BYTES : ownBytes + grownBytes === 0
    return hasRoom ? undefined : REFUSAL
  }

  /** Counts an append until it has ended. */
  hold<Result>(log: Log, append: Result | Promise<Result>): Result | Promise<Result> {
    if (append instanceof Promise) {
      const release = this.#take(log, APPEND_BYTES)
      append.then(release, release)
    }
    return append
  }

  /**
   * Like {@link hold}, but from the moment a worker has prepared the batch, which may have grown a
   * thousandfold. It rejects if there is no room for that.
   */
  holdPrepared<Result>(
    log: Log,
    thread: Thread,
    append: (thread: Thread) => Promise<Result>,
  ): Promise<Result> {
    let release: (() => void) | undefined
    const prepare: Thread['prepare'] = async (bytes, params) => {
      const prepared = await thread.prepare(bytes, params)
      const grownBytes = Math.max(0, (prepared?.bytes.length ?? 0) - bytes.length)
      const refusal = this.refusalOf(log, grownBytes)
      if (refusal !== undefined) throw refusal
      release = this.#take(log, APPEND_BYTES + grownBytes)
      return prepared
    }
    return append({ prepare }).finally(() => release?.())
  }

  #take(log: Log, bytes: number): () => void {
    this.#add(log, bytes)
    return () => this.#add(log, -bytes)
  }

  #add(log: Log, bytes: number): void {
    this.#bytes += bytes
    const ownBytes = (this.#byLog.get(log) ?? 0) + bytes
    if (ownBytes === 0) this.#byLog.delete(log)
    else this.#byLog.set(log, ownBytes)
  }
}
