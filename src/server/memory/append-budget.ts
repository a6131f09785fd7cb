import { BrokerRefusedError } from '../../base/errors.ts'
import type { Log, BatchWorkers } from '../../storage/index.ts'

/** The worker threads that prepare a batch for its append, which may recompress it. */
type Thread = Pick<BatchWorkers, 'prepare'>

/** The approximate memory of a waiting append, without its batch. */
const APPEND_BYTES = 4096
/** The memory that the appends of one log may take while the budget is more than half full. */
const SHARE_BYTES = 16 * APPEND_BYTES
/** All rejections share this error, because creating a stack trace for each would be slow. */
const REFUSAL = new BrokerRefusedError('too many batches wait for the disk', {
  kafkaError: 'REQUEST_TIMED_OUT',
})

/**
 * Limits the memory of producers' appends that wait for the disk. Their request frames are not
 * included, because `RequestMemoryPool` counts those.
 *
 * Below half of the limit, every append is accepted. Above it, a log that has used up its share
 * rejects appends with an error that producers retry. At the limit, only a log with no waiting
 * append accepts one, and only if recompression has not enlarged the batch.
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

  /** Counts an append against the budget until its promise settles, and returns the append. */
  hold<Result>(log: Log, append: Result | Promise<Result>): Result | Promise<Result> {
    if (append instanceof Promise) {
      const release = this.#take(log, APPEND_BYTES)
      append.then(release, release)
    }
    return append
  }

  /**
   * Like {@link hold}, for a batch that a worker thread prepares first. The count starts once the
   * batch is prepared, because recompression may have enlarged it a thousandfold. The promise
   * rejects if there is no room for the prepared batch.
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
