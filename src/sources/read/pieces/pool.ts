import { serialize } from 'node:v8'
import type { Worker } from 'node:worker_threads'
import { startOptionalWorker, stopWorkers } from '../../../base/platform/optional-workers.ts'
import { workerEntry } from '../../../base/platform/worker-entry.ts'
import { type MadePiece, pieceSize } from './cut.ts'
import {
  claim,
  type OrderMessage,
  type Piece,
  type PieceJob,
  type PieceResult,
  type SharedJob,
} from './job.ts'
import { type Makers, PieceMaker } from './maker.ts'
import { allowedWorkers, usefulWorkers } from './worker-count.ts'

/** A piece with more output is given up. Untouched pages cost nothing. */
const MAX_OUTPUT_BYTES = 20 * 1024 * 1024
/** The owner of the orders that the command has claimed, for which it never waits. A worker has its thread id. */
const COMMAND = -(2 ** 31)
const WORKER_LIMITS = { maxYoungGenerationSizeMb: 12 }

/** The limits hold for the process, in which a program may run several exports. */
let workersOfProcess = 0

/** A piece that the threads were asked for. */
export interface Order {
  readonly message: OrderMessage
  /** Undefined if the piece was given up. */
  readonly result: Promise<PieceResult | undefined>
  readonly settle: (result: PieceResult | undefined) => void
}

export interface PoolOptions {
  /** With the command's own. If they are given, they start whatever the size of the job. */
  readonly threads?: number | undefined
  readonly loadMakers: () => Promise<Makers>
}

/** The threads that make pieces. The command is one of them while it has to wait. Close it. */
export class PiecePool {
  readonly #options: PoolOptions
  readonly #workers = new Set<Worker>()
  readonly #unsettled = new Map<number, Order>()
  readonly #spareMemory: SharedArrayBuffer[] = []
  #maker: PieceMaker | undefined
  #isMaking = false
  #allowed: number | undefined
  #startedCount = 0
  #lastId = 0
  #isClosed = false

  constructor(options: PoolOptions) {
    this.#options = options
  }

  /** How many orders keep all threads busy; 0 without a worker. */
  get capacity(): number {
    return this.#workers.size === 0 ? 0 : 2 * (this.#workers.size + 1)
  }

  /** Starts the workers that a job with so many bytes of records lacks. */
  growFor(recordBytes: number): void {
    const { threads } = this.#options
    const useful = threads ?? usefulWorkers(recordBytes)
    while (this.#startedCount < useful && !this.#isClosed) {
      if (workersOfProcess >= (this.#allowed ??= allowedWorkers(threads))) return
      this.#startedCount++
      workersOfProcess++
      try {
        this.#start()
      } catch {
        // The system may refuse a thread. The command reads what no worker takes.
      }
    }
  }

  #start(): void {
    const worker = startOptionalWorker(workerEntry('piece'), 'piece', undefined, WORKER_LIMITS)
    const { threadId } = worker
    this.#workers.add(worker)
    worker.on('message', ([id, result]: [number, PieceResult | undefined]) => {
      this.#unsettled.get(id)?.settle(result)
    })
    worker.on('exit', () => {
      this.#workers.delete(worker)
      for (const order of this.#unsettled.values())
        if (Math.abs(ownerOf(order)) === threadId) order.settle(undefined)
    })
    // The command may have nothing else to wait for.
    worker.ref()
  }

  share(job: PieceJob): SharedJob {
    const serialized = serialize(job)
    const bytes = new Uint8Array(new SharedArrayBuffer(serialized.length))
    bytes.set(serialized)
    return { id: ++this.#lastId, kind: job.output?.kind ?? 'search', bytes }
  }

  /** Release what it returns. */
  order(job: SharedJob, piece: Piece): Order {
    const id = ++this.#lastId
    const hasOutput = job.kind === 'print' || job.kind === 'export'
    const message: OrderMessage = {
      ...{ id, job, piece, pieceBytes: pieceSize.bytes },
      owner: new Int32Array(new SharedArrayBuffer(4)),
      memory: hasOutput
        ? (this.#spareMemory.pop() ?? new SharedArrayBuffer(MAX_OUTPUT_BYTES))
        : undefined,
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
    for (const worker of this.#workers) worker.postMessage(message)
    return order
  }

  /** Takes an order back. Returns false if a thread has begun it. */
  withdraw(order: Order): boolean {
    const isClaimed = claim(order.message, COMMAND)
    if (isClaimed) order.settle(undefined)
    return isClaimed
  }

  /** Waits for an order that a thread has begun, and makes later ones meanwhile. */
  async resultOf(order: Order, later: readonly Order[]): Promise<PieceResult | undefined> {
    for (const other of later) {
      if (ownerOf(order) < 0 || this.#isMaking) break
      await this.make(other)
    }
    return order.result
  }

  /** Does an order on this thread, unless another has begun it. */
  async make(order: Order): Promise<void> {
    if (!claim(order.message, COMMAND)) return
    this.#isMaking = true
    this.#maker ??= new PieceMaker(await this.#options.loadMakers())
    order.settle(this.#isClosed ? undefined : await this.#maker.make(order.message))
    this.#isMaking = false
  }

  /** Its memory is used again as soon as no thread writes to it. */
  release(order: Order): void {
    const { id, memory } = order.message
    if (claim(order.message, COMMAND)) order.settle(undefined)
    if (memory === undefined) return
    if (this.#unsettled.has(id)) void order.result.then(() => this.#spareMemory.push(memory))
    else this.#spareMemory.push(memory)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#maker?.close()
    workersOfProcess -= this.#startedCount
    this.#startedCount = 0
    await stopWorkers([...this.#workers])
  }
}

function ownerOf({ message }: Order): number {
  return Atomics.load(message.owner, 0)
}

export function madePiece(
  { message: { memory } }: Order,
  { outputBytes, records, facts }: PieceResult,
): MadePiece {
  const bytes = memory === undefined ? new Uint8Array() : new Uint8Array(memory, 0, outputBytes)
  return { kind: 'piece', bytes, records, facts }
}
