import { join } from 'node:path'
import { createSecureContext, type SecureVersion } from 'node:tls'
import {
  type BrokerLogs,
  type ConfigProperties,
  descriptorShares,
  diskFileSystem,
  LogManager,
  type LogManagerOptions,
  parseLogConfig,
  UntouchedFileSystem,
} from '../storage/index.ts'
import { InvalidConfigError } from '../errors.ts'
import type { ApiName } from '../protocol/api-keys.ts'
import type { Clock } from './clock.ts'
import { BackgroundWork } from './background-work.ts'
import { checkBrokerSettings } from './config/broker-config-table.ts'
import { BrokerConfig } from './config/broker-config.ts'
import type { BrokerServices } from './handlers/broker-services.ts'
import { ConfigDescriber } from './topics/config-description.ts'
import { ConfigManager } from './topics/config-manager.ts'
import type { Connection } from './network/connection.ts'
import { fetchSessionsOf } from './replicas/fetch-session.ts'
import { GroupCoordinator } from './groups/coordinator.ts'
import { apiHandlers } from './handlers/index.ts'
import { createFirstTopics, type FirstTopic } from './first-topics.ts'
import { MetricsEndpoint } from './metrics/endpoint.ts'
import { type BrokerCounts, brokerMetrics } from './metrics/broker.ts'
import type { Metric } from './metrics/text.ts'
import { Interceptors, type Interception, type Interceptor } from './network/interceptors.ts'
import { Listener, type Endpoint } from './network/listener.ts'
import { adoptFolders, imageOfFolders } from './metadata/folder-image.ts'
import { METADATA_FOLDER, readMetadataLog } from '../cluster/metadata/log.ts'
import { ReopeningMetadataStore } from './metadata/reopening-metadata-store.ts'
import { MetadataSnapshots } from './metadata/snapshots.ts'
import { KraftMetadataStore } from './metadata/kraft-metadata-store.ts'
import { MemoryMetadataStore } from './metadata/memory-metadata-store.ts'
import type { MetadataStore } from '../cluster/metadata/image.ts'
import { damagedMetadataNotes, metadataNotes, sideFileNotes } from './metadata/notes.ts'
import { readMetadata, readReadableMetadata } from '../cluster/metadata/read-metadata-image.ts'
import { levelOfRelease } from '../cluster/metadata/releases.ts'
import { ensureFree } from './network/free-address.ts'
import { OnlyNode } from './nodes.ts'
import { lossText, shortenedText, strayText } from './start/keep.ts'
import { FolderChangedError, openPlanned } from './start/open.ts'
import { planStart } from './start/plan.ts'
import { retentionNotes } from './start/retention.ts'
import { closeEach, openRest } from './start/turns.ts'
import { clientQuotas } from './quotas/client-quotas.ts'
import { ProducerIdManager } from './replicas/producer-id-manager.ts'
import { ReplicaManager, type PartitionObserver } from './replicas/manager.ts'
import { RequestBudget } from './network/request-budget.ts'
import { RequestDispatcher } from './network/request-dispatcher.ts'
import {
  authenticationOf,
  UNAUTHENTICATED_BUDGET_BYTES,
  UNAUTHENTICATED_FRAME_BYTES,
  type SaslOptions,
} from './security/authentication.ts'
import { securityProtocolOf } from './security/protocol.ts'
import { saltSecret } from './security/salt-secret.ts'
import { storedVerifiers } from './security/stored-verifiers.ts'
import { checkListener } from './security/listener-rules.ts'
import { TopicManager, topicProperties } from './topics/manager.ts'
import type { MarkerHold } from './transactions/completion.ts'
import { TransactionCoordinator } from './transactions/coordinator.ts'
import { ownCoordinator, TransactionVerification } from './transactions/verification.ts'

/** What a listener shows to clients that connect with TLS. */
export interface TlsIdentity {
  readonly cert: string | Buffer
  readonly key: string | Buffer
  /** Of an encrypted key. */
  readonly passphrase?: string | undefined
  readonly minVersion?: SecureVersion | undefined
}

export interface BrokerOptions {
  /** The data root; created if missing. */
  readonly dir: string
  /** 127.0.0.1 unless given. */
  readonly host?: string | undefined
  /** 9092 unless given; 0 takes a free port. */
  readonly port?: number | undefined
  /** The address that Metadata returns to clients; the bound address by default. */
  readonly advertised?: Endpoint | undefined
  /** Kafka's broker settings. */
  readonly brokerConfig?: ConfigProperties | undefined
  /** Defaults of topics, by their own names. */
  readonly config?: ConfigProperties | undefined
  /** Accept a replication factor above 1, as applications written for clusters ask for; a topic still has one replica. */
  readonly lenientReplication?: boolean | undefined
  /** The release of Kafka whose metadata.version a new folder gets, such as `4.1`; default: the newest. */
  readonly releaseVersion?: string | undefined
  /** `node.id`: of a new folder, 1 unless given; another folder must belong to it. */
  readonly nodeId?: number | undefined
  /** Nothing is written, and Produce is refused. Committed offsets are kept in memory only. */
  readonly readOnly?: boolean | undefined
  /** With `readOnly`: also serve records after the checkpointed high watermark, which other replicas may not have had. */
  readonly toEnd?: boolean | undefined
  /** Certificate chain and key in PEM; without it clients connect without TLS. */
  readonly tls?: TlsIdentity | undefined
  /** Without it every client may connect. */
  readonly sasl?: SaslOptions | undefined
  /** Needed for a host that others can reach, without `sasl`. */
  readonly allowAnonymous?: boolean | undefined
  /**
   * Start even if more records are lost than kept, by damage or because no topic claims their folders; otherwise
   * that is refused, and nothing is changed.
   */
  readonly acceptLoss?: boolean | undefined
  /** Keep what recovery cuts from logs, in the folder of the partition; true by default. */
  readonly backup?: boolean | undefined
  /** Created at the start if missing. */
  readonly topics?: Readonly<Record<string, FirstTopic>> | undefined
  /** The time that client quotas and the coordinators of groups and transactions go by; the machine's unless given. */
  readonly clock?: Clock | undefined
  /** Called with what a background task threw; the task runs again at its next time. */
  readonly onTaskFailure?: ((task: string, error: unknown) => void) | undefined
  /** Called when appends to a partition begin to fail on disk, and with undefined when they work again. */
  readonly onWritability?: PartitionObserver | undefined
  /**
   * Called for each partition of a large root that is found to be unservable after the start. Those that the start itself
   * has found are in `Broker.logs.offline`.
   */
  readonly onOffline?: ((partition: string, reason: unknown) => void) | undefined
  /** Called when everything is closed. */
  readonly onClosed?: (() => void) | undefined
  /** Called for each request that failed, which closes its connection. */
  readonly onFailure?: ((error: unknown, connection: Connection) => void) | undefined
}

const DEFAULT_HOST = '127.0.0.1'
const DEFAULT_PORT = 9092
const CLOSE_GRACE_MS = 5000
const STALLED_MS = 60_000
const UNKNOWN_TOPICS =
  'the settings of the topics are unknown, so retention is off for them, and only compaction was recognized'
/** To start over a folder that others write to. */
const MOST_ATTEMPTS = 3

/** A listener, and what answers its clients. */
export interface Entrance {
  readonly listener: Listener
  readonly dispatcher: RequestDispatcher
}

/** What a running broker consists of. */
export interface BrokerParts extends Entrance {
  readonly services: BrokerServices
  readonly logs: BrokerLogs
  /** Further listeners. */
  readonly moreEntrances?: readonly Entrance[] | undefined
  readonly background: BackgroundWork
  readonly interceptors: Interceptors
  readonly openMs: number
  readonly recovered: boolean
  readonly notes: readonly string[]
  readonly losses: readonly string[]
  readonly upcoming?: readonly string[]
  readonly onClosed: (() => void) | undefined
  /** What a member of a cluster adds to the broker's metrics. */
  readonly metrics?: (() => Iterable<Metric>) | undefined
  /** What a member of a cluster does first when it stops, while it still serves. */
  readonly leave?: (() => Promise<void>) | undefined
}

/** A running broker over a data root. */
export class Broker {
  readonly services: BrokerServices
  readonly #logs: BrokerLogs
  readonly #listener: Listener
  readonly #entrances: readonly Entrance[]
  readonly #background: BackgroundWork
  #metrics: MetricsEndpoint | undefined
  readonly #interceptors: Interceptors
  readonly #onClosed: (() => void) | undefined
  readonly #leave: () => Promise<void>
  readonly #ownMetrics: () => Iterable<Metric>
  #closing: Promise<void> | undefined
  /** How long opening took, recovery included. */
  readonly openMs: number
  /** The folder had logs, and was not closed cleanly. */
  readonly recovered: boolean
  /** What an operator should know of the opened folder, one sentence each. */
  readonly notes: readonly string[]
  /** What the start took from logs, and which folders it set aside, one sentence each. */
  readonly losses: readonly string[]
  /** What the broker will soon delete that an operator may want to keep, one sentence each. */
  readonly upcoming: readonly string[]

  private constructor(options: BrokerParts) {
    this.services = options.services
    this.#logs = options.logs
    this.#listener = options.listener
    this.#entrances = [options, ...(options.moreEntrances ?? [])]
    this.#background = options.background
    this.#interceptors = options.interceptors
    this.#onClosed = options.onClosed
    this.#leave = options.leave ?? (() => Promise.resolve())
    this.#ownMetrics = options.metrics ?? (() => [])
    this.openMs = options.openMs
    this.recovered = options.recovered
    this.notes = options.notes
    this.losses = options.losses
    this.upcoming = options.upcoming ?? []
  }

  /** A broker whose parts were started already. */
  static of(parts: BrokerParts): Broker {
    return new Broker(parts)
  }

  /** The bound address. */
  get address(): Endpoint {
    return this.#listener.address
  }

  /** The logs of the data root. Those that could not be opened are {@link BrokerLogs.offline}. */
  get logs(): Pick<BrokerLogs, 'root' | 'logs' | 'offline' | 'opened' | 'wasClosedCleanly'> {
    return this.#logs
  }

  /**
   * Puts a function between the requests of an api and their handler: it may observe, delay or fail a request, or end its
   * connection.
   */
  intercept<A extends ApiName>(api: A, fn: Interceptor<A>): Interception {
    return this.#interceptors.add(api, fn)
  }

  /** For tests: transactions that are committed or aborted get no markers until the returned hold is released. */
  holdMarkers(): MarkerHold {
    return this.services.transactions.holdMarkers()
  }

  /**
   * For tests: aborts an open transaction as if its time were over, which fences the producer.
   * @returns false if the id has no open transaction
   */
  timeOutTransaction(transactionalId: string): boolean {
    return this.services.transactions.timeOut(transactionalId)
  }

  /**
   * For tests: the members of a group divide its topics anew, as after a change of its members.
   * @returns false if the group has no members, or is rebalancing already
   */
  rebalanceGroup(groupId: string): boolean {
    return this.services.groups.rebalance(groupId)
  }

  /**
   * Serves `/metrics` in Prometheus' text format, and `/health`, until the broker is closed.
   * @returns the bound address; port 0 takes a free one. Rejects with the system's error, such as EADDRINUSE
   */
  async serveMetrics(address: Endpoint): Promise<Endpoint> {
    this.#metrics = await MetricsEndpoint.open(address, async () => {
      await openRest(this.#logs)
      return [...brokerMetrics(this.services, countsOf(this.#entrances)), ...this.#ownMetrics()]
    })
    return this.#metrics.address
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * Recovers what a crash left, binds the address and begins to serve. Of many logs, those that lose nothing are opened afterwards, in
   * the background, or when a client asks for them.
   */
  static async start(options: BrokerOptions): Promise<Broker> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await Broker.#start(options)
      } catch (error) {
        if (!(error instanceof FolderChangedError) || attempt === MOST_ATTEMPTS) throw error
      }
    }
  }

  static async #start(options: BrokerOptions): Promise<Broker> {
    const config = new BrokerConfig(options.brokerConfig, options.config)
    checkBrokerSettings(config.given)
    parseLogConfig(config.topicDefaults)
    if (config.get('authorizer.class.name') !== '') {
      throw new InvalidConfigError('only a broker of a cluster has an authorizer', {
        hint: 'without authorizer.class.name every user may do everything',
      })
    }
    const readOnly = options.readOnly === true
    checkListener({
      host: options.host ?? DEFAULT_HOST,
      isAdvertised: options.advertised !== undefined,
      hasUsers: options.sasl !== undefined,
      allowAnonymous: options.allowAnonymous === true,
    })
    if (options.tls !== undefined) createSecureContext(options.tls)
    const startedAt = performance.now()
    await ensureFree({ host: options.host ?? DEFAULT_HOST, port: options.port ?? DEFAULT_PORT })
    const { nodeId, releaseVersion, topics = {} } = options
    const level = releaseVersion === undefined ? undefined : levelOfRelease(releaseVersion)
    const disk = new UntouchedFileSystem(diskFileSystem)
    // Read before the store is opened, so that logs open with their topics' settings.
    const metadataLog = readOnly ? undefined : readMetadataLog(disk, options.dir)
    const readable = readOnly
      ? readReadableMetadata(options.dir)
      : { found: readMetadata(options.dir, disk, metadataLog), notes: [], error: undefined }
    const found = readable.found?.image
    let metadata: MetadataStore | undefined
    let isOpen = false
    let onLateFailure: LogManagerOptions['onLateFailure']
    const noConfigs: ReadonlyMap<string, string> = new Map()
    config.useDynamic(() => (metadata?.image ?? found)?.brokerConfigs ?? noConfigs)
    const logOptions: LogManagerOptions = {
      readOnly,
      syncsAside: true,
      onCrowded: (notice) => options.onTaskFailure?.('segments', notice),
      toEnd: options.toEnd,
      configOf: (topic) =>
        topicProperties(config, (metadata?.image ?? found)?.topicConfigs.get(topic), topic),
      dedupeBufferBytes: config.number('log.cleaner.dedupe.buffer.size'),
      onLateFailure: (name, failure) => onLateFailure?.(name, failure),
    }
    // Refuses a folder before anything of it changes.
    const plan = readOnly
      ? undefined
      : planStart(options.dir, {
          config,
          metadataLog,
          logs: logOptions,
          level,
          nodeId,
          topics,
          acceptLoss: options.acceptLoss === true,
          disk,
        })
    const { logs, kept } =
      plan === undefined
        ? { logs: LogManager.open(options.dir, logOptions), kept: new Map<string, string>() }
        : openPlanned(options.dir, plan, {
            logs: logOptions,
            disk,
            backup: options.backup !== false,
          })
    const recovered = !logs.wasClosedCleanly && logs.logs.size + logs.offline.size > 0
    try {
      const store: MetadataStore = readOnly
        ? new MemoryMetadataStore(found ?? imageOfFolders(logs))
        : ReopeningMetadataStore.open(
            {
              open: (isFirst) =>
                KraftMetadataStore.open(options.dir, {
                  known: isFirst ? { log: metadataLog } : undefined,
                  folders: () => adoptFolders(logs),
                  level,
                  nodeId,
                }),
              isThere: () => diskFileSystem.exists(join(options.dir, METADATA_FOLDER)),
            },
            found,
          )
      metadata = store
      const hasUnknownTopics = found === undefined && !readOnly && store.image.topics.size > 0
      if (hasUnknownTopics) {
        for (const [topic, configs] of store.image.topicConfigs) {
          logs.updateConfig(topic, topicProperties(config, configs, topic))
        }
      }
      const replicas = new ReplicaManager(logs, () => store.image, options.onWritability)
      const producerIds = new ProducerIdManager(store)
      const groups = new GroupCoordinator({
        config,
        replicas,
        image: () => store.image,
        metadataOffset: () => store.lastOffset ?? 0n,
        readOnly,
        clock: options.clock,
        onFailure: (error) => options.onTaskFailure?.('groups', error),
      })
      const transactions = new TransactionCoordinator({
        config,
        replicas,
        image: () => store.image,
        producerIds,
        groups,
        readOnly,
        clock: options.clock,
        onFailure: (error) => options.onTaskFailure?.('transactions', error),
      })
      const services: BrokerServices = {
        config,
        configs: new ConfigManager({ config, metadata: store, logs }),
        descriptions: new ConfigDescriber(config, () => store.image),
        logs,
        lenientReplication: options.lenientReplication === true,
        metadata: store,
        nodes: new OnlyNode(replicas, () => store.image),
        replicas,
        topics: new TopicManager({ metadata: store, logs, replicas, config }),
        fetchSessions: fetchSessionsOf(config),
        quotas: clientQuotas(config, () => store.image, options.clock),
        producerIds,
        groups,
        transactions,
        node: { roles: 'broker,controller', listenerName: securityProtocolOf(options) },
        verification: new TransactionVerification(ownCoordinator(transactions), config),
        readOnly,
      }
      services.topics.onDelete = ({ name }) => {
        replicas.traffic.removed(name)
        return groups.topicDeleted(name)
      }
      const strays = readOnly ? [] : services.topics.reconcile()
      createFirstTopics(services, topics)
      isOpen = true
      const openMs = performance.now() - startedAt
      const interceptors = new Interceptors()
      const gate = authenticationOf(options, config.number('socket.request.max.bytes'), () => ({
        saltSecret: saltSecret(options.dir, { readOnly }),
        stored: storedVerifiers(() => store.image),
      }))
      const dispatcher = new RequestDispatcher(apiHandlers(services, gate), { gate, interceptors })
      const listener = await listen(options, config, dispatcher)
      groups.start()
      transactions.start()
      onLateFailure = (name, failure) => {
        if (logs.offline.has(name)) options.onOffline?.(name, failure)
        else replicas.failed(name, failure)
      }
      void openRest(logs)
      const background = BackgroundWork.start({
        logs,
        config,
        readOnly,
        codecs: replicas.codecs,
        snapshots:
          store instanceof ReopeningMetadataStore
            ? new MetadataSnapshots({
                root: options.dir,
                store,
                bytesBetween: config.number('metadata.log.max.record.bytes.between.snapshots'),
                finishDeletions: () => services.topics.finishDeletions(),
              })
            : undefined,
        reopenFailed: function* () {
          if (store instanceof ReopeningMetadataStore) store.retry()
          yield* logs.reopenFailed((key, partition) => {
            groups.reopened(partition)
            replicas.reopened(key)
          })
          yield* services.topics.makeLackingLogs()
        },
        onFailure: options.onTaskFailure,
      })
      const { onClosed } = options
      const notes = [
        ...metadataNotes(options.dir, readable.found),
        ...damagedMetadataNotes(readable),
        ...(readOnly ? sideFileNotes(logs) : []),
        ...(hasUnknownTopics ? [UNKNOWN_TOPICS] : []),
      ]
      const losses = [
        ...(plan?.losses ?? []).map((loss) => lossText(loss, kept.get(loss.name))),
        ...(plan?.shortened ?? []).map(shortenedText),
        ...strays.map(strayText),
      ]
      const upcoming = readOnly ? [] : retentionNotes(logs, BigInt(Date.now()))
      return new Broker({
        services,
        logs,
        listener,
        dispatcher,
        background,
        interceptors,
        openMs,
        recovered,
        notes,
        losses,
        upcoming,
        onClosed,
      })
    } catch (error) {
      metadata?.close()
      // If only the address was taken, the next start need not recover.
      if (readOnly || isOpen) logs.close({ brokerEpoch: metadata?.brokerEpoch })
      else logs.abandon()
      throw error
    }
  }

  /** Answers the requests in progress, then flushes and closes everything, as a clean stop does. */
  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.#leave()
    const stopped = this.#background.stop()
    this.#interceptors.stop()
    const closed = Promise.all([
      ...this.#entrances.map(({ listener }) => listener.close(CLOSE_GRACE_MS)),
      this.#metrics?.close(),
      stopped,
    ])
    this.services.topics.close()
    this.services.groups.close()
    this.services.transactions.close()
    this.services.replicas.fetches.expireAll()
    await closed
    const { metadata } = this.services
    // Requests of clients that have gone may still be under way.
    if (metadata instanceof ReopeningMetadataStore) await metadata.endChanges()
    this.services.topics.close()
    this.services.replicas.close()
    try {
      metadata.close()
      // A sync that fails in another thread must be known before the stop counts as clean.
      for (const { log } of this.#logs.opened.values()) while (log.pending) await log.pending
      await closeEach(this.#logs)
    } finally {
      this.#logs.close({ brokerEpoch: metadata.brokerEpoch })
      this.#onClosed?.()
    }
  }
}

function countsOf(entrances: readonly Entrance[]): BrokerCounts {
  let connections = 0
  const requests = new Map<string, number>()
  for (const { listener, dispatcher } of entrances) {
    connections += listener.connections.size
    for (const [api, count] of dispatcher.requests) {
      requests.set(api, (requests.get(api) ?? 0) + count)
    }
  }
  return { connections, requests }
}

/** What the listeners of a broker share: the connections that there may be, in all and from an address, and the memory for requests. */
export interface ListenerShares {
  readonly count: number
  readonly perAddress: Map<string, number>
  readonly budget: RequestBudget
}

export function sharesOf(config: BrokerConfig, count: number): ListenerShares {
  const budget = new RequestBudget(config.number('queued.max.request.bytes'), {
    reserveBytes: config.number('socket.request.max.bytes'),
  })
  return { count, perAddress: new Map(), budget }
}

/** Binds the address and begins to accept clients. Rejects with the system's error, such as EADDRINUSE. */
export async function listen(
  options: Omit<BrokerOptions, 'dir'>,
  config: BrokerConfig,
  dispatcher: Pick<RequestDispatcher, 'dispatch'>,
  { count, perAddress, budget } = sharesOf(config, 1),
): Promise<Listener> {
  const maxConnections = Math.min(config.number('max.connections'), descriptorShares().connections)
  const listener: Listener = await Listener.open({
    host: options.host ?? DEFAULT_HOST,
    port: options.port ?? DEFAULT_PORT,
    advertised: options.advertised,
    tls: options.tls,
    limits: {
      maxFrameBytes:
        options.sasl === undefined
          ? config.number('socket.request.max.bytes')
          : UNAUTHENTICATED_FRAME_BYTES,
      idleMs: config.number('connections.max.idle.ms'),
      stalledMs: STALLED_MS,
    },
    // Clients can never take the descriptors that the logs need.
    maxConnections: Math.ceil(maxConnections / count),
    maxConnectionsPerAddress: config.number('max.connections.per.ip'),
    perAddress,
    budget,
    maxResponseBytes: config.number('kafkats.max.queued.response.bytes'),
    unauthenticatedBudget:
      options.sasl === undefined
        ? undefined
        : new RequestBudget(UNAUTHENTICATED_BUDGET_BYTES, {
            reserveBytes: UNAUTHENTICATED_FRAME_BYTES,
            maxWaiting: 0,
          }),
    handler: (frame, connection) => dispatcher.dispatch(frame, connection, listener.advertised),
    onFailure: options.onFailure,
    onListenerFailure: (error) => options.onTaskFailure?.('listener', error),
  })
  return listener
}
