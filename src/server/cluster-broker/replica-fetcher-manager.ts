import type { Pause } from '../../kafka/client/node-connection.ts'
import type { Brokers } from '../../kafka/client/cluster.ts'
import {
  type FetchTiming,
  ReplicaFetcher,
} from '../../kafka/client/replica-fetcher/replica-fetcher.ts'
import type { PartitionCopy } from '../../kafka/client/replica-fetcher/partition-copy.ts'
import type { ReplicaIdentity } from '../../kafka/client/replica-fetcher/replica-fetch.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { BrokerConnections } from './broker-connections.ts'
import { LANES } from '../scheduling/lanes.ts'

/**
 * The most partitions of one fetcher. A fetch is encoded without yielding, and a leader closes the
 * connection above `kafkats.max.request.partitions`.
 */
const PARTITIONS_PER_FETCHER = 4000

type Connections = Brokers & Pick<BrokerConnections, 'dropOutdated'>

const pause: Pause = () =>
  LANES.copying.canContinue() ? undefined : new Promise((goOn) => LANES.copying.defer(goOn))

/**
 * Fetches this broker's replicas from their leaders. Each fetcher has some of the partitions and its own
 * connection to each of their leaders. Fetchers are added as the partitions grow.
 *
 * Kafka: core/server/AbstractFetcherManager.scala, which has `num.replica.fetchers` of them
 */
export class ReplicaFetcherManager {
  readonly #replica: ReplicaIdentity
  readonly #newConnections: (pause: Pause) => Connections
  readonly #onFailure: (error: unknown) => void
  readonly #timing: FetchTiming | undefined
  readonly #all: ReplicaFetcher[] = []
  readonly #connections: Connections[] = []
  #isStopped = false

  /** @param onFailure called when a fetcher has stopped because of an unexpected error */
  constructor(
    replica: ReplicaIdentity,
    newConnections: (pause: Pause) => Connections,
    onFailure: (error: unknown) => void,
    timing?: FetchTiming,
  ) {
    this.#timing = timing
    this.#replica = replica
    this.#newConnections = newConnections
    this.#onFailure = onFailure
  }

  /**
   * Adds a partition, which is fetched after the next {@link refresh}, or with the next fetch from
   * its leader.
   */
  add(copy: PartitionCopy): void {
    if (this.#isStopped) return
    const fetcher =
      this.#all.find(({ size }) => size < PARTITIONS_PER_FETCHER) ?? this.#newFetcher()
    fetcher.add(copy, false)
  }

  #newFetcher(): ReplicaFetcher {
    const cluster = this.#newConnections(pause)
    this.#connections.push(cluster)
    const fetcher = new ReplicaFetcher({
      cluster,
      replica: this.#replica,
      timing: this.#timing,
      once: false,
      giveUpMs: Infinity,
      bytesPerSecond: undefined,
      onBytes: () => undefined,
      onStale: () => undefined,
      onFailure: this.#onFailure,
      pause,
    })
    this.#all.push(fetcher)
    return fetcher
  }

  /** @param name `topic-partition` */
  remove(name: string): void {
    for (const fetcher of this.#all) fetcher.remove(name)
  }

  /** Call this after leaders have changed or partitions were added. */
  refresh(): void {
    for (const connections of this.#connections) connections.dropOutdated()
    for (const fetcher of this.#all) fetcher.refresh()
  }

  /** Returns the partitions that have been failing for at least `forMs`, with their errors. */
  failing(forMs: number): ReadonlyMap<string, KafkatsError> {
    return new Map(this.#all.flatMap((fetcher) => [...fetcher.failing(forMs)]))
  }

  /** Ends all requests and closes the connections. Throws the error that stopped a fetcher, if there was one. */
  async stop(): Promise<void> {
    this.#isStopped = true
    const stops = this.#all.map((fetcher) => fetcher.stop())
    await Promise.allSettled(stops)
    await Promise.all(stops)
  }
}
