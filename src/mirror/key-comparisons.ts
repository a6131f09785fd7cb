/**
 * Checks the copies of compacted topics for missed tombstones. If the cluster's cleaner removes a
 * tombstone before the mirror has fetched it, the copy keeps a key that the cluster has deleted.
 * Only a comparison of the keys on both sides can show that.
 */
import { yieldEvery } from '../base/concurrency/yield-every.ts'
import type { KafkatsError } from '../base/errors.ts'
import { isLocalToLog } from '../base/machine-failure.ts'
import { performance, sleep } from '../base/platform/timers.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import type { FollowedTopics } from './followed-topics.ts'
import type { MirrorCopy } from './mirror-copy.ts'
import { hasStaleKeys, type Pace } from './stale-keys.ts'

/**
 * The pause before a failed comparison is repeated. It is long because a comparison reads whole
 * partitions.
 */
const RETRY_MS = 600_000
const YIELD_MS = 20

interface KeyComparisonsOptions {
  readonly topics: FollowedTopics
  /**
   * Opens separate connections, so that a comparison does not queue behind the mirror's fetches,
   * which wait for new records.
   */
  readonly connect: () => Promise<Cluster>
  readonly once: boolean
  readonly bytesPerSecond: number | undefined
  /** Called when all comparisons that one call of `begin` has started have ended. */
  readonly onEnd: () => void
}

/**
 * Compares the keys of the copies that may lack tombstones with the cluster's, and has a topic
 * copied anew if it does lack some. The comparisons run concurrently with the mirror's fetcher.
 */
export class KeyComparisons {
  readonly #options: KeyComparisonsOptions
  readonly #stopping = new AbortController()
  readonly #failures = new Map<string, { readonly error: KafkatsError; readonly atMs: number }>()
  #running: Promise<void> | undefined
  #cluster: Cluster | undefined
  /**
   * An error that has ended the comparisons and concerns the whole mirror, not one log. The next
   * `begin` throws it.
   */
  #fatal: { readonly error: unknown } | undefined

  constructor(options: KeyComparisonsOptions) {
    this.#options = options
  }

  get isRunning(): boolean {
    return this.#running !== undefined
  }

  /** The error of the last failed comparison of each topic that is still unchecked. */
  get failures(): ReadonlyMap<string, KafkatsError> {
    const unchecked = this.#unchecked()
    return new Map(
      [...this.#failures]
        .filter(([topic]) => unchecked.has(topic))
        .map(([topic, { error }]) => [topic, error]),
    )
  }

  /**
   * Starts to compare the unchecked topics that have caught up, unless comparisons are running.
   * Throws the error that has ended earlier comparisons, such as a full disk.
   */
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
          if (!isLocalToLog(error)) throw error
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
    const recordAsChecked = topics.completeness.beginComparison(topic)
    let isStale = false
    for (const copy of copies) {
      this.#stopping.signal.throwIfAborted()
      isStale ||= await hasStaleKeys(cluster, copy, pace)
    }
    this.#stopping.signal.throwIfAborted()
    // The topic may have been deleted or replaced meanwhile.
    if (!new Set(copies).isSubsetOf(new Set(topics.copies))) return
    if (isStale) topics.copyAnew(topic)
    else recordAsChecked()
  }

  /**
   * Returns a throttle that keeps the comparison to the mirror's rate limit, and yields to the
   * event loop so that the fetcher and signal handlers can run.
   */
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
