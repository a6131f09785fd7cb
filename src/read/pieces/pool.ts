/**
 * Manages the worker threads that read pieces, which are byte ranges of a partition
 * (read/pieces/pieces.ts). An order is the request to process one piece.
 */
import type * as V8 from 'node:v8'
import { nodeRequire } from '../../base/platform/packaged-files.ts'
import { allowedThreads } from '../../base/platform/thread-budget.ts'
import { type TaskList, WorkAhead } from '../../base/platform/work-ahead.ts'
import { codecPool } from '../../records/codec-pool.ts'
import { type FinishedPiece, pieceSize } from './piece-cut.ts'
import type { OrderMessage, PartitionPiece, PieceJob, PieceResult, SharedJob } from './job.ts'
import { usefulWorkers } from './job-size.ts'

/**
 * The size of the buffer for one piece's output. A piece with more output is left to the command.
 * Untouched pages cost no memory.
 */
const MAX_OUTPUT_BYTES = 20 * 1024 * 1024
/**
 * The number of open orders for each thread. It is small because the output of each order waits in
 * memory for its turn.
 */
const ORDERS_PER_THREAD = { piece: 3, parquet: 2 } as const

/**
 * The output buffers of closed pools, for reuse. V8 does not count shared memory, and so may
 * collect it only after many more exports.
 */
const spareMemory: WeakRef<SharedArrayBuffer>[] = []

/** A piece that the workers were asked to process. */
export interface PieceOrder {
  readonly message: OrderMessage
  /**
   * The order's task. Each order is a task list of its own, because the command may cancel its
   * orders in any sequence.
   */
  readonly task: TaskList<PieceResult>
  /** Whether the command needs neither the result nor the output buffer any more. */
  isReleased: boolean
}

export interface PiecePoolOptions {
  /**
   * The number of threads, including the command's own. If it is given, they start whatever the
   * size of the job.
   */
  readonly threads?: number | undefined
  /**
   * Whether the pieces become Parquet row groups, each of which takes much memory until it is
   * written.
   */
  readonly isParquet?: boolean | undefined
}

/**
 * Decides how many workers run and which pieces the command reads itself, and lends out the buffers
 * for the workers' output. Close it.
 */
export class PiecePool {
  readonly #threads: number | undefined
  readonly #job: 'parquet' | 'piece'
  readonly #workers: WorkAhead
  readonly #allMemory: SharedArrayBuffer[] = []
  /** The buffers of released orders. Each is free as soon as no worker is running its task. */
  readonly #released: { readonly memory: SharedArrayBuffer; readonly task: PieceOrder['task'] }[] =
    []
  /**
   * The number of workers that the job could use at the last call of `growFor`, whether or not they
   * were started.
   */
  #wantedCount = 0
  #lastId = 0
  #isClosed = false

  constructor({ threads, isParquet = false }: PiecePoolOptions) {
    this.#threads = threads
    this.#job = isParquet ? 'parquet' : 'piece'
    this.#workers = new WorkAhead(this.#job)
  }

  /** The number of orders that keep all threads busy; 0 without a worker. */
  get capacity(): number {
    const { workerCount } = this.#workers
    return workerCount === 0 ? 0 : ORDERS_PER_THREAD[this.#job] * (workerCount + 1)
  }

  /** Starts more workers if a job with this many decompressed bytes can use them. */
  growFor(recordBytes: number): void {
    const threads = this.#threads
    const wanted = threads ?? usefulWorkers(recordBytes)
    if (wanted <= this.#wantedCount || this.#isClosed) return
    const room = (): number => allowedThreads(this.#job, threads) - 1
    // The threads of the codec pool start sooner, and may have taken the whole thread budget.
    if (this.#wantedCount === 0 && room() === 0) endCodecThreads()
    this.#workers.start(Math.min(wanted - this.#wantedCount, room()))
    this.#wantedCount = wanted
  }

  /** Serializes a job into shared memory, for any number of orders. */
  share(job: PieceJob): SharedJob {
    // `node:v8` is loaded only here, because a job without workers does not need it.
    const serialized = (nodeRequire('node:v8') as typeof V8).serialize(job)
    const bytes = new Uint8Array(new SharedArrayBuffer(serialized.length))
    bytes.set(serialized)
    return { id: ++this.#lastId, kind: job.output?.kind ?? 'search', bytes }
  }

  /** Submits a piece to the workers. The caller must {@link release} the order. */
  order(job: SharedJob, piece: PartitionPiece): PieceOrder {
    const hasOutput = job.kind === 'print' || job.kind === 'export'
    const memory = hasOutput ? this.#freeMemory() : undefined
    const message = { job, piece, pieceBytes: pieceSize.bytes, memory }
    return { message, task: this.#workers.submit(message, 1), isReleased: false }
  }

  /**
   * Returns the result of an order, or undefined if no worker has begun it, in which case the
   * command has to read the piece.
   *
   * If the command is not behind the workers, it also withdraws a later order, to read that piece
   * itself. The pieces before that one are already begun, so they are done by the time that it has
   * read its own. If it still has to wait, it withdraws a second order.
   * @param later the orders of the following pieces
   */
  resultOf(
    order: PieceOrder,
    later: readonly PieceOrder[],
  ): Promise<PieceResult | undefined> | undefined {
    this.#withdraw(order)
    // The number of later pieces that the command should read itself: one if it reads this piece
    // too, none if the result is ready, and two if it has to wait. A later order that is released
    // was withdrawn for that.
    const ownPieceCount = order.isReleased ? 1 : order.task.hasResult(0) ? 0 : 2
    if (later.filter(({ isReleased }) => isReleased).length < ownPieceCount) {
      const [first, second] = later.filter(({ task }) => task.isUntouched)
      // The last order that no worker has begun is left to the workers.
      if (first && second) this.#withdraw(first)
    }
    return order.isReleased ? undefined : order.task.take(0)
  }

  release(order: PieceOrder): void {
    if (order.isReleased) return
    order.isReleased = true
    const { task, message } = order
    task.close()
    if (message.memory !== undefined) this.#released.push({ memory: message.memory, task })
  }

  /** Takes an order back, unless a worker has begun it. */
  #withdraw(order: PieceOrder): void {
    if (order.task.withdraw(0)) this.release(order)
  }

  #freeMemory(): SharedArrayBuffer {
    const index = this.#released.findLastIndex(({ task }) => !task.isRunning)
    const [free] = index < 0 ? [] : this.#released.splice(index, 1)
    if (free !== undefined) return free.memory
    const memory = spareMemory.pop()?.deref() ?? new SharedArrayBuffer(MAX_OUTPUT_BYTES)
    this.#allMemory.push(memory)
    return memory
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#workers.close()
    for (const memory of this.#allMemory.splice(0)) spareMemory.push(new WeakRef(memory))
  }
}

/**
 * Stops the threads of the codec pool. The workers decompress their own pieces, so those threads
 * would only take memory.
 */
export function endCodecThreads(): void {
  codecPool.finish()
  codecPool.close()
}

/** Returns the event for a worker's result. Its bytes are a view of the order's buffer. */
export function finishedPieceOf(
  { message: { memory } }: PieceOrder,
  { outputBytes, records, facts }: PieceResult,
): FinishedPiece {
  const bytes = memory === undefined ? new Uint8Array() : new Uint8Array(memory, 0, outputBytes)
  return { kind: 'piece', bytes, records, facts }
}
