/**
 * Loads an internal topic, such as `__consumer_offsets`, into its coordinator's memory. The work is
 * divided into slices: bounded amounts of replay, between which the event loop serves other
 * requests.
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import type { CoordinatorLogReader } from './log-reader.ts'

/** How many records one slice replays. That takes 5 to 10 ms, or four times as long before the code is warm. */
const RECORDS_PER_SLICE = 500
/** How many partitions one slice starts to read. Even an empty one may have to be opened and recovered. */
const PARTITIONS_PER_SLICE = 8
/**
 * The maximum number of slices that a request which lists all groups or transactions may load. This
 * is enough for the 50 partitions of a new topic.
 */
const SLICES_PER_REQUEST = 8

/** One partition of a coordinator's topic, as far as it has been loaded. */
export interface PartitionLoad<State> {
  readonly reader: CoordinatorLogReader
  /** The state that the coordinator keeps for the partition. */
  readonly state: State
  status: 'loading' | 'loaded' | 'failed'
}

/** The parts of loading that differ between the coordinators. */
export interface LoadPolicy<State> {
  readonly partitionCount: () => number
  /** Whether this broker coordinates the partition. Background loading skips the others. */
  readonly serves: (partition: number) => boolean
  /** Whether another partition may start loading now. By default it always may. */
  readonly mayBegin?: () => boolean
  /**
   * Sets up the replay of a partition. The replay must pass the weight of each record (`weightOf`
   * in server/coordinator/log-reader.ts) to `count`.
   */
  readonly begin: (
    partition: number,
    count: (weight: number) => void,
  ) => Pick<PartitionLoad<State>, 'reader' | 'state'>
  readonly onLoaded: (partition: number, state: State) => void
  /**
   * Decides the partition's status after its reader has thrown. With `loaded`, the partition is
   * served with the records before the error.
   */
  readonly onError: (partition: number, state: State, error: unknown) => 'loaded' | 'failed'
}

/**
 * Replays the partitions of a coordinator's topic into memory, a slice at a time. A partition gets
 * its first slice when a request needs it, which is all that a small one takes. The coordinator
 * loads the rest in the background with {@link loadNext}.
 *
 * Kafka: coordinator/common/runtime/CoordinatorLoader.java
 */
export class CoordinatorLoader<State> {
  readonly #policy: LoadPolicy<State>
  /**
   * The partitions in the order in which their loads started, so that those that clients have asked
   * for come first.
   */
  readonly #loads = new Map<number, PartitionLoad<State>>()
  /** The weight of all records replayed so far. */
  #replayed = 0

  constructor(policy: LoadPolicy<State>) {
    this.#policy = policy
  }

  /** The partitions whose loading has started, by their numbers. */
  get loads(): ReadonlyMap<number, Readonly<PartitionLoad<State>>> {
    return this.#loads
  }

  /**
   * Returns the status of a partition that a request needs, and reads its first slice if its load
   * has not started. Later requests read nothing, because hundreds of clients may be retrying.
   */
  demand(partition: number): PartitionLoad<State>['status'] {
    return this.#loads.get(partition)?.status ?? this.#load(partition, RECORDS_PER_SLICE)
  }

  /**
   * Loads one slice of the first partition that is not finished.
   * @returns false if all partitions are finished
   */
  loadNext(): boolean {
    const { partitionCount, serves } = this.#policy
    // The partitions that have been started come first, and then all others by number.
    for (const partition of [...this.#loads.keys(), ...Array(partitionCount()).keys()]) {
      const status = this.#loads.get(partition)?.status ?? 'loading'
      if (status !== 'loading' || !serves(partition)) continue
      this.#load(partition, RECORDS_PER_SLICE)
      // If the slice ended at a large compressed batch, let another thread decompress it.
      this.#loads.get(partition)?.reader.unpack()
      return true
    }
    return false
  }

  /**
   * Loads one slice, which may span several small partitions.
   * @returns whether all partitions are finished
   */
  loadSlice(): boolean {
    const end = this.#replayed + RECORDS_PER_SLICE
    const maxStartedCount = this.#loads.size + PARTITIONS_PER_SLICE
    for (const partition of this.#served()) {
      const status = this.#load(partition, end - this.#replayed)
      if (status === 'loading' || this.#loads.size >= maxStartedCount) return false
    }
    return true
  }

  /** Loads all partitions without a pause, however long that takes. */
  loadAll(): void {
    for (const partition of this.#served()) this.#load(partition, Infinity)
  }

  /** Forgets a partition's load, so that it starts again when it is needed. */
  unload(partition: number): void {
    this.#loads.delete(partition)
  }

  *#served(): Generator<number, void, void> {
    const { partitionCount, serves } = this.#policy
    for (let partition = 0; partition < partitionCount(); partition++) {
      if (serves(partition)) yield partition
    }
  }

  /** Reads a partition further, and starts its load if necessary. */
  #load(partition: number, records: number): PartitionLoad<State>['status'] {
    const policy = this.#policy
    let load = this.#loads.get(partition)
    if (load === undefined) {
      if (policy.mayBegin?.() === false) return 'loading'
      const begun = policy.begin(partition, (weight) => (this.#replayed += weight))
      this.#loads.set(partition, (load = { ...begun, status: 'loading' }))
    }
    if (load.status !== 'loading') return load.status
    try {
      if (load.reader.read(records)) load.status = 'loaded'
    } catch (error) {
      load.status = policy.onError(partition, load.state, error)
    }
    if (load.status === 'loaded') policy.onLoaded(partition, load.state)
    return load.status
  }
}

/**
 * Loads the rest of a coordinator's topic for a request, if that takes only a few slices.
 * @param loadSlice loads one slice, and returns whether the whole topic is loaded
 * @returns whether the whole topic is loaded, as of the last step
 */
export function* loadIfSmall(loadSlice: () => boolean): Steps<boolean> {
  for (let slices = 1; !loadSlice(); slices++) {
    if (slices === SLICES_PER_REQUEST) return false
    yield
  }
  return true
}
