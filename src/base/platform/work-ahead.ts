/**
 * Lets workers map the numbers below a count to results, and hands the results out in order. A task
 * only reads, and gives the same result in any thread. So the caller does whatever no worker has
 * done, and a worker that fails costs only time.
 */
import type { MessagePort } from 'node:worker_threads'
import { OptionalWorkers } from './optional-workers.ts'
import type { ThreadJob } from './thread-budget.ts'
import { nextTurn } from './timers.ts'

/** A result that can be sent to another thread, and about how much memory it takes. */
export interface Done<R> {
  /** Undefined if the caller has to do the work in its turn, as after an error that it must report. */
  readonly result: R | undefined
  readonly bytes: number
}

/** @param onProgress takes the bytes of logs that a long task has passed */
export type Task<R> = (index: number, onProgress?: (doneBytes: number) => void) => Done<R>

/** When workers pause, so that their results do not fill the memory. */
export interface AheadLimits {
  /** No thread begins a task ahead of the caller while the results that wait for it take more. */
  readonly waitingBytes: number
  /** No worker begins a task while the caller's thread is too busy to receive so many results. */
  readonly unreceivedCount: number
}

const LIMITS: AheadLimits = { waitingBytes: 16 * 1024 * 1024, unreceivedCount: Infinity }

/** What a worker gets. */
export interface AheadOrder<J> {
  /** Plain data, from which the worker makes the task. */
  readonly job: J
  readonly count: number
  readonly limits: AheadLimits
  readonly board: Int32Array
}

/** What a worker sends about a task: its progress, and at last its result. */
type Answer<R> = readonly [index: number, news: number | Done<R>]

/**
 * The places of the board: the first task that nobody has begun, the one that the caller needs, the
 * KiB of waiting results, and how many of them are still on their way.
 */
const [NEXT, NEEDED, WAITING_KIB, UNRECEIVED] = [0, 1, 2, 3]

export interface WorkAheadOptions extends Pick<AheadOrder<unknown>, 'job' | 'count'> {
  readonly kind: ThreadJob
  /** It must be within what `allowedThreads` gives. */
  readonly workerCount: number
  readonly limits?: AheadLimits
}

/** The caller asks for rising indexes, with {@link take} or {@link waitFor}, and awaits {@link close}. */
export class WorkAhead<R> {
  /** A task that was begun may then never end. */
  hasLostWorker = false
  /** The bytes of logs that workers have passed in the tasks which the caller has yet to take. */
  doneBytes = 0
  readonly #order: AheadOrder<unknown>
  readonly #workers: OptionalWorkers
  readonly #done = new Map<number, Done<R>>()
  readonly #progress = new Map<number, number>()
  #news: PromiseWithResolvers<void> | undefined

  constructor({ kind, workerCount, job, count, limits = LIMITS }: WorkAheadOptions) {
    const board = new Int32Array(new SharedArrayBuffer(4 * Int32Array.BYTES_PER_ELEMENT))
    this.#order = { job, count, limits, board }
    this.#workers = new OptionalWorkers(kind)
    for (const worker of this.#workers.start(workerCount)) {
      worker.on('message', (answer: Answer<R>) => {
        this.#keep(answer)
        if (typeof answer[1] !== 'number') {
          Atomics.sub(board, UNRECEIVED, 1)
          Atomics.notify(board, UNRECEIVED)
        }
        this.#news?.resolve()
      })
      worker.on('exit', (code) => {
        this.hasLostWorker ||= code !== 0
        this.#news?.resolve()
      })
      worker.postMessage(this.#order)
    }
  }

  /** The result of a short task. While a worker has it, the caller's thread does later tasks. */
  async take(index: number, task: Task<R>): Promise<R | undefined> {
    this.#advanceTo(index)
    while (!this.#done.has(index)) {
      // The results of workers arrive as events.
      if (this.#workers.running.length > 0) await nextTurn()
      if (this.#done.has(index)) break
      const own = claim(this.#order) ?? (this.#mayAnswer() ? undefined : index)
      if (own === undefined) await this.#expectNews()
      else this.#keep([own, counted(this.#order, task(own))])
    }
    return this.#remove(index)
  }

  /**
   * The result of a long task, for a walk that must stay free to show progress and to be
   * interrupted. It yields 0 until a worker is done, and the walk awaits {@link ready} each time.
   * @param index undefined for work that is no task
   */
  *waitFor(index: number | undefined): Generator<number, R | undefined, void> {
    if (index === undefined || index < Atomics.load(this.#order.board, NEEDED)) return undefined
    this.#advanceTo(index)
    while (!this.#done.has(index) && this.#mayAnswer()) {
      void this.#expectNews()
      yield 0
    }
    return this.#remove(index)
  }

  /** Resolves when a worker has answered or ended since {@link waitFor} last yielded. */
  ready(): Promise<void> | undefined {
    return this.#news?.promise
  }

  close(): Promise<void> {
    return this.#workers.stop()
  }

  #mayAnswer(): boolean {
    return !this.hasLostWorker && this.#workers.running.length > 0
  }

  #expectNews(): Promise<void> {
    return (this.#news = Promise.withResolvers()).promise
  }

  #keep([index, news]: Answer<R>): void {
    if (typeof news === 'number') {
      this.doneBytes += news - (this.#progress.get(index) ?? 0)
      this.#progress.set(index, news)
    } else this.#done.set(index, news)
    if (index < Atomics.load(this.#order.board, NEEDED)) this.#forget(index)
  }

  #remove(index: number): R | undefined {
    const done = this.#done.get(index)
    this.#advanceTo(index + 1)
    return done?.result
  }

  /** Gives up the tasks below an index. A caller skips some if a broker has changed their partition. */
  #advanceTo(index: number): void {
    const { board } = this.#order
    for (let each = Atomics.load(board, NEEDED); each < index; each++) {
      Atomics.compareExchange(board, NEXT, each, each + 1)
      this.#forget(each)
    }
    Atomics.store(board, NEEDED, index)
    Atomics.notify(board, NEEDED)
  }

  #forget(index: number): void {
    Atomics.sub(this.#order.board, WAITING_KIB, kibOf(this.#done.get(index)))
    this.#done.delete(index)
    this.doneBytes -= this.#progress.get(index) ?? 0
    this.#progress.delete(index)
  }
}

/** What a worker does with its order. It returns when every task is begun. */
export function workAhead<R>(
  order: AheadOrder<unknown>,
  task: Task<R>,
  port: Pick<MessagePort, 'postMessage'>,
): void {
  const { count, limits, board } = order
  const run = (index: number): Done<R> => {
    try {
      return task(index, (doneBytes) => port.postMessage([index, doneBytes] satisfies Answer<R>))
    } catch {
      // The caller meets the same error in its turn, and reports it.
      return { result: undefined, bytes: 0 }
    }
  }
  while (Atomics.load(board, NEXT) < count) {
    const unreceived = Atomics.load(board, UNRECEIVED)
    if (unreceived >= limits.unreceivedCount) {
      Atomics.wait(board, UNRECEIVED, unreceived)
      continue
    }
    const needed = Atomics.load(board, NEEDED)
    const index = claim(order)
    if (index !== undefined) {
      const done = counted(order, run(index))
      Atomics.add(board, UNRECEIVED, 1)
      port.postMessage([index, done] satisfies Answer<R>)
    } else if (Atomics.load(board, NEXT) < count) Atomics.wait(board, NEEDED, needed)
  }
}

/** Takes the next task that nobody has begun; undefined if there is none, or it must wait. */
function claim({ board, count, limits }: AheadOrder<unknown>): number | undefined {
  for (;;) {
    const next = Atomics.load(board, NEXT)
    const isFull = Atomics.load(board, WAITING_KIB) > limits.waitingBytes / 1024
    if (next >= count || (isFull && next > Atomics.load(board, NEEDED))) return undefined
    if (Atomics.compareExchange(board, NEXT, next, next + 1) === next) return next
  }
}

function counted<R>({ board }: AheadOrder<unknown>, done: Done<R>): Done<R> {
  Atomics.add(board, WAITING_KIB, kibOf(done))
  return done
}

function kibOf(done: Done<unknown> | undefined): number {
  return Math.ceil((done?.bytes ?? 0) / 1024)
}
