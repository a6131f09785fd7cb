import type { Worker } from 'node:worker_threads'
import { OptionalWorkers } from '../../base/platform/optional-workers.ts'
import type { StatsState } from './stats.ts'

/** No further log is handed out while the sums that wait for the command hold so many keys. */
const MAX_WAITING_KEYS = 1_000_000
/** Apart from their keys, the sums of a log take the memory of about so many. */
const KEYS_PER_LOG = 200

/** A log for a worker. */
export interface StatsTask {
  readonly path: string
  readonly countsKeys: boolean
}

/** What a worker reports of its log. */
export type StatsAnswer =
  | { readonly kind: 'progress'; readonly doneBytes: number }
  | { readonly kind: 'done'; readonly state: StatsState }
  /** It is damaged or cannot be read; a walk in place finds out why. */
  | { readonly kind: 'failed' }

export interface StatsThreadsOptions {
  readonly threads: number
  readonly countsKeys: boolean
}

/**
 * Workers that sum up single logs ahead of the command. The command takes the sums in the order of
 * the logs, because the frequent keys depend on the order in which they are merged. Close it.
 */
export class StatsThreads {
  /** Of all logs. */
  doneBytes = 0
  readonly #countsKeys: boolean
  readonly #workers: OptionalWorkers
  readonly #idle = new Set<Worker>()
  readonly #paths: readonly string[]
  readonly #indexes: ReadonlyMap<string, number>
  /** By the index of the log; undefined if its worker has failed. */
  readonly #waiting = new Map<number, StatsState | undefined>()
  #waitingKeys = 0
  #nextToGive = 0
  #nextToTake = 0
  #news: Promise<void> | undefined
  #wake: (() => void) | undefined

  /** @param paths of the logs, in the order in which the command needs them */
  constructor(paths: readonly string[], options: StatsThreadsOptions) {
    this.#countsKeys = options.countsKeys
    this.#paths = [...new Set(paths)]
    this.#indexes = new Map(this.#paths.map((path, index) => [path, index]))
    this.#workers = new OptionalWorkers('stats')
    for (const worker of this.#workers.start(Math.min(options.threads, this.#paths.length))) {
      worker.on('exit', () => {
        this.#idle.delete(worker)
        this.#wake?.()
      })
      this.#give(worker)
    }
  }

  /**
   * The sums of a log; undefined if the command has to read it itself. After `pending`, wait for
   * {@link ready} and ask again.
   */
  take(path: string): StatsState | 'pending' | undefined {
    const index = this.#indexes.get(path) ?? -1
    if (index < this.#nextToTake) return undefined
    // The command does not ask for the logs of a partition that a broker has changed.
    this.#dropBelow(index)
    if (!this.#waiting.has(index) && this.#workers.running.length > 0) {
      this.#news = new Promise((resolve) => (this.#wake = resolve))
      return 'pending'
    }
    const state = this.#waiting.get(index)
    this.#dropBelow(index + 1)
    return state
  }

  /** Resolves when there is something new since the last answer `pending`. */
  readonly ready = (): Promise<void> | undefined => this.#news

  close(): Promise<void> {
    return this.#workers.stop()
  }

  #dropBelow(end: number): void {
    for (; this.#nextToTake < end; this.#nextToTake++) {
      this.#waitingKeys -= keysHeldBy(this.#waiting.get(this.#nextToTake))
      this.#waiting.delete(this.#nextToTake)
    }
    this.#nextToGive = Math.max(this.#nextToGive, end)
    for (const worker of [...this.#idle]) this.#give(worker)
  }

  #give(worker: Worker): void {
    this.#idle.add(worker)
    const path = this.#paths[this.#nextToGive]
    if (path === undefined || this.#waitingKeys >= MAX_WAITING_KEYS) return
    this.#idle.delete(worker)
    const index = this.#nextToGive++
    let doneBytes = 0
    const onExit = (): void => this.#keep(index, undefined)
    const onAnswer = (answer: StatsAnswer): void => {
      if (answer.kind === 'progress') {
        this.doneBytes += answer.doneBytes - doneBytes
        doneBytes = answer.doneBytes
      } else {
        worker.off('message', onAnswer).off('exit', onExit)
        this.#keep(index, answer.kind === 'done' ? answer.state : undefined)
        this.#give(worker)
      }
      this.#wake?.()
    }
    worker.on('message', onAnswer).on('exit', onExit)
    worker.postMessage({ path, countsKeys: this.#countsKeys } satisfies StatsTask)
  }

  #keep(index: number, state: StatsState | undefined): void {
    if (index < this.#nextToTake) return
    this.#waiting.set(index, state)
    this.#waitingKeys += keysHeldBy(state)
  }
}

function keysHeldBy(state: StatsState | undefined): number {
  if (state === undefined) return 0
  const { keys, frequentKeys } = state
  return KEYS_PER_LOG + frequentKeys.counted.size + (keys.kind === 'exact' ? keys.hashes.size : 0)
}
