import type * as V8 from 'node:v8'
import type { Worker } from 'node:worker_threads'
import { OptionalWorkers } from '../../../base/platform/optional-workers.ts'
import { nodeRequire } from '../../../base/platform/packaged-files.ts'
import { allowedThreads } from '../../../base/platform/thread-budget.ts'
import { codecPool } from '../../../records/codec-pool.ts'
import { type MadePiece, pieceSize } from './cut.ts'
import {
  isClaimedBy,
  newOrderState,
  type OrderMessage,
  type OrderState,
  type Piece,
  type PieceJob,
  type PieceResult,
  type SharedJob,
  stateOf,
  withdraw,
} from './job.ts'
import { usefulWorkers } from './job-size.ts'

/** A piece with more output is given up. Untouched pages cost nothing. */
const MAX_OUTPUT_BYTES = 20 * 1024 * 1024
/** The output of each order waits in memory for its turn. */
const ORDERS_PER_THREAD = { piece: 3, parquet: 2 } as const
/** How many later pieces the command keeps for itself, by the state of the one that it needs. */
const KEPT_PIECES = { begun: 2, withdrawn: 1, sent: 0, waiting: 0 } as const

/** The memory of closed pools. V8 does not count shared memory, and so may collect it only after many more exports. */
const leftMemory: WeakRef<SharedArrayBuffer>[] = []

/** A piece that the threads were asked for. */
export interface Order {
  readonly message: OrderMessage
  /** Undefined if the piece was given up. */
  readonly result: Promise<PieceResult | undefined>
  readonly settle: (result: PieceResult | undefined) => void
}

export interface PiecePoolOptions {
  /** With the command's own. If they are given, they start whatever the size of the job. */
  readonly threads?: number | undefined
  /** The pieces become row groups, of which each takes much memory until it is written. */
  readonly isParquet?: boolean | undefined
}

/** The workers that make pieces. Close it. */
export class PiecePool {
  readonly #threads: number | undefined
  readonly #job: 'parquet' | 'piece'
  readonly #workers: OptionalWorkers
  readonly #unsettled = new Map<number, Order>()
  readonly #allMemory: SharedArrayBuffer[] = []
  readonly #spareMemory: SharedArrayBuffer[] = []
  /** How many workers the job could use when it was last asked, whether or not they started. */
  #wantedCount = 0
  #lastId = 0
  #isClosed = false

  constructor({ threads, isParquet = false }: PiecePoolOptions) {
    this.#threads = threads
    this.#job = isParquet ? 'parquet' : 'piece'
    this.#workers = new OptionalWorkers(this.#job)
  }

  /** How many orders keep all threads busy; 0 without a worker. */
  get capacity(): number {
    const { length } = this.#workers.running
    return length === 0 ? 0 : ORDERS_PER_THREAD[this.#job] * (length + 1)
  }

  /** Starts the workers that a job with so many bytes of records lacks. */
  growFor(recordBytes: number): void {
    const threads = this.#threads
    const wanted = threads ?? usefulWorkers(recordBytes)
    if (wanted <= this.#wantedCount || this.#isClosed) return
    const room = (): number => allowedThreads(this.#job, threads) - 1
    // The threads of the codecs start sooner, and may have taken the whole budget.
    if (this.#wantedCount === 0 && room() === 0) endCodecThreads()
    const count = Math.min(wanted - this.#wantedCount, room())
    this.#wantedCount = wanted
    for (const worker of this.#workers.start(count)) this.#listenTo(worker)
  }

  #listenTo(worker: Worker): void {
    const { threadId } = worker
    worker.on('message', ([id, result]: [number, PieceResult | undefined]) => {
      this.#unsettled.get(id)?.settle(result)
    })
    worker.on('exit', () => {
      for (const order of this.#unsettled.values())
        if (isClaimedBy(order.message, threadId)) order.settle(undefined)
    })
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
    const id = ++this.#lastId
    const hasOutput = job.kind === 'print' || job.kind === 'export'
    const message: OrderMessage = {
      id,
      job,
      piece,
      pieceBytes: pieceSize.bytes,
      state: newOrderState(),
      memory: hasOutput ? (this.#spareMemory.pop() ?? this.#addMemory()) : undefined,
    }
    let resolve: Order['settle']
    const order: Order = {
      message,
      result: new Promise((it) => (resolve = it)),
      settle: (result) => {
        this.#unsettled.delete(id)
        resolve(result)
      },
    }
    this.#unsettled.set(id, order)
    for (const worker of this.#workers.running) worker.postMessage(message)
    return order
  }

  /**
   * The result of an order, or undefined if no worker has begun it, so that the command has to read the piece.
   *
   * A command that is not behind the workers also keeps a later piece for itself. The pieces before that one are begun already, so
   * they are done by the time that it has read its own. If it still has to wait, it keeps a second one.
   */
  resultOf(order: Order, later: readonly Order[]): Order['result'] | undefined {
    this.#withdraw(order)
    const state = stateOf(order.message)
    const laterThatAre = (wanted: OrderState): Order[] =>
      later.filter(({ message }) => stateOf(message) === wanted)
    if (laterThatAre('withdrawn').length < KEPT_PIECES[state]) {
      const [first, second] = laterThatAre('waiting')
      if (first && second) this.#withdraw(first)
    }
    return state === 'withdrawn' ? undefined : order.result
  }

  /** Its memory is used again as soon as no thread writes to it. */
  release(order: Order): void {
    this.#withdraw(order)
    if (stateOf(order.message) === 'withdrawn') return
    if (this.#unsettled.has(order.message.id)) void order.result.then(() => this.#spare(order))
    else this.#spare(order)
  }

  #withdraw(order: Order): void {
    if (!withdraw(order.message)) return
    order.settle(undefined)
    this.#spare(order)
  }

  #addMemory(): SharedArrayBuffer {
    const memory = leftMemory.pop()?.deref() ?? new SharedArrayBuffer(MAX_OUTPUT_BYTES)
    this.#allMemory.push(memory)
    return memory
  }

  #spare({ message: { memory } }: Order): void {
    if (memory !== undefined) this.#spareMemory.push(memory)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#workers.stop()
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
