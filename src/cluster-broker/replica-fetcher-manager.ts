import type { Pause } from '../client/node-connection.ts'
import type { Brokers } from '../client/cluster.ts'
import { type FetchTiming, ReplicaFetcher } from '../client/replica-fetcher/replica-fetcher.ts'
import type { PartitionCopy } from '../client/replica-fetcher/partition-copy.ts'
import type { ReplicaIdentity } from '../client/replica-fetcher/replica-fetch.ts'
import type { KafkatsError } from '../errors.ts'
import type { BrokerConnections } from './broker-connections.ts'
import { LANES } from '../server/scheduling/lanes.ts'

/** A fetch is written in one turn, and a leader closes the connection above `kafkats.max.request.partitions`. */
const PARTITIONS_A_FETCHER = 4000

type Links = Brokers & Pick<BrokerConnections, 'dropOutdated'>

const pause: Pause = () =>
  LANES.copying.canContinue() ? undefined : new Promise((goOn) => LANES.copying.defer(goOn))

/**
 * Follows the leaders of this node's replicas. Each fetcher has some of the partitions, and a connection of its own to each of their
 * leaders. Their number grows with the partitions.
 *
 * Kafka: core/server/AbstractFetcherManager.scala, which has `num.replica.fetchers` of them
 */
export class ReplicaFetcherManager {
  readonly #replica: ReplicaIdentity
  readonly #newLinks: (pause: Pause) => Links
  readonly #onFailure: (error: unknown) => void
  readonly #timing: FetchTiming | undefined
  readonly #all: ReplicaFetcher[] = []
  readonly #links: Links[] = []
  #isStopped = false

  /** @param onFailure a fetcher has met an error that it does not expect, and copies no more */
  constructor(
    replica: ReplicaIdentity,
    newLinks: (pause: Pause) => Links,
    onFailure: (error: unknown) => void,
    timing?: FetchTiming,
  ) {
    this.#timing = timing
    this.#replica = replica
    this.#newLinks = newLinks
    this.#onFailure = onFailure
  }

  /** It is asked for after the next {@link refresh}, or with the others of its leader. */
  add(copy: PartitionCopy): void {
    if (this.#isStopped) return
    const fetcher = this.#all.find(({ size }) => size < PARTITIONS_A_FETCHER) ?? this.#newFetcher()
    fetcher.add(copy, false)
  }

  #newFetcher(): ReplicaFetcher {
    const cluster = this.#newLinks(pause)
    this.#links.push(cluster)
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

  /** The leaders have changed, or partitions were added. */
  refresh(): void {
    for (const links of this.#links) links.dropOutdated()
    for (const fetcher of this.#all) fetcher.refresh()
  }

  /** Partitions that have failed for some time, with the reason. */
  failing(forMs: number): ReadonlyMap<string, KafkatsError> {
    return new Map(this.#all.flatMap((fetcher) => [...fetcher.failing(forMs)]))
  }

  /** Ends all requests and the connections. Throws what made copying impossible. */
  async stop(): Promise<void> {
    this.#isStopped = true
    const stops = this.#all.map((fetcher) => fetcher.stop())
    await Promise.allSettled(stops)
    await Promise.all(stops)
  }
}
