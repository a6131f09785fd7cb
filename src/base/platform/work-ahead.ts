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

export interface WorkAheadOptions<R> {
  readonly count: number
  readonly task: Task<R>
  /** Undefined if only the caller's thread can do the task. */
  readonly workers?:
    | {
        readonly kind: ThreadJob
        readonly job: unknown
        /** How many the work is worth. The budget may allow fewer. */
        readonly most: number
      }
    | undefined
  /** The number that the user wants, whatever the work is worth. */
  readonly threads?: number | undefined
}

/** The owner awaits {@link close}. */
export class WorkAhead<R> {
  readonly #count: number
  readonly #task: Task<R>
  readonly #board = new Int32Array(new SharedArrayBuffer(3 * Int32Array.BYTES_PER_ELEMENT))
  readonly #done = new Map<number, Done<R>>()
  readonly #workers: OptionalWorkers | undefined
  /** A task that was begun may then never end. */
  #hasLostWorker = false
  #wake: (() => void) | undefined

  constructor({ count, task, workers, threads }: WorkAheadOptions<R>) {
    this.#count = count
    this.#task = task
    if (workers === undefined) return
    const { kind, job, most } = workers
    const wanted = Math.min(count - 1, threads ?? most)
    if (wanted < 1) return
    this.#workers = new OptionalWorkers(kind)
    for (const worker of this.#workers.start(Math.min(wanted, allowedThreads(kind, threads) - 1))) {
      worker.on('message', ([index, done]: [number, Done<R>]) => {
        this.#done.set(index, done)
        this.#wake?.()
      })
      worker.on('exit', (code) => {
        this.#hasLostWorker ||= code !== 0
        this.#wake?.()
      })
      worker.postMessage({ job, count, board: this.#board } satisfies AheadOrder<unknown>)
    }
  }

  /** For each index in turn. While a worker has it, the caller's thread does later tasks. */
  async take(index: number): Promise<R> {
    const board = this.#board
    Atomics.store(board, NEEDED, index)
    Atomics.notify(board, NEEDED)
    for (;;) {
      // The results of workers arrive as events.
      if (this.#workers !== undefined && !this.#done.has(index)) await nextTurn()
      const done = this.#done.get(index)
      if (done !== undefined) {
        this.#done.delete(index)
        Atomics.sub(board, WAITING_KIB, kibOf(done))
        return done.result
      }
      const own = claim(board, this.#count) ?? (this.#hasLostWorker ? index : undefined)
      if (own === undefined) await new Promise<void>((resolve) => (this.#wake = resolve))
      else this.#done.set(own, counted(board, this.#task(own)))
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
