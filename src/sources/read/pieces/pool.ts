import type * as V8 from 'node:v8'
import { nodeRequire } from '../../../base/platform/packaged-files.ts'
import { allowedThreads } from '../../../base/platform/thread-budget.ts'
import { type TaskList, WorkAhead } from '../../../base/platform/work-ahead.ts'
import { codecPool } from '../../../records/codec-pool.ts'
import { type MadePiece, pieceSize } from './cut.ts'
import type { OrderMessage, Piece, PieceJob, PieceResult, SharedJob } from './job.ts'
import { usefulWorkers } from './job-size.ts'

/** A piece with more output is given up. Untouched pages cost nothing. */
const MAX_OUTPUT_BYTES = 20 * 1024 * 1024
/** The output of each order waits in memory for its turn. */
const ORDERS_PER_THREAD = { piece: 3, parquet: 2 } as const

/** The memory of closed pools. V8 does not count shared memory, and so may collect it only after many more exports. */
const leftMemory: WeakRef<SharedArrayBuffer>[] = []

/** A piece that the threads were asked for. */
export interface Order {
  readonly message: OrderMessage
  /** Each piece is a list of one task, because the command may give up its orders in any order. */
  readonly task: TaskList<PieceResult>
  /** The command needs neither the result nor the memory any more. */
  isReleased: boolean
}

export interface PiecePoolOptions {
  /** With the command's own. If they are given, they start whatever the size of the job. */
  readonly threads?: number | undefined
  /** The pieces become row groups, of which each takes much memory until it is written. */
  readonly isParquet?: boolean | undefined
}

/** Decides how many workers make pieces and which pieces the command keeps, and lends out the memory for their output. Close it. */
export class PiecePool {
  readonly #threads: number | undefined
  readonly #job: 'parquet' | 'piece'
  readonly #workers: WorkAhead
  readonly #allMemory: SharedArrayBuffer[] = []
  /** The memory of released orders, which is free as soon as no worker is in their task. */
  readonly #released: { readonly memory: SharedArrayBuffer; readonly task: Order['task'] }[] = []
  /** How many workers the job could use when it was last asked, whether or not they started. */
  #wantedCount = 0
  #lastId = 0
  #isClosed = false

  constructor({ threads, isParquet = false }: PiecePoolOptions) {
    this.#threads = threads
    this.#job = isParquet ? 'parquet' : 'piece'
    this.#workers = new WorkAhead(this.#job)
  }

  /** How many orders keep all threads busy; 0 without a worker. */
  get capacity(): number {
    const { workerCount } = this.#workers
    return workerCount === 0 ? 0 : ORDERS_PER_THREAD[this.#job] * (workerCount + 1)
  }

  /** Starts the workers that a job with so many bytes of records lacks. */
  growFor(recordBytes: number): void {
    const threads = this.#threads
    const wanted = threads ?? usefulWorkers(recordBytes)
    if (wanted <= this.#wantedCount || this.#isClosed) return
    const room = (): number => allowedThreads(this.#job, threads) - 1
    // The threads of the codecs start sooner, and may have taken the whole budget.
    if (this.#wantedCount === 0 && room() === 0) endCodecThreads()
    this.#workers.start(Math.min(wanted - this.#wantedCount, room()))
    this.#wantedCount = wanted
  }

  share(job: PieceJob): SharedJob {
    // A job without workers need not load the module.
    const serialized = (nodeRequire('node:v8') as typeof V8).serialize(job)
    const bytes = new Uint8Array(new SharedArrayBuffer(serialized.length))
    bytes.set(serialized)
    return { id: ++this.#lastId, kind: job.output?.kind ?? 'search', bytes }
  }

  /** Release what it returns. */
  order(job: SharedJob, piece: Piece): Order {
    const hasOutput = job.kind === 'print' || job.kind === 'export'
    const memory = hasOutput ? this.#freeMemory() : undefined
    const message = { job, piece, pieceBytes: pieceSize.bytes, memory }
    return { message, task: this.#workers.submit(message, 1), isReleased: false }
  }

  /**
   * The result of an order, or undefined if no worker has begun it, so that the command has to read the piece.
   *
   * A command that is not behind the workers also keeps a later piece for itself. The pieces before that one are begun already, so
   * they are done by the time that it has read its own. If it still has to wait, it keeps a second one.
   */
  resultOf(order: Order, later: readonly Order[]): Promise<PieceResult | undefined> | undefined {
    this.#withdraw(order)
    const keptCount = order.isReleased ? 1 : order.task.hasResult(0) ? 0 : 2
    if (later.filter(({ isReleased }) => isReleased).length < keptCount) {
      const [first, second] = later.filter(({ task }) => task.isUntouched)
      if (first && second) this.#withdraw(first)
    }
    return order.isReleased ? undefined : order.task.take(0)
  }

  release(order: Order): void {
    if (order.isReleased) return
    order.isReleased = true
    const { task, message } = order
    task.close()
    if (message.memory !== undefined) this.#released.push({ memory: message.memory, task })
  }

  #withdraw(order: Order): void {
    if (order.task.withdraw(0)) this.release(order)
  }

  #freeMemory(): SharedArrayBuffer {
    const index = this.#released.findLastIndex(({ task }) => !task.isRunning)
    const [free] = index < 0 ? [] : this.#released.splice(index, 1)
    if (free !== undefined) return free.memory
    const memory = leftMemory.pop()?.deref() ?? new SharedArrayBuffer(MAX_OUTPUT_BYTES)
    this.#allMemory.push(memory)
    return memory
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#workers.close()
    for (const memory of this.#allMemory.splice(0)) leftMemory.push(new WeakRef(memory))
  }
}

/** The workers run the codecs too, so further threads would only take memory. */
export function endCodecThreads(): void {
  codecPool.finish()
  codecPool.close()
}

export function madePiece(
  { message: { memory } }: Order,
  { outputBytes, records, facts }: PieceResult,
): MadePiece {
  const bytes = memory === undefined ? new Uint8Array() : new Uint8Array(memory, 0, outputBytes)
  return { kind: 'piece', bytes, records, facts }
}
