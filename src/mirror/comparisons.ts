import { yieldEvery } from '../base/concurrency/yield-every.ts'
import type { KafkatsError } from '../base/errors.ts'
import { isOfOneLog } from '../base/machine-failure.ts'
import { performance, sleep } from '../base/platform/timers.ts'
import type { Cluster } from '../client/cluster.ts'
import type { FollowedTopics } from './followed-topics.ts'
import type { MirrorCopy } from './partition.ts'
import { hasStaleKeys, type Pace } from './stale-keys.ts'

/** A comparison reads whole partitions, so one that has failed is not repeated soon. */
const RETRY_MS = 600_000
const YIELD_MS = 20

interface ComparisonsOptions {
  readonly topics: FollowedTopics
  /** Opens connections of their own, on which no fetch of the mirror waits for records. */
  readonly connect: () => Promise<Cluster>
  readonly once: boolean
  readonly bytesPerSecond: number | undefined
  /** Called when the comparisons that were begun have ended. */
  readonly onEnd: () => void
}

/** Finds out whether the copies that may lack tombstones do, and has those copied anew. It runs beside the fetcher. */
export class Comparisons {
  readonly #options: ComparisonsOptions
  readonly #stopping = new AbortController()
  readonly #failures = new Map<string, { readonly error: KafkatsError; readonly atMs: number }>()
  #running: Promise<void> | undefined
  #cluster: Cluster | undefined
  /** What has ended the comparisons, and concerns the whole mirror. */
  #fatal: { readonly error: unknown } | undefined

  constructor(options: ComparisonsOptions) {
    this.#options = options
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** Why the topics that may still lack tombstones do so. */
  get failures(): ReadonlyMap<string, KafkatsError> {
    const unchecked = this.#unchecked()
    return new Map(
      [...this.#failures]
        .filter(([topic]) => unchecked.has(topic))
        .map(([topic, { error }]) => [topic, error]),
    )
  }

  /** Begins with the topics that have caught up. Throws what has ended earlier comparisons, such as a full disk. */
  begin(): void {
    if (this.#fatal !== undefined) throw this.#fatal.error
    if (this.isRunning) return
    const retryMs = this.#options.once ? Infinity : RETRY_MS
    const due = [...this.#unchecked()].filter(([topic, copies]) => {
      const failure = this.#failures.get(topic)
      const isPaused = failure !== undefined && performance.now() - failure.atMs < retryMs
      return !isPaused && copies.every(({ completeMs }) => completeMs !== undefined)
    })
    if (due.length === 0) return
    this.#running = this.#compareAll(due.map(([topic]) => topic))
      .catch((error: unknown) => void (this.#fatal = { error }))
      .finally(() => {
        this.#running = undefined
        this.#options.onEnd()
      })
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#cluster?.close()
    await this.#running
  }

  #unchecked(): ReadonlyMap<string, readonly MirrorCopy[]> {
    const { copies, completeness } = this.#options.topics
    const unchecked = copies.filter((copy) => completeness.mayLackTombstones(copy))
    return Map.groupBy(unchecked, ({ topic }) => topic)
  }

  async #compareAll(due: readonly string[]): Promise<void> {
    const pace = this.#pace()
    try {
      for (const topic of due) {
        try {
          await this.#compare(topic, pace)
        } catch (error) {
          if (this.#stopping.signal.aborted) return
          if (!isOfOneLog(error)) throw error
          this.#failures.set(topic, { error, atMs: performance.now() })
        }
      }
    } finally {
      await this.#cluster?.close()
      this.#cluster = undefined
    }
  }

  async #compare(topic: string, pace: Pace): Promise<void> {
    const { topics, connect } = this.#options
    const cluster = (this.#cluster ??= await connect())
    const copies = this.#unchecked().get(topic) ?? []
    if (copies.length === 0) return
    const recordAsWhole = topics.completeness.beginComparison(topic)
    let isStale = false
    for (const copy of copies) {
      this.#stopping.signal.throwIfAborted()
      isStale ||= await hasStaleKeys(cluster, copy, pace)
    }
    this.#stopping.signal.throwIfAborted()
    // The topic may have been deleted or replaced meanwhile.
    if (!new Set(copies).isSubsetOf(new Set(topics.copies))) return
    if (isStale) topics.copyAnew(topic)
    else recordAsWhole()
  }

  /** Keeps to the rate of the mirror, and lets the fetcher and signals have their turns. */
  #pace(): Pace {
    const { bytesPerSecond = Infinity } = this.#options
    const { signal } = this.#stopping
    const pause = yieldEvery(YIELD_MS)
    let freeAt = 0
    return (fetchedBytes) => {
      signal.throwIfAborted()
      const now = performance.now()
      freeAt = Math.max(freeAt, now) + (fetchedBytes * 1000) / bytesPerSecond
      return freeAt - now > YIELD_MS ? sleep(freeAt - now, { signal }) : pause()
    }
  }
}
