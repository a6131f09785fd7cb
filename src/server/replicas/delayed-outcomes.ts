/**
 * Lets a request wait in the purgatory until each of its partitions has an outcome, such as being
 * replicated. Produce and DeleteRecords requests wait in this way.
 */
import { setMaxListeners } from 'node:events'
import type { ErrorName } from '../../base/error-codes.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { runSteps } from '../../base/concurrency/run-steps.ts'
import { MANY_ELEMENTS } from '../scheduling/request-cost.ts'
import type { Lane } from '../../base/concurrency/scheduler.ts'
import type { ReplicaManager } from './replica-manager.ts'
import { partitionKey, type Partition } from './partition.ts'
import type { DelayedOperation } from './purgatory.ts'
import { LANES } from '../scheduling/lanes.ts'

/** About how much memory a request takes for each partition while it waits for replicas. */
export const WAITING_PARTITION_BYTES = 1024

/**
 * The condition that a request waits for in one partition. `now` is the partition at that moment,
 * or the error if this broker has stopped serving it.
 */
export interface AwaitedOutcome<T> {
  readonly partition: Partition
  /**
   * Returns undefined while the wait goes on. The first outcome is final, even if the leader
   * changes afterwards.
   */
  readonly outcome: (now: Partition | ErrorName) => T | undefined
  /** Gives the outcome if the time runs out first. */
  readonly timedOut: (now: Partition | ErrorName) => T
}

/**
 * Resolves with one outcome for each partition, in their order, when all have one or `timeoutMs`
 * have passed.
 */
export function whenAllHaveOutcomes<T>(
  replicas: ReplicaManager,
  awaited: readonly AwaitedOutcome<T>[],
  timeoutMs: number,
  options: { readonly hurry?: AbortSignal | undefined; readonly lane?: Pick<Lane, 'run'> },
): Promise<readonly T[]> {
  const watch = (few: typeof awaited): Promise<readonly T[]> =>
    new Promise((complete, fail) => {
      const operation = new DelayedOutcomes(replicas, few, complete, fail)
      replicas.purgatory.tryCompleteElseWatch(operation, timeoutMs, options)
    })
  if (awaited.length <= MANY_ELEMENTS) return watch(awaited)
  // A large request waits as several operations, each of which listens to the signal.
  if (options.hurry !== undefined) setMaxListeners(0, options.hurry)
  const watchInSteps = function* (): Steps<Promise<readonly T[]>> {
    const chunks: Promise<readonly T[]>[] = []
    for (let from = 0; from < awaited.length; from += MANY_ELEMENTS) {
      const chunk = watch(awaited.slice(from, from + MANY_ELEMENTS))
      // The failure is thrown below, some turns of the event loop later. It must not count as an
      // unhandled rejection until then.
      chunk.catch(() => undefined)
      chunks.push(chunk)
      yield
    }
    return Promise.all(chunks).then((outcomes) => outcomes.flat())
  }
  return Promise.resolve(runSteps(LANES.outcomes, watchInSteps()))
}

class DelayedOutcomes<T> implements DelayedOperation {
  readonly keys: readonly string[]
  readonly #replicas: ReplicaManager
  readonly #awaited: readonly AwaitedOutcome<T>[]
  readonly #complete: (outcomes: readonly T[]) => void
  readonly fail: (error: unknown) => void
  readonly #outcomes: (T | undefined)[]
  /** The indexes in `#awaited` of the partitions that have no outcome yet, by their keys. */
  readonly #open = new Map<string, number[]>()

  constructor(
    replicas: ReplicaManager,
    awaited: readonly AwaitedOutcome<T>[],
    complete: (outcomes: readonly T[]) => void,
    fail: (error: unknown) => void,
  ) {
    this.#replicas = replicas
    this.#awaited = awaited
    this.#complete = complete
    this.fail = fail
    this.#outcomes = awaited.map(() => undefined)
    for (const [i, { partition }] of awaited.entries()) {
      const key = partitionKey(partition.topic, partition.partition)
      const places = this.#open.get(key)
      if (places === undefined) this.#open.set(key, [i])
      else places.push(i)
    }
    this.keys = [...this.#open.keys()]
  }

  tryComplete(key?: string): boolean {
    for (const each of key === undefined ? this.keys : [key]) {
      const left = this.#open.get(each)?.filter((i) => !this.#hasOutcome(i)) ?? []
      if (left.length === 0) this.#open.delete(each)
      else this.#open.set(each, left)
    }
    if (this.#open.size > 0) return false
    this.expire()
    return true
  }

  #hasOutcome(i: number): boolean {
    const awaited = this.#awaited[i]
    this.#outcomes[i] = awaited?.outcome(this.#now(awaited.partition))
    return this.#outcomes[i] !== undefined
  }

  expire(): void {
    this.#complete(
      this.#awaited.map(
        ({ partition, timedOut }, i) => this.#outcomes[i] ?? timedOut(this.#now(partition)),
      ),
    )
  }

  #now({ topic, partition }: Partition): Partition | ErrorName {
    return this.#replicas.partition(topic, partition)
  }
}
