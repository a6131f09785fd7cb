import type * as Library from '@platformatic/kafka'
import type { Base, Connection } from '@platformatic/kafka'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES, errorName, type ErrorName } from '../error-codes.ts'
import { ZERO_UUID } from '../bytes/uuid.ts'
import { sendOn, commonVersion, type ServedVersions } from './send-on.ts'
import { CLIENT_ID, libraryOptions, type Credentials } from './credentials.ts'
import { METADATA, type Exchange } from './exchanges.ts'
import { clientLibrary } from './library.ts'
import { refusal } from './refusal.ts'
import { isClosedAtOnce, unreachable } from './unreachable.ts'

export interface ClusterOptions extends Credentials {
  /** `host:port` of brokers to ask first. */
  readonly bootstrap: string
}

const CONNECT_MS = 10_000
const REQUEST_MS = 60_000
const RETRIES = 3
const RETRY_MS = 250
const ATTEMPTS = 20

/** The brokers of a cluster, by their ids. */
export type Brokers = Pick<Cluster, 'send' | 'bootstrap' | 'close' | 'leadersOf'>

/**
 * A cluster as its clients see it. Finding brokers, connecting, TLS and SASL are the library's; requests and answers go
 * through our own codecs, so that batches stay byte for byte as a log holds them.
 */
export class Cluster {
  readonly bootstrap: string
  readonly #library: typeof Library
  readonly #client: Base
  readonly #versions: ServedVersions

  private constructor(
    bootstrap: string,
    library: typeof Library,
    client: Base,
    versions: ServedVersions,
  ) {
    this.bootstrap = bootstrap
    this.#library = library
    this.#client = client
    this.#versions = versions
  }

  /** Throws BrokerUnreachableError. Close what it returns. */
  static async connect(options: ClusterOptions): Promise<Cluster> {
    const brokers = options.bootstrap.split(',')
    for (let first = 0; ; first++) {
      try {
        return await Cluster.#connect(
          [...brokers.slice(first), ...brokers.slice(0, first)],
          options,
        )
      } catch (error) {
        // A proxy before a dead broker takes connections and closes them. The library asks no other address then.
        if (first === brokers.length - 1 || !isClosedAtOnce(error)) {
          throw unreachable(options.bootstrap, error)
        }
      }
    }
  }

  static async #connect(
    bootstrapBrokers: string[],
    { bootstrap, ...options }: ClusterOptions,
  ): Promise<Cluster> {
    const library = await clientLibrary()
    const client = new library.Base({
      clientId: CLIENT_ID,
      bootstrapBrokers,
      connectTimeout: CONNECT_MS,
      requestTimeout: REQUEST_MS,
      retries: RETRIES,
      retryDelay: RETRY_MS,
      ...libraryOptions(library, options),
    })
    try {
      const apis = await client.listApis()
      const versions = new Map(
        apis.map(({ apiKey, minVersion, maxVersion }) => [
          apiKey,
          { min: minVersion, max: maxVersion },
        ]),
      )
      return new Cluster(bootstrap, library, client, versions)
    } catch (error) {
      await client.close().catch(() => undefined)
      throw error
    }
  }

  /**
   * The brokers that lead a topic's partitions, by partition; -1 for one without a leader. The library's own answer leaves
   * out internal topics, and is an error if a single partition has no leader.
   *
   * @param options.create creates a missing topic, if the cluster allows it
   */
  async leadersOf(
    topic: string,
    options: { readonly create?: boolean } = {},
  ): Promise<readonly number[]> {
    for (let attempt = 1; ; attempt++) {
      const { topics } = await this.sendToAny(METADATA, {
        topics: [{ topicId: ZERO_UUID, name: topic }],
        allowAutoTopicCreation: options.create === true,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      })
      const { errorCode, partitions } = topics[0] ?? NO_TOPIC
      if (errorCode === ERROR_CODES.NONE) {
        const leaders: number[] = Array.from({ length: partitions.length }, () => -1)
        for (const { partitionIndex, leaderId } of partitions) leaders[partitionIndex] = leaderId
        const isComplete = !options.create || leaders.every((leader) => leader >= 0)
        if (isComplete || attempt === ATTEMPTS) return leaders
      } else {
        const name = errorName(errorCode)
        const isBeingMade = options.create === true && BEING_MADE.includes(name)
        const isLast = attempt === ATTEMPTS || !isBeingMade
        if (isLast) throw refusal(name, `${this.bootstrap} has no topic ${topic}`)
      }
      await sleep(RETRY_MS)
    }
  }

  /** Asks a broker that can be connected to. */
  async sendToAny<Q, A>(exchange: Exchange<Q, A>, value: Q): Promise<A> {
    return this.send(await this.#anyBroker(), exchange, value)
  }

  /** One that can be connected to. */
  async #anyBroker(): Promise<number> {
    let failure: unknown
    try {
      const { brokers } = await this.#client.metadata({ topics: [], forceUpdate: true })
      for (const node of brokers.keys()) {
        try {
          await this.#connectionTo(node)
          return node
        } catch (error) {
          failure = error
        }
      }
    } catch (error) {
      failure = error
    }
    throw unreachable(this.bootstrap, failure)
  }

  /** Asks one broker. Errors inside the answer are the caller's. */
  async send<Q, A>(node: number, exchange: Exchange<Q, A>, value: Q): Promise<A> {
    const version = commonVersion(this.#versions, exchange, this.bootstrap)
    const connection = await this.#connectionTo(node)
    try {
      return await sendOn(this.#library, connection, exchange, version, value)
    } catch (error) {
      throw unreachable(this.bootstrap, error)
    }
  }

  async #connectionTo(node: number): Promise<Connection> {
    let connection: Connection | undefined
    try {
      connection = (await this.#client.connectToBrokers([node])).get(node)
    } catch (error) {
      throw unreachable(this.bootstrap, error)
    }
    if (connection !== undefined) return connection
    throw refusal('LEADER_NOT_AVAILABLE', `broker ${node} of ${this.bootstrap} is not known`)
  }

  async close(): Promise<void> {
    await this.#client.close().catch(() => undefined)
  }
}

const NO_TOPIC = { errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
/** What a broker answers while it creates a topic. */
const BEING_MADE: readonly ErrorName[] = ['UNKNOWN_TOPIC_OR_PARTITION', 'LEADER_NOT_AVAILABLE']
