/**
 * Maps the numbers below a count to results in all threads that the budget allows, and hands the
 * results out in order. A task only reads, and gives the same result in any thread. So the caller
 * does whatever no worker has done, and a worker that fails costs only time.
 */
import type { MessagePort } from 'node:worker_threads'
import { OptionalWorkers } from './optional-workers.ts'
import { allowedThreads, type ThreadJob } from './thread-budget.ts'
import { nextTurn } from './timers.ts'

/** A result that can be sent to another thread, and about how much memory it takes. */
export interface Done<R> {
  readonly result: R
  readonly bytes: number
}

export type Task<R> = (index: number) => Done<R>

/** What a worker gets. */
export interface AheadOrder<J> {
  /** Plain data, from which the worker makes the task. */
  readonly job: J
  readonly count: number
  readonly board: Int32Array
}

/** The places of the board: the first task that nobody has begun, the one that the caller needs, and the KiB of waiting results. */
const [NEXT, NEEDED, WAITING_KIB] = [0, 1, 2]

/** No thread begins a task ahead of the caller while more than this waits for it. */
const MAX_WAITING_KIB = 16 * 1024

/** A worker takes about this long to load and compile its code, so it is started only for twice as much work. */
const WORKER_START_MS = 150

export interface WorkAheadOptions<R> {
  readonly count: number
  readonly task: Task<R>
  /** Undefined if only the caller's thread can do the task. */
  readonly workers?: { readonly kind: ThreadJob; readonly job: unknown } | undefined
  /** The workers then start at once. By default there are as many as the budget allows and the work is worth. */
  readonly threads?: number | undefined
}

/** The owner awaits {@link close}. */
export class WorkAhead<R> {
  readonly #options: WorkAheadOptions<R>
  readonly #board = new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT))
  readonly #done = new Map<number, Done<R>>()
  #workers: OptionalWorkers | undefined
  /** How long the caller's thread has spent on tasks. */
  #workedMs = 0
  /** A task that was begun may then never end. */
  #hasLostWorker = false
  #wake: (() => void) | undefined

  constructor(options: WorkAheadOptions<R>) {
    this.#options = options
  }

  /** For each index in turn. While a worker has it, the caller's thread does later tasks. */
  async take(index: number): Promise<R> {
    const board = this.#board
    Atomics.store(board, NEEDED, index)
    Atomics.notify(board, NEEDED)
    this.#startWorkers(index)
    for (;;) {
      if (this.#workers !== undefined && !this.#done.has(index)) await nextTurn()
      const done = this.#done.get(index)
      if (done !== undefined) {
        this.#done.delete(index)
        Atomics.sub(board, WAITING_KIB, kibOf(done))
        return done.result
      }
      const own = claim(board, this.#options.count) ?? (this.#hasLostWorker ? index : undefined)
      if (own === undefined) await new Promise<void>((resolve) => (this.#wake = resolve))
      else this.#do(own)
    }
  }

  #do(index: number): void {
    const start = performance.now()
    this.#done.set(index, counted(this.#board, this.#options.task(index)))
    this.#workedMs += performance.now() - start
  }

  #startWorkers(doneCount: number): void {
    const { count, workers, threads } = this.#options
    if (workers === undefined || this.#workers !== undefined) return
    const leftMs =
      this.#workedMs < WORKER_START_MS / 3 ? 0 : (this.#workedMs / doneCount) * (count - doneCount)
    const worthCount = threads === undefined ? Math.floor(leftMs / (2 * WORKER_START_MS)) : count
    if (worthCount === 0) return
    this.#workers = new OptionalWorkers(workers.kind)
    const wanted = Math.min(
      worthCount,
      count - doneCount - 1,
      allowedThreads(workers.kind, threads) - 1,
    )
    for (const worker of this.#workers.start(wanted)) {
      worker.on('message', ([index, done]: [number, Done<R>]) => {
        this.#done.set(index, done)
        this.#wake?.()
      })
      worker.on('exit', (code) => {
        this.#hasLostWorker ||= code !== 0
        this.#wake?.()
      })
      worker.postMessage({
        job: workers.job,
        count,
        board: this.#board,
      } satisfies AheadOrder<unknown>)
    }
  }

  async close(): Promise<void> {
    await this.#workers?.stop()
  }
}

/** What a worker does with its order. */
export function workAhead<R>(
  { count, board }: AheadOrder<unknown>,
  task: Task<R>,
  port: Pick<MessagePort, 'postMessage'>,
): void {
  while (Atomics.load(board, NEXT) < count) {
    const needed = Atomics.load(board, NEEDED)
    const index = claim(board, count)
    if (index !== undefined) port.postMessage([index, counted(board, task(index))])
    else if (Atomics.load(board, NEXT) < count) Atomics.wait(board, NEEDED, needed)
  }
}

/** Takes the next task that nobody has begun; undefined if there is none, or it must wait. */
function claim(board: Int32Array, count: number): number | undefined {
  for (;;) {
    const next = Atomics.load(board, NEXT)
    const isFull = Atomics.load(board, WAITING_KIB) > MAX_WAITING_KIB
    if (next >= count || (isFull && next > Atomics.load(board, NEEDED))) return undefined
    if (Atomics.compareExchange(board, NEXT, next, next + 1) === next) return next
  }
}

function counted<R>(board: Int32Array, done: Done<R>): Done<R> {
  Atomics.add(board, WAITING_KIB, kibOf(done))
  return done
}

function kibOf({ bytes }: Done<unknown>): number {
  return Math.ceil(bytes / 1024)
}
