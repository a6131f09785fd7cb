import { mapStepByStep, type Steps } from '../../base/concurrency/steps.ts'
import { currentPart, type Fetch, FetchReader, recordsBytes } from './fetch-reader.ts'
import type { DelayedOperation } from './purgatory.ts'
import type { ReplicaManager } from './replica-manager.ts'
import type { ReadResult } from './replica-reader.ts'

/**
 * A fetch that found too few bytes, and waits until there are enough or its time has passed.
 *
 * Kafka: core/server/DelayedFetch.scala. Kafka compares byte counts first and then reads the logs
 * again. Here each comparison is a read, because a read only finds positions and copies nothing.
 */
export class DelayedFetch implements DelayedOperation {
  readonly keys: readonly string[]
  readonly fail: (error: unknown) => void
  readonly #replicas: ReplicaManager
  readonly fetch: Fetch
  readonly #complete: (finalRead: Steps<readonly ReadResult[]>) => void
  /** The index of each partition in the fetch's parts, by the partition's key. */
  readonly #indexes = new Map<string, number>()
  /** The bytes that each part had when it was last read. */
  readonly #partBytes: number[]
  #bytes = 0
  /** The results that need not be read again: those without records, until their partition changes. */
  readonly #reusableResults: (ReadResult | undefined)[]

  constructor(options: {
    readonly replicas: ReplicaManager
    readonly fetch: Fetch
    /** The result of the first read, for each part. */
    readonly found: readonly ReadResult[]
    /** Called once, with the steps that read the results for the response. */
    readonly complete: (finalRead: Steps<readonly ReadResult[]>) => void
    readonly fail: (error: unknown) => void
  }) {
    const { fetch, found } = options
    this.#replicas = options.replicas
    this.fetch = fetch
    this.#complete = options.complete
    this.fail = options.fail
    this.#reusableResults = found.map((result) =>
      result.data?.slice === undefined ? result : undefined,
    )
    this.#partBytes = found.map(recordsBytes)
    for (const bytes of this.#partBytes) this.#bytes += bytes
    fetch.parts.forEach(({ partition }, index) => {
      // A part without a log holds the error result of a partition that cannot be read.
      if ('log' in partition) this.#indexes.set(partition.key, index)
    })
    this.keys = [...this.#indexes.keys()]
  }

  get isOfFollower(): boolean {
    return this.fetch.follower !== undefined
  }

  /** Reads only the partition that has changed. The others are read once there are enough bytes. */
  tryComplete(key?: string): boolean {
    const { fetch } = this
    const index = key === undefined ? undefined : this.#indexes.get(key)
    const part = index === undefined ? undefined : fetch.parts[index]
    if (index === undefined || part === undefined) return false
    this.#reusableResults[index] = undefined
    const reader = new FetchReader(this.#replicas, fetch)
    const result = reader.read(currentPart(this.#replicas, fetch, part))
    const bytes = recordsBytes(result)
    this.#bytes += bytes - (this.#partBytes[index] ?? 0)
    this.#partBytes[index] = bytes
    if (!reader.isComplete && this.#bytes < fetch.minBytes) return false
    // The result is reused only if there is one part. With several, how much this one may return
    // depends on those before it.
    if (fetch.parts.length === 1) this.#reusableResults[index] = result
    this.expire()
    return true
  }

  expire(): void {
    const { fetch } = this
    const reader = new FetchReader(this.#replicas, fetch)
    this.#complete(
      mapStepByStep(fetch.parts, (part, index) => {
        const now = currentPart(this.#replicas, fetch, part)
        const reusable = now.partition === part.partition ? this.#reusableResults[index] : undefined
        return reusable ?? reader.read(now)
      }),
    )
  }
}
