import { setMaxListeners } from 'node:events'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { closeAfter } from '../../base/close-after.ts'
import { RetryBackoff } from '../../base/concurrency/retry-backoff.ts'
import { ERROR_CODES, errorName, RETRIABLE_ERRORS } from '../../base/error-codes.ts'
import { BrokerRefusedError, BrokerUnreachableError, KafkatsError } from '../../base/errors.ts'
import { performance } from '../../base/platform/timers.ts'
import type { MetadataRequest } from '../protocol/messages/metadata-request.ts'
import type {
  MetadataResponse,
  MetadataResponseTopic,
} from '../protocol/messages/metadata-response.ts'
import { formatHostPort, parseHostPort } from '../../base/text/host-port.ts'
import type { ClientSettings, GivenSettings } from './client-settings.ts'
import { type AnsweredClusterId, otherClusterError } from './cluster-id.ts'
import {
  bootstrapNodesOf,
  type ConnectTo,
  findRoute,
  NO_ROUTES,
} from '../../base/text/connect-to.ts'
import { type Exchange, FETCH, METADATA } from './exchanges.ts'
import { type Address, type NodeCheck, NodeConnection } from './node-connection.ts'
import { protocolMismatch } from './protocol-mismatch.ts'
import { isClusterError, LoginDeferredError, refusal, TopicGoneError } from './refusal.ts'
import { resolveSettings } from './resolve-settings.ts'
import { checkBrokerId, routeHint, unusedRoutesNote } from './route-checks.ts'
import { type TopicLeaders, topicLeadersIn } from './topic-leaders.ts'
import { isCertificateProblem } from './unreachable.ts'

export interface ClusterClientOptions extends GivenSettings {
  /** `host:port` of the brokers to connect to first, with commas between them. */
  readonly bootstrap: string
  /** Called when requests have failed for some seconds and are still repeated. */
  readonly onNote?: ((text: string) => void) | undefined
  /**
   * Whether the caller can continue when a topic is deleted or created again. If so, a request for
   * the old topic throws TopicGoneError at once, without retries.
   * @internal
   */
  readonly outlivesTopics?: boolean | undefined
  /**
   * An earlier client of the same command, whose cluster id the brokers must have.
   * @internal
   */
  readonly sameAs?: Cluster | undefined
}

/** The part of a {@link Cluster} that sends requests to brokers by their ids. */
export type Brokers = Pick<Cluster, 'send' | 'bootstrap' | 'close'>

/**
 * How long the first connection is retried. It is short, because an address where no broker has
 * ever answered is most likely wrong.
 */
const FIRST_CONTACT_MS = 700
/**
 * The user gets a note once retries have lasted this long, or if a quota imposes a wait this long.
 */
const NOTE_AFTER_MS = 3000
/**
 * The maximum number of unanswered requests on a connection, as in
 * `max.in.flight.requests.per.connection`.
 */
export const MAX_IN_FLIGHT = 5

type TopicsByName = ReadonlyMap<string | null, MetadataResponseTopic>

/** A connection to one address, which may still be opening. */
interface Link {
  readonly node: Promise<NodeConnection>
  /** The connection, once {@link node} has resolved. */
  opened?: NodeConnection
  readonly closing: AbortController
}

/**
 * The client of a running cluster. It keeps the addresses of the brokers and a connection to each,
 * routes requests, and retries them for a configured time.
 *
 * Every connection must answer with the cluster id of the first before it gets a request, because a
 * broker may advertise an address at which another cluster listens, such as `localhost:9092`.
 */
export class Cluster {
  readonly bootstrap: string
  readonly settings: ClientSettings
  readonly outlivesTopics: boolean
  readonly #onNote: ClusterClientOptions['onNote']
  readonly #routes: ConnectTo
  readonly #closing = new AbortController()
  /**
   * The connections, keyed by `host:port`. The separate connection for Fetch requests has the
   * suffix ` fetch`.
   */
  readonly #links = new Map<string, Link>()
  /** The address of each broker by its node id, from the latest metadata that named the broker. */
  readonly #brokers = new Map<number, Address>()
  /**
   * The addresses for a request that any broker can answer, in the order in which they are tried,
   * keyed by `host:port`.
   */
  readonly #candidates: Map<string, Address>
  /** The ids that topics had when they were first looked up. */
  readonly #topicIds = new Map<string, string>()
  /**
   * The leader lookups in flight, keyed by topic. Partitions that fail together share one lookup.
   */
  readonly #lookups = new Map<string, Promise<TopicLeaders>>()
  /**
   * The Metadata request that is about to be sent. The topics that are looked up before the next
   * microtask share it.
   */
  #batchedLookup:
    | { readonly names: Set<string>; readonly topics: Promise<TopicsByName> }
    | undefined
  /** The address and cluster id of the first node that answered. */
  #first: AnsweredClusterId | undefined
  /** The addresses, as `host:port`, at which the cluster has answered. */
  readonly #reached = new Set<string>()
  #notedAtMs = -Infinity
  #isThrottleNoted = false

  private constructor(
    { bootstrap, onNote, outlivesTopics = false, sameAs }: ClusterClientOptions,
    settings: ClientSettings,
  ) {
    this.outlivesTopics = outlivesTopics
    this.bootstrap = bootstrap
    this.settings = settings
    this.#onNote = onNote
    this.#routes = settings.connectTo ?? NO_ROUTES
    if (sameAs !== undefined) this.#first = sameAs.#first
    // Each partition that pauses before a retry listens to this signal.
    setMaxListeners(0, this.#closing.signal)
    const addresses = bootstrapNodesOf(bootstrap, this.#routes)
    this.#candidates = new Map(addresses.map((address) => [formatHostPort(address), address]))
  }

  /**
   * Connects to a bootstrap address. The caller must close the result.
   * @param signal ends the attempt, which then rejects with the signal's reason
   * @throws BrokerUnreachableError, BrokerRefusedError for a login that is rejected,
   * InvalidConfigError
   */
  static async connect(options: ClusterClientOptions, signal?: AbortSignal): Promise<Cluster> {
    const cluster = new Cluster(options, await resolveSettings(options))
    const close = (): void => void cluster.close()
    signal?.addEventListener('abort', close)
    try {
      signal?.throwIfAborted()
      await cluster.retrying(
        () => cluster.#makeFirstContact(),
        (error) => error instanceof LoginDeferredError,
      )
      return cluster
    } catch (error) {
      await cluster.close()
      signal?.throwIfAborted()
      throw error
    } finally {
      signal?.removeEventListener('abort', close)
    }
  }

  async #makeFirstContact(): Promise<void> {
    const retries = new RetryBackoff(FIRST_CONTACT_MS)
    for (;;) {
      const failures: KafkatsError[] = []
      for (const address of [...this.#candidates.values()]) {
        try {
          await this.#connectTo(address, METADATA)
          return
        } catch (error) {
          if (!(error instanceof BrokerUnreachableError)) throw error
          this.#tryLast(address)
          failures.push((await protocolMismatch(address, this.settings, error)) ?? error)
        }
      }
      // An error with a hint has a known cause, as has a certificate problem, so a retry would not
      // help.
      const known = failures.find((each) => each.hint !== undefined || isCertificateProblem(each))
      if (known !== undefined) throw known
      if (await retries.pause()) continue
      const routed = this.#candidates.values().find((each) => findRoute(this.#routes, each))
      throw this.#noneAnswers(
        failures,
        (routed && this.#routeHint(routed)) ??
          'give --bootstrap-server the address of a running broker, HOST:PORT',
      )
    }
  }

  /**
   * Runs `attempt`, and repeats it after the errors that Kafka calls retriable and after a lost
   * connection, for up to {@link ClientSettings.retryTimeoutMs}.
   * @param mayRepeat returns false for a retriable error that is to be thrown at once
   */
  async retrying<T>(
    attempt: () => Promise<T>,
    mayRepeat: (error: KafkatsError) => boolean = () => true,
  ): Promise<T> {
    const { retryTimeoutMs } = this.settings
    const retries = new RetryBackoff(retryTimeoutMs, this.#closing.signal)
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        if (!(error instanceof KafkatsError) || !isRetriable(error) || !mayRepeat(error))
          throw error
        this.#note(error, retries.elapsedMs)
        // The broker that gave the metadata may be the one that is out of date.
        const [first] = this.#candidates.values()
        if (first !== undefined) this.#tryLast(first)
        if (await retries.pause()) continue
        const hint = `it was tried for ${retryTimeoutMs / 1000} s; --retry-timeout sets that time`
        throw reworded(
          error,
          error.message,
          error.hint === undefined ? hint : `${error.hint}; ${hint}`,
        )
      }
    }
  }

  /**
   * Like {@link retrying}, for an attempt whose result can hold partial failures. The attempt is
   * repeated while one of those failures is retriable.
   * @returns the last result, with the failures that have remained
   */
  async retryingParts<T>(
    attempt: () => Promise<T>,
    failuresOf: (result: T) => readonly KafkatsError[],
    mayRepeat?: () => boolean,
  ): Promise<T> {
    let last: T | undefined
    try {
      return await this.retrying(async () => {
        const failure = failuresOf((last = await attempt())).find(isRetriable)
        if (failure !== undefined) throw failure
        return last
      }, mayRepeat)
    } catch (error) {
      if (last === undefined || !isClusterError(error)) throw error
      return last
    }
  }

  #note(error: KafkatsError, elapsedMs: number): void {
    const { retryTimeoutMs } = this.settings
    if (elapsedMs < NOTE_AFTER_MS || performance.now() < this.#notedAtMs + retryTimeoutMs) return
    this.#notedAtMs = performance.now()
    const name = error.kafkaError === undefined ? '' : ` [${error.kafkaError}]`
    // A user whose tunnel lacks a route should not wait for the error to learn that.
    const hint = error instanceof BrokerUnreachableError && error.hint ? `; ${error.hint}` : ''
    this.#onNote?.(
      `${error.message}${name}; trying again for up to ${retryTimeoutMs / 1000} s${hint}`,
    )
  }

  /**
   * Tells the user once about a long wait for a quota, which would otherwise look like a command
   * that hangs.
   */
  readonly #noteThrottle = (ms: number): void => {
    if (ms < NOTE_AFTER_MS || this.#isThrottleNoted) return
    this.#isThrottleNoted = true
    this.#onNote?.(
      `a quota of ${this.bootstrap} slows this client down; it waits ${Math.round(ms / 1000)} s`,
    )
  }

  /**
   * The brokers that lead a topic's partitions.
   * @param options.create creates a missing topic, if the cluster allows it
   */
  async leadersOf(
    topic: string,
    { create = false }: { readonly create?: boolean } = {},
  ): Promise<TopicLeaders> {
    // A broker says that a topic is unknown both while it creates it and if it never will.
    const creation = new RetryBackoff(create ? CREATION_MS : 0, this.#closing.signal)
    for (;;) {
      try {
        return await this.retrying(
          () => this.#lookUp(topic, create),
          (error) => !isUnknownTopic(error),
        )
      } catch (error) {
        if (!isUnknownTopic(error)) throw error
        if (await creation.pause()) continue
        throw create ? reworded(error, error.message, '--partitions N creates it') : error
      }
    }
  }

  /**
   * Like {@link leadersOf} but without retries, for a caller that is already inside a retry loop.
   */
  currentLeadersOf(topic: string): Promise<TopicLeaders> {
    let lookup = this.#lookups.get(topic)
    if (lookup === undefined) {
      lookup = this.#lookUp(topic, false).finally(() => this.#lookups.delete(topic))
      this.#lookups.set(topic, lookup)
    }
    return lookup
  }

  async #describe(names: Iterable<string>, create = false): Promise<TopicsByName> {
    const { topics } = await this.sendToAny(METADATA, metadataRequest([...names], create))
    return new Map(topics.map((topic) => [topic.name, topic]))
  }

  #describeWithOthers(topic: string): Promise<TopicsByName> {
    if (this.#batchedLookup === undefined) {
      const names = new Set<string>()
      const topics = Promise.resolve().then(() => {
        this.#batchedLookup = undefined
        return this.#describe(names)
      })
      this.#batchedLookup = { names, topics }
    }
    this.#batchedLookup.names.add(topic)
    return this.#batchedLookup.topics
  }

  async #lookUp(topic: string, create: boolean): Promise<TopicLeaders> {
    const topics = await (create ? this.#describe([topic], true) : this.#describeWithOthers(topic))
    const found = topics.get(topic) ?? NO_TOPIC
    const { errorCode, topicId = ZERO_UUID } = found
    if (errorCode !== ERROR_CODES.NONE) {
      const isMissing = errorCode === ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION
      if (isMissing && this.outlivesTopics) throw new TopicGoneError(this.bootstrap, topic)
      const problem = isMissing ? 'has no topic' : 'does not describe the topic'
      throw refusal(errorName(errorCode), `${this.bootstrap} ${problem} ${topic}`)
    }
    // A new id means that the topic was deleted and created again. A broker without topic ids
    // returns the zero id, which shows nothing.
    if (topicId !== ZERO_UUID && !this.outlivesTopics) {
      if ((this.#topicIds.get(topic) ?? topicId) !== topicId) {
        throw new BrokerRefusedError(`the topic ${topic} was deleted and created again meanwhile`)
      }
      this.#topicIds.set(topic, topicId)
    }
    return topicLeadersIn(found)
  }

  /** Sends a request to the first broker that answers it. */
  async sendToAny<Q, A>(exchange: Exchange<Q, A>, value: Q): Promise<A> {
    const failures: KafkatsError[] = []
    for (const address of [...this.#candidates.values()]) {
      try {
        const response = await this.#sendTo(address, exchange, value)
        if (exchange.request.apiKey === METADATA.request.apiKey) {
          this.#updateBrokers(response as MetadataResponse)
        }
        return response
      } catch (error) {
        if (!(error instanceof BrokerUnreachableError)) throw error
        failures.push(error)
      }
    }
    throw this.#noneAnswers(failures)
  }

  /**
   * Sends a request to one broker, without retries. The caller must check the error codes inside
   * the response.
   */
  send<Q, A>(brokerId: number, exchange: Exchange<Q, A>, value: Q): Promise<A> {
    return this.#withBroker(brokerId, (address) => this.#sendTo(address, exchange, value))
  }

  /**
   * Connects to a broker, for a caller that has to know whether a failed request can have arrived, or what a request may contain.
   * @returns the last version of the request that the broker serves; -1 for none
   */
  async reach<Q, A>(brokerId: number, exchange: Exchange<Q, A>): Promise<number> {
    const node = await this.#withBroker(brokerId, (address) => this.#connectTo(address, exchange))
    return node.lastVersionOf(exchange.request.apiKey) ?? -1
  }

  close(): Promise<void> {
    this.#closing.abort()
    for (const { closing } of this.#links.values()) closing.abort()
    return Promise.resolve()
  }

  /**
   * Calls `work` with a broker's address, and adds the broker's id to the message of a connection
   * error.
   */
  async #withBroker<T>(brokerId: number, work: (address: Address) => Promise<T>): Promise<T> {
    if (!this.#brokers.has(brokerId)) await this.sendToAny(METADATA, metadataRequest([]))
    const address = this.#brokers.get(brokerId)
    if (address === undefined) {
      throw refusal('LEADER_NOT_AVAILABLE', `broker ${brokerId} of ${this.bootstrap} is not known`)
    }
    try {
      return await work(address)
    } catch (error) {
      if (!(error instanceof BrokerUnreachableError)) throw error
      const hint = this.#routeHint(address)
      throw reworded(error, `broker ${brokerId} at ${error.message}`, error.hint ?? hint)
    }
  }

  /** Says how to reach a broker. An address that the user has named, or that has worked, needs no new route. */
  #routeHint(address: Address): string | undefined {
    const text = formatHostPort(address)
    const needsNoRoute = this.#reached.has(text) || this.bootstrap.split(',').includes(text)
    if (needsNoRoute && findRoute(this.#routes, address) === undefined) return undefined
    const first = parseHostPort(this.#first?.address ?? text)
    return routeHint(this.#routes, address, [...this.#brokers.values()], first)
  }

  async #sendTo<Q, A>(address: Address, exchange: Exchange<Q, A>, value: Q): Promise<A> {
    try {
      return await (await this.#connectTo(address, exchange)).send(exchange, value)
    } catch (error) {
      if (error instanceof BrokerUnreachableError) this.#tryLast(address)
      throw error
    }
  }

  async #connectTo<Q, A>(address: Address, { request }: Exchange<Q, A>): Promise<NodeConnection> {
    if (this.#closing.signal.aborted) throw new BrokerRefusedError('the client is closed')
    // A broker handles the requests of a connection in turn, so a fetch that waits for records would hold up the others.
    const key = formatHostPort(address) + (request.apiKey === FETCH.request.apiKey ? ' fetch' : '')
    let link = this.#links.get(key)
    if (link === undefined || link.opened?.isClosed === true) {
      // A connection that was closed while it renewed its login could otherwise open again.
      link?.closing.abort()
      const closing = new AbortController()
      const { settings } = this
      const node = NodeConnection.open(
        address,
        settings,
        settings.requestTimeoutMs,
        closing.signal,
        (send) => this.#checkNode(address, send),
      )
      this.#links.set(key, (link = { node, closing }))
    }
    try {
      link.opened = await link.node
    } catch (error) {
      if (this.#links.get(key) === link) this.#links.delete(key)
      throw error
    }
    link.opened.maxInFlight = MAX_IN_FLIGHT
    link.opened.onThrottle = this.#noteThrottle
    return link.opened
  }

  /**
   * Throws if a new connection leads to another cluster, or through a tunnel to another broker. A
   * failing broker returns no cluster id, and is accepted.
   */
  async #checkNode(address: Address, send: Parameters<NodeCheck>[0]): Promise<void> {
    const metadata = await send(METADATA, metadataRequest([]))
    const { clusterId } = metadata
    if (clusterId) {
      const answered = { address: formatHostPort(address), clusterId }
      this.#first ??= answered
      if (clusterId !== this.#first.clusterId)
        throw otherClusterError(this.#first, answered, this.#routeHint(address))
    }
    this.#reached.add(formatHostPort(address))
    if (this.#brokers.size === 0) this.#updateBrokers(metadata)
    if (this.#routes.routes.length === 0) return
    const note = unusedRoutesNote(this.#routes, this.bootstrap, metadata)
    if (note !== undefined) this.#onNote?.(note)
    await checkBrokerId(send, this.#routes, address, metadata)
  }

  #updateBrokers({ brokers }: MetadataResponse): void {
    for (const { nodeId, host, port } of brokers) {
      this.#brokers.set(nodeId, { host, port })
      this.#candidates.set(formatHostPort({ host, port }), { host, port })
    }
  }

  #tryLast(address: Address): void {
    this.#candidates.delete(formatHostPort(address))
    this.#candidates.set(formatHostPort(address), address)
  }

  /** Combines the failures at all addresses into one error. */
  #noneAnswers(failures: readonly KafkatsError[], hint?: string): KafkatsError {
    const messages = failures.map(({ message }) => message)
    const message =
      messages.length === 1
        ? messages.join()
        : `${this.bootstrap} does not answer at any address: ${messages.join('; ')}`
    return new BrokerUnreachableError(message, { cause: failures[0]?.cause, hint })
  }
}

/** Connects to a cluster while `work` runs. Throws as {@link Cluster.connect}. */
export async function withCluster<T>(
  options: ClusterClientOptions,
  work: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  return closeAfter(await Cluster.connect(options), work)
}

const NO_TOPIC = {
  errorCode: ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
  partitions: [],
  topicId: ZERO_UUID,
}
/** How long a broker may take to create a topic. */
const CREATION_MS = 5000

/**
 * Builds a Metadata request.
 * @param topics the names of the topics, or null for all topics
 */
export function metadataRequest(topics: readonly string[] | null, create = false): MetadataRequest {
  return {
    topics: topics?.map((name) => ({ topicId: ZERO_UUID, name })) ?? null,
    allowAutoTopicCreation: create,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  }
}

export function isRetriable(error: KafkatsError): boolean {
  if (error instanceof BrokerUnreachableError) return !isCertificateProblem(error)
  if (!(error instanceof BrokerRefusedError) || error.kafkaError === undefined) return false
  return RETRIABLE_ERRORS.has(error.kafkaError) && !(error instanceof TopicGoneError)
}

function isUnknownTopic(error: unknown): error is KafkatsError {
  return error instanceof KafkatsError && error.kafkaError === 'UNKNOWN_TOPIC_OR_PARTITION'
}

/** Copies an error of a broker or a connection, with another message and hint. */
export function reworded(
  error: KafkatsError,
  message: string,
  hint: string | undefined,
): KafkatsError {
  const { kafkaError, offset, cause } = error
  const Kind = error instanceof BrokerUnreachableError ? BrokerUnreachableError : BrokerRefusedError
  return new Kind(message, { kafkaError, offset, cause, hint })
}
