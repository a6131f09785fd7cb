import { BrokerRefusedError } from '../../errors.ts'
import type { Log, BatchWorkers } from '../../storage/index.ts'

type Thread = Pick<BatchWorkers, 'prepare'>

/** About what an append keeps while it waits, beside its batch. */
const APPEND_BYTES = 4096
/** A log's share while the budget is more than half full. */
const SHARE_BYTES = 16 * APPEND_BYTES
/** One for all: a crowd may get a million. */
const REFUSAL = new BrokerRefusedError('too many batches wait for the disk', {
  kafkaError: 'REQUEST_TIMED_OUT',
})

/**
 * The memory of clients' appends that wait for the disk, beside the frames that `RequestBudget` counts. The logs for which most wait
 * refuse first, and one for which none waits takes any batch that does not grow.
 */
export class AppendBudget {
  readonly #limitBytes: number
  readonly #byLog = new Map<Log, number>()
  #bytes = 0

  constructor(limitBytes = 128 * 1024 * 1024) {
    this.#limitBytes = limitBytes
  }

  /** Undefined if there is room for one more append. @param grownBytes how much larger its batch is than it was sent */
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

  /** {@link hold} from the moment that the thread has prepared the batch, which may be a thousand times larger then. Rejects if there is no room. */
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
