/**
 * Lets worker threads work ahead of a command's pass, which is the one ordered walk in which the
 * command's own thread makes all decisions.
 *
 * The pass submits lists of numbered tasks, and takes their results in ascending order. A task only
 * reads, and gives the same result in any thread. The pass does whatever no worker has done, so a
 * worker that fails or cannot start costs only time, and no result depends on the threads.
 *
 * - Every worker gets every list, and goes through the lists in the order of their submission.
 * - A thread claims the next task of a list on the list's board, which is a few counters in shared
 *   memory. No task therefore runs in two workers, and no worker has to wait for the pass to hand
 *   one out.
 * - A worker sends each result as a message. The pass can receive it without its event loop,
 *   because the recovery of a log is synchronous.
 * - Workers pause while the results that wait for the pass exceed the limits of their list.
 * - It is not known which task a dead worker had claimed. After a worker has died, the pass
 *   therefore waits for no result, but still takes those that have arrived.
 * - Closing terminates the workers, even in the middle of a task.
 */
import type * as Threads from 'node:worker_threads'
import { OptionalWorkers } from './optional-workers.ts'
import { nodeRequire } from './packaged-files.ts'
import type { ThreadJob } from './thread-budget.ts'
import { nextTurn } from './timers.ts'

/**
 * The result of a task, which can be sent to another thread, with its approximate size in memory.
 */
export interface TaskResult<R> {
  /**
   * The result, or undefined if the pass has to do the work itself, as after an error that it must
   * report.
   */
  readonly result: R | undefined
  readonly bytes: number
}

/**
 * Does the task with the number `index`.
 *
 * @param onProgress receives the number of log bytes that a long task has processed so far
 */
export type Task<R> = (index: number, onProgress?: (doneBytes: number) => void) => TaskResult<R>

/** A task that only workers run may be asynchronous. */
type WorkerTask<R> = (...args: Parameters<Task<R>>) => TaskResult<R> | Promise<TaskResult<R>>

/** The limits at which workers pause, so that their results do not fill the memory. */
export interface AheadLimits {
  /**
   * No thread begins a task ahead of the pass while the results that the pass has yet to take
   * exceed this many bytes.
   */
  readonly waitingBytes: number
  /**
   * No worker begins a task while this many results have been sent that the pass has not yet
   * received.
   */
  readonly unreceivedCount: number
}

const LIMITS: AheadLimits = { waitingBytes: 16 * 1024 * 1024, unreceivedCount: Infinity }
/**
 * The maximum number of later tasks that a synchronous pass does while a worker has the task that
 * it needs.
 */
const MAX_LATER_TASKS = 8

/** The message that describes a list of tasks to a worker. */
export interface TaskListSpec<J> {
  readonly id: number
  /** Plain data, from which the worker makes the task. */
  readonly job: J
  readonly count: number
  readonly limits: AheadLimits
  /**
   * The counters in shared memory with which the threads coordinate. See `NEXT` and the constants
   * beside it.
   */
  readonly board: Int32Array
}

/** A worker's message about a task: its progress in bytes, or finally its result. */
export type TaskMessage<R> = readonly [listId: number, index: number, news: number | TaskResult<R>]

/**
 * The indexes of the counters on a list's board.
 *
 *   NEXT         the task after the last one that was claimed
 *   NEEDED       the task that the pass is at; it has taken or skipped all earlier ones
 *   WAITING_KIB  the size of the results that the pass has yet to take
 *   UNRECEIVED   how many of those results are still on their way
 *   RUNNING      how many workers are in a task, or about to claim one
 *   CHANGES      rises whenever a paused worker may be able to go on
 */
const [NEXT, NEEDED, WAITING_KIB, UNRECEIVED, RUNNING, CHANGES, BOARD_WORDS] = [0, 1, 2, 3, 4, 5, 6]

/** Most commands start no thread, and need not load the module. */
const threads = (): typeof Threads => nodeRequire('node:worker_threads') as typeof Threads

/** The workers of one pass. The owner awaits {@link close}. */
export class WorkAhead {
  readonly #workers: OptionalWorkers
  /**
   * A message channel to each worker. The `Worker`'s own channel would not do, because its messages
   * arrive only as events.
   */
  readonly #ports: Threads.MessagePort[] = []
  /** The lists with tasks that the pass has yet to take, by their ids. */
  readonly #lists = new Map<number, TaskList<unknown>>()
  #lastId = 0
  #hasLostWorker = false

  constructor(kind: ThreadJob) {
    this.#workers = new OptionalWorkers(kind)
  }

  get workerCount(): number {
    return this.#workers.running.length
  }

  /**
   * Starts more workers, which get the lists that are submitted afterwards.
   *
   * @param count must be within the number that `allowedThreads` returns
   */
  start(count: number): void {
    for (const worker of this.#workers.start(count)) {
      const { port1, port2 } = new (threads().MessageChannel)()
      this.#ports.push(port1)
      port1.on('message', (answer: TaskMessage<unknown>) => this.#deliver(answer))
      worker.on('exit', (code) => {
        this.#hasLostWorker ||= code !== 0
        for (const list of this.#lists.values()) list.wake()
      })
      worker.postMessage(port2, [port2])
    }
  }

  /**
   * Offers the tasks 0 to `count` - 1 to the workers, which construct them from the plain data
   * `job`.
   */
  submit<R>(job: unknown, count: number, limits: Partial<AheadLimits> = {}): TaskList<R> {
    const id = ++this.#lastId
    const board = new Int32Array(new SharedArrayBuffer(BOARD_WORDS * Int32Array.BYTES_PER_ELEMENT))
    const spec = { id, job, count, limits: { ...LIMITS, ...limits }, board }
    const list = new TaskList<R>(spec, {
      mayAnswer: () => !this.#hasLostWorker && this.workerCount > 0,
      receive: () => this.#receive(),
      onEnd: () => this.#lists.delete(id),
    })
    if (count === 0) return list
    this.#lists.set(id, list)
    for (const port of this.#ports) port.postMessage(spec)
    return list
  }

  /** Tells the workers that no list follows, so that each frees its memory when it runs out of tasks. */
  end(): void {
    for (const port of this.#ports) port.postMessage(null)
  }

  close(): Promise<void> {
    for (const list of this.#lists.values()) list.close()
    for (const port of this.#ports.splice(0)) port.close()
    return this.#workers.stop()
  }

  /** Receives at most one message of each worker, and returns whether there was any. */
  #receive(): boolean {
    const received = this.#ports.flatMap((port) => threads().receiveMessageOnPort(port) ?? [])
    for (const { message } of received) this.#deliver(message as TaskMessage<unknown>)
    return received.length > 0
  }

  #deliver(answer: TaskMessage<unknown>): void {
    this.#lists.get(answer[0])?.accept(answer)
  }
}

/** The functions that a {@link TaskList} needs from its {@link WorkAhead}. */
interface ListOwner {
  /** Whether a result that has not arrived is worth waiting for. */
  mayAnswer(): boolean
  receive(): boolean
  onEnd(): void
}

/**
 * The tasks of one job. Asking for a result skips all earlier tasks, as a pass must if a broker has
 * changed their partition. The result of a task that was taken or skipped is undefined.
 */
export class TaskList<R> {
  readonly spec: TaskListSpec<unknown>
  /**
   * The log bytes that workers have processed in the tasks which the pass has yet to take, for a
   * progress display.
   */
  doneBytes = 0
  readonly #owner: ListOwner
  /**
   * The results that have arrived and that the pass has yet to take, by the index of their task.
   */
  readonly #results = new Map<number, TaskResult<R>>()
  /** The share of each task in {@link doneBytes}, by the task's index. */
  readonly #progress = new Map<number, number>()
  /**
   * The promise that the pass waits on, which resolves when a worker sends a message or exits.
   * Undefined unless the pass waits.
   */
  #news: PromiseWithResolvers<void> | undefined

  constructor(spec: TaskListSpec<unknown>, owner: ListOwner) {
    this.spec = spec
    this.#owner = owner
  }

  /** Whether no task has been claimed or skipped. */
  get isUntouched(): boolean {
    return firstFree(this.spec) === 0
  }

  /** Whether a worker may be in a task. If this is false after {@link close}, none will begin one. */
  get isRunning(): boolean {
    return Atomics.load(this.spec.board, RUNNING) > 0
  }

  hasResult(index: number): boolean {
    while (!this.#results.has(index) && this.#owner.receive());
    return this.#results.has(index)
  }

  /**
   * Skips a task before any worker starts it, so that the pass can do it itself. Returns false if a
   * thread has claimed it already.
   */
  withdraw(index: number): boolean {
    const { board } = this.spec
    const next = Atomics.load(board, NEXT)
    if (next > index || Atomics.compareExchange(board, NEXT, next, index + 1) !== next) return false
    this.#advanceTo(index + 1)
    return true
  }

  /**
   * Resolves to the result of a task, or to undefined if the pass has to do the work itself.
   *
   * @param task lets this thread do the task, or later ones while a worker has it
   */
  async take(index: number, task?: Task<R>): Promise<R | undefined> {
    this.#advanceTo(index)
    while (this.#lacksResult(index)) {
      // There are three ways to go on. This thread does a free task if it can. Otherwise it waits
      // for a worker. If no worker may answer, it does the needed task itself, or leaves that to
      // the caller if it has no `task`.
      if (task !== undefined && this.#runFreeTask(task)) {
        // Signals and the deaths of workers arrive as events.
        if (this.#lacksResult(index)) await nextTurn()
      } else if (this.#owner.mayAnswer()) await this.#expectNews()
      else if (task === undefined) break
      else this.#storeNews(index, countAsWaiting(this.spec, task(index)))
    }
    return this.#takeResult(index)
  }

  /**
   * Returns the result of a short task to a synchronous pass, or undefined if the pass has to do
   * the work itself. Such a pass would not notice that a worker has died, so it never waits: it
   * does a few later tasks, and then gives up on the result.
   */
  takeNow(index: number, task: Task<R>): R | undefined {
    this.#advanceTo(index)
    if (this.withdraw(index)) return undefined
    let laterCount = 0
    while (this.#lacksResult(index) && laterCount < MAX_LATER_TASKS && this.#runFreeTask(task))
      laterCount++
    return this.#takeResult(index)
  }

  /**
   * Returns the result of a long task to a pass that is a generator, and must stay free to show
   * progress and to be interrupted. This yields 0 until a worker is done, and the caller awaits
   * {@link ready} each time.
   *
   * @param index undefined for work that was not submitted as a task
   */
  *waitFor(index: number | undefined): Generator<number, R | undefined, void> {
    if (index === undefined) return undefined
    this.#advanceTo(index)
    while (this.#lacksResult(index) && this.#owner.mayAnswer()) {
      void this.#expectNews()
      yield 0
    }
    return this.#takeResult(index)
  }

  /** Resolves when a worker has answered or ended since {@link waitFor} last yielded. */
  ready(): Promise<void> | undefined {
    return this.#news?.promise
  }

  /** Skips all remaining tasks. */
  close(): void {
    this.#advanceTo(this.spec.count)
    this.wake()
  }

  /** Takes a worker's message from the {@link WorkAhead}. */
  accept([, index, news]: TaskMessage<R>): void {
    this.#storeNews(index, news)
    if (typeof news !== 'number') {
      Atomics.sub(this.spec.board, UNRECEIVED, 1)
      this.#wakeWorkers()
    }
    this.wake()
  }

  /** Wakes the pass if it is waiting, so that it checks for its result again. */
  wake(): void {
    this.#news?.resolve()
    this.#news = undefined
  }

  /** The index of the task that the pass is at. */
  get #needed(): number {
    return Atomics.load(this.spec.board, NEEDED)
  }

  /** Whether a task has been neither taken nor skipped, and its result has not arrived. */
  #lacksResult(index: number): boolean {
    return index >= this.#needed && !this.hasResult(index)
  }

  #expectNews(): Promise<void> {
    return (this.#news ??= Promise.withResolvers()).promise
  }

  /** Does the next free task in this thread, and returns whether there was one. */
  #runFreeTask(task: Task<R>): boolean {
    const index = claim(this.spec)
    if (index !== undefined) this.#storeNews(index, countAsWaiting(this.spec, task(index)))
    return index !== undefined
  }

  /**
   * Stores the news of a task: a number is its progress in bytes, and anything else is its result.
   */
  #storeNews(index: number, news: number | TaskResult<R>): void {
    if (typeof news === 'number') {
      this.doneBytes += news - (this.#progress.get(index) ?? 0)
      this.#progress.set(index, news)
    } else this.#results.set(index, news)
    // The pass has moved past this task, but its result was added to WAITING_KIB, and must be
    // subtracted again.
    if (index < this.#needed) this.#forget(index)
  }

  #takeResult(index: number): R | undefined {
    const done = this.#results.get(index)
    this.#advanceTo(index + 1)
    return done?.result
  }

  /** Moves the pass forward to a task, and drops the results of all earlier ones. */
  #advanceTo(index: number): void {
    const needed = this.#needed
    if (index <= needed) return
    for (let each = needed; each < index; each++) this.#forget(each)
    Atomics.store(this.spec.board, NEEDED, index)
    this.#wakeWorkers()
    if (index >= this.spec.count) this.#owner.onEnd()
  }

  #forget(index: number): void {
    Atomics.sub(this.spec.board, WAITING_KIB, kibOf(this.#results.get(index)))
    this.#results.delete(index)
    this.doneBytes -= this.#progress.get(index) ?? 0
    this.#progress.delete(index)
  }

  #wakeWorkers(): void {
    Atomics.add(this.spec.board, CHANGES, 1)
    Atomics.notify(this.spec.board, CHANGES)
  }
}

/**
 * Makes this thread a worker of a {@link WorkAhead}.
 * @param taskOf returns undefined to leave a whole list to the other threads
 */
export function serveTasks<J>(
  parent: Threads.MessagePort | null,
  taskOf: (job: J) => WorkerTask<unknown> | undefined | Promise<WorkerTask<unknown>>,
): void {
  parent?.once('message', (port: Threads.MessagePort) => {
    let done = Promise.resolve()
    port.on('message', (spec: TaskListSpec<J> | null) => {
      done = done.then(async () => {
        // `WorkAhead.end` sends null to say that no list follows.
        if (spec === null) return port.close()
        const task = await taskOf(spec.job)
        if (task !== undefined) await runTasks(spec, task, port)
      })
    })
  })
}

/** Does a worker's share of a list, and resolves when no task is free. */
export async function runTasks<R>(
  spec: TaskListSpec<unknown>,
  task: WorkerTask<R>,
  port: { postMessage(answer: TaskMessage<R>): void },
): Promise<void> {
  const { id, count, limits, board } = spec
  const run = async (index: number): Promise<TaskMessage<R>> => {
    try {
      const done = await task(index, (doneBytes) => port.postMessage([id, index, doneBytes]))
      return [id, index, countAsWaiting(spec, done)]
    } catch {
      // The pass will get the same error when it does the work itself, and report it.
      return [id, index, { result: undefined, bytes: 0 }]
    }
  }
  while (firstFree(spec) < count) {
    // CHANGES is read before the limits are checked, so that the wait below ends at once if room
    // was made in between.
    const changes = Atomics.load(board, CHANGES)
    // The worker counts as running before it claims, so that a pass which closes the list sees it.
    Atomics.add(board, RUNNING, 1)
    const mayClaim = Atomics.load(board, UNRECEIVED) < limits.unreceivedCount
    const index = mayClaim ? claim(spec) : undefined
    const answer = index === undefined ? undefined : await run(index)
    Atomics.sub(board, RUNNING, 1)
    if (answer !== undefined) {
      Atomics.add(board, UNRECEIVED, 1)
      port.postMessage(answer)
    } else if (firstFree(spec) < count) Atomics.wait(board, CHANGES, changes)
  }
}

function firstFree({ board }: TaskListSpec<unknown>): number {
  return Math.max(Atomics.load(board, NEXT), Atomics.load(board, NEEDED))
}

/** Claims the first free task. Returns undefined if there is none, or if it has to wait for room. */
function claim({ board, count, limits }: TaskListSpec<unknown>): number | undefined {
  for (;;) {
    const [next, needed] = [Atomics.load(board, NEXT), Atomics.load(board, NEEDED)]
    const index = Math.max(next, needed)
    const isFull = Atomics.load(board, WAITING_KIB) > limits.waitingBytes / 1024
    // The task that the pass needs may be claimed even without room, because the pass frees none
    // until it has that result.
    if (index >= count || (isFull && index > needed)) return undefined
    if (Atomics.compareExchange(board, NEXT, next, index + 1) === next) return index
  }
}

/** Adds the size of a result to the board's total of waiting results, and returns the result. */
function countAsWaiting<R>({ board }: TaskListSpec<unknown>, done: TaskResult<R>): TaskResult<R> {
  Atomics.add(board, WAITING_KIB, kibOf(done))
  return done
}

function kibOf(done: TaskResult<unknown> | undefined): number {
  return Math.ceil((done?.bytes ?? 0) / 1024)
}
