import type { Worker } from 'node:worker_threads'
import { OptionalWorkers } from '../../base/platform/optional-workers.ts'
import { endOf, type NamedSegments, type SizedSegment } from './named-segments.ts'
import { type StatsState, StatsSums, type SummedStats } from './stats.ts'

/** No further log is handed out while so many partitions wait, with their keys, for the command. */
const MAX_UNFINISHED = 8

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

/** What has been summed up of one partition. */
export interface PartitionSums {
  /** Only the result is kept once every segment is in it. */
  sums: StatsSums | SummedStats
  /** Where the segments end that are in the sums. */
  readonly ends: Map<bigint, bigint>
}

/** A partition of which logs have been handed out. */
interface Begun extends PartitionSums {
  unansweredCount: number
  hasFailed: boolean
}

interface Unit {
  readonly named: NamedSegments
  readonly segment: SizedSegment
}

export interface StatsThreadsOptions {
  readonly threads: number
  readonly countsKeys: boolean
}

/** Workers that sum up the undamaged logs, in the order of their partitions. Close it. */
export class StatsThreads {
  /** Of all logs. */
  doneBytes = 0
  readonly #countsKeys: boolean
  readonly #workers: OptionalWorkers
  readonly #idle = new Set<Worker>()
  readonly #units: Iterator<Unit, void>
  readonly #begun = new Map<NamedSegments, Begun>()
  /** The partitions whose logs are all answered, and of which the command has to read some. */
  readonly #unfinished = new Set<NamedSegments>()
  #news: Promise<void> | undefined
  #wake: (() => void) | undefined

  constructor(all: readonly NamedSegments[], options: StatsThreadsOptions) {
    this.#countsKeys = options.countsKeys
    this.#units = this.#unitsOf(all)
    this.#workers = new OptionalWorkers('stats')
    const logCount = all.reduce((sum, { segments }) => sum + segments.length, 0)
    for (const worker of this.#workers.start(Math.min(options.threads, logCount))) {
      worker.on('exit', () => {
        this.#idle.delete(worker)
        this.#wake?.()
      })
      this.#give(worker)
    }
  }

  /**
   * What the workers have made of a partition; undefined if nothing. Ask in the order of the
   * partitions, and after `pending` wait for {@link ready} and ask again.
   */
  take(named: NamedSegments): PartitionSums | 'pending' | undefined {
    // The command does not ask for a partition that a broker has changed.
    for (const earlier of this.#begun.keys()) {
      if (earlier === named) break
      this.#forget(earlier)
    }
    const begun = this.#begun.get(named)
    const isAnswered = (begun?.unansweredCount ?? named.segments.length) === 0
    if (!isAnswered && this.#workers.running.length > 0) {
      this.#news = new Promise((resolve) => (this.#wake = resolve))
      return 'pending'
    }
    this.#forget(named)
    return begun
  }

  /** Resolves when there is something new since the last answer `pending`. */
  readonly ready = (): Promise<void> | undefined => this.#news

  close(): Promise<void> {
    return this.#workers.stop()
  }

  #forget(named: NamedSegments): void {
    this.#begun.delete(named)
    if (this.#unfinished.delete(named)) for (const worker of [...this.#idle]) this.#give(worker)
  }

  *#unitsOf(all: readonly NamedSegments[]): Generator<Unit, void, void> {
    for (const named of all) {
      const segments = new Map(named.segments.map((each) => [each.log, each]))
      const sums = new StatsSums(this.#countsKeys)
      const begun = { sums, ends: new Map(), unansweredCount: segments.size, hasFailed: false }
      this.#begun.set(named, begun)
      for (const segment of segments.values()) yield { named, segment }
    }
  }

  #give(worker: Worker): void {
    this.#idle.add(worker)
    const unit = this.#unfinished.size < MAX_UNFINISHED ? this.#units.next().value : undefined
    if (unit === undefined) return
    this.#idle.delete(worker)
    let doneBytes = 0
    const onExit = (): void => this.#add(unit, undefined)
    const onAnswer = (answer: StatsAnswer): void => {
      if (answer.kind === 'progress') {
        this.doneBytes += answer.doneBytes - doneBytes
        doneBytes = answer.doneBytes
      } else {
        worker.off('message', onAnswer).off('exit', onExit)
        this.#add(unit, answer.kind === 'done' ? answer.state : undefined)
        this.#give(worker)
      }
      this.#wake?.()
    }
    worker.on('message', onAnswer).on('exit', onExit)
    worker.postMessage({ path: unit.segment.log, countsKeys: this.#countsKeys } satisfies StatsTask)
  }

  #add({ named, segment }: Unit, state: StatsState | undefined): void {
    const begun = this.#begun.get(named)
    const sums = begun?.sums
    if (begun === undefined || !(sums instanceof StatsSums)) return
    if (state === undefined) begun.hasFailed = true
    else {
      sums.merge(state)
      begun.ends.set(segment.baseOffset, endOf(segment, state.lastOffset))
    }
    if (--begun.unansweredCount > 0) return
    if (begun.hasFailed) this.#unfinished.add(named)
    else begun.sums = sums.result()
  }
}
