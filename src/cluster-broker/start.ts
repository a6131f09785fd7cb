import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Credentials, secureContextOf } from '../client/credentials.ts'
import type { Address } from '../client/node-connection.ts'
import { refusal } from '../client/refusal.ts'
import { InvalidConfigError, StorageIoError } from '../errors.ts'
import { messageOf } from '../platform/system-errors.ts'
import { BackgroundWork } from '../server/scheduling/background-work.ts'
import { Broker } from '../server/broker.ts'
import type { BrokerOptions } from '../server/broker-options.ts'
import { sharesOf } from '../server/listen.ts'
import { BrokerConfig } from '../server/config/broker-config.ts'
import { checkBrokerSettings } from '../server/config/broker-config-table.ts'
import { GroupCoordinator } from '../server/groups/coordinator.ts'
import { OFFSETS_TOPIC } from '../server/groups/log.ts'
import type { BrokerServices } from '../server/services.ts'
import { apiHandlers } from '../server/handlers/index.ts'
import { Interceptors } from '../server/interceptors/interceptors.ts'
import { RequestDispatcher } from '../server/network/request-dispatcher.ts'
import { authenticationOf } from '../server/security/authentication.ts'
import { checkListener } from '../server/security/listener-rules.ts'
import { saltSecret } from '../server/security/salt-secret.ts'
import { storedVerifiers } from '../server/security/stored-verifiers.ts'
import { clientQuotas } from '../server/quotas/client-quotas.ts'
import { fetchSessionsOf } from '../server/replicas/fetch-session.ts'
import { ReplicaManager } from '../server/replicas/replica-manager.ts'
import { eachInSteps, type Steps } from '../concurrency/steps.ts'
import { ConfigDescriber } from '../server/topics/config-description.ts'
import { ConfigManager } from '../server/topics/config-manager.ts'
import { TopicManager } from '../server/topics/topic-manager.ts'
import { usableTopicProperties } from '../server/topics/usable-configs.ts'
import { TransactionCoordinator } from '../server/transactions/coordinator.ts'
import { TRANSACTIONS_TOPIC } from '../server/transactions/log.ts'
import type { WriteMarkers } from '../server/transactions/markers.ts'
import { TransactionVerification } from '../server/transactions/verification.ts'
import {
  diskFileSystem,
  isOutOfDescriptors,
  isOutOfSpace,
  ensureNoBroker,
  LogDirectories,
  META_PROPERTIES_NAME,
  parseLogConfig,
  type TopicPartition,
  writeMetaProperties,
} from '../storage/index.ts'
import type { Authorizer } from '../server/security/authorizer.ts'
import { authorizerOf, refuseNewLists } from './authorization.ts'
import { ControllerChannel } from './controller-channel.ts'
import { AssignmentsManager } from './assignments-manager.ts'
import { respondingWhenReplicated } from './coordinator-responses.ts'
import { coordinatorsHandler } from './coordinators.ts'
import {
  type NamedListener,
  openPendingListener,
  type PendingListener,
} from './pending-listener.ts'
import { ReplicaFetcherManager } from './replica-fetcher-manager.ts'
import { forwardingHandlers } from './forwarding.ts'
import { identitiesOf, refuseControllersId, refuseMissingDisk, stoppedEpoch } from './identity.ts'
import { AlterPartitionManager } from './alter-partition-manager.ts'
import { BrokerConnections } from './broker-connections.ts'
import { markersToLeaders } from './markers.ts'
import { type ClusterImage, ObservedMetadata } from './metadata.ts'
import { AutoTopicCreationManager } from './auto-topic-creation-manager.ts'
import { ClusterNodes } from './nodes.ts'
import { reportIfSlow } from './report-if-slow.ts'
import { ProducerIds } from './producer-ids.ts'
import { BrokerLifecycleManager } from './broker-lifecycle-manager.ts'
import { replicationMetrics } from './replication-metrics.ts'
import { Roles } from './roles.ts'
import { protectionOf } from './security-protocol.ts'
import { clusterCoordinator } from './verification.ts'

export interface ClusterBrokerOptions extends Pick<
  BrokerOptions,
  | 'advertised'
  | 'allowAnonymous'
  | 'brokerConfig'
  | 'config'
  | 'dir'
  | 'host'
  | 'onFailure'
  | 'onTaskFailure'
  | 'onWritability'
  | 'port'
  | 'sasl'
  | 'tls'
> {
  /** Addresses of controllers to ask first. */
  readonly controllers: readonly Address[]
  /** No other node of the cluster may have it. */
  readonly nodeId: number
  /** Further log directories. */
  readonly moreDirs?: readonly string[] | undefined
  readonly rack?: string | undefined
  /** `inter.broker.listener.name`, as all brokers of the cluster have it; the name of its security protocol unless given. */
  readonly listenerName?: string | undefined
  /** Further listeners, for clients that do not use that between brokers. */
  readonly clientListeners?: readonly NamedListener[] | undefined
  /** How to log in to the other nodes. Then the listener takes logins, too, of `sasl` and of the users in the metadata. */
  readonly credentials?: Credentials | undefined
  /** The same for the controllers, whose listener may be protected in another way; as for brokers unless given. */
  readonly controllerCredentials?: Credentials | undefined
  /** Called with what the start waits for, if that takes long. */
  readonly onWait?: ((reason: string) => void) | undefined
  /** Called once if the broker cannot go on, because its disk fails or it may not serve the cluster any more: close it. */
  readonly onFatal?: ((error: unknown) => void) | undefined
}

/** How long the controllers may take for one request of a client. */
const FORWARDING_MS = 60_000

/** Has consumers read from a follower in their rack. */
const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/** Leaders wait 30 s for their replicas before they answer. Never below Kafka's 30 s: a marker that is given up may still arrive. */
const MARKERS_MS = 35_000
/** Of `__consumer_offsets`, read for the deletion of a topic while the next change of the metadata waits. */
const DELETION_SLICES = 100

/**
 * Starts a broker of a cluster whose controllers are Kafka's: it registers, leads and follows partitions as they decide, and passes
 * on to them what they decide. `close()` lets them move what it leads first.
 *
 * Kafka: core/server/BrokerServer.scala
 * @throws InvalidArgumentError, BrokerUnreachableError, BrokerRefusedError before anything in the directory has changed
 */
export async function startClusterBroker(options: ClusterBrokerOptions): Promise<Broker> {
  const { dir, nodeId, controllers } = options
  const { onTaskFailure = () => undefined, onWait = () => undefined } = options
  const { credentials = {}, controllerCredentials = credentials } = options
  const { protocol, sasl } = protectionOf(options, credentials)
  const { listenerName = protocol } = options
  const startedAt = performance.now()
  const config = new BrokerConfig(options.brokerConfig, options.config)
  checkBrokerSettings(config.given)
  parseLogConfig(config.topicDefaults)
  checkSelector(config)
  // While no client waits.
  if (credentials.tlsCa !== undefined) secureContextOf(credentials.tlsCa)
  const { host, port, advertised, allowAnonymous, tls } = options
  const listeners: readonly NamedListener[] = [
    { host, port, advertised, allowAnonymous, tls, sasl, name: listenerName },
    ...(options.clientListeners ?? []),
  ]
  for (const each of listeners) {
    checkListener({
      host: each.host ?? '127.0.0.1',
      isAdvertised: each.advertised !== undefined,
      hasUsers: each.sasl !== undefined,
      allowAnonymous: allowAnonymous === true || each.allowAnonymous === true,
    })
  }
  const failed = (task: string) => (error: unknown) => onTaskFailure(task, error)
  let hasFailed = false
  const fatal = (error: unknown): void => {
    if (!hasFailed) options.onFatal?.(error)
    hasFailed = true
  }
  const metadata = await reportIfSlow(
    ObservedMetadata.open({
      ...controllerCredentials,
      controllers,
      nodeId,
      onFailure: failed('metadata'),
    }),
    () => 'waiting for the metadata of the cluster',
    onWait,
  )
  const toClose: (() => unknown)[] = [() => metadata.close()]
  try {
    config.useDynamic(() => metadata.image.brokerConfigs)
    const dirs = [dir, ...(options.moreDirs ?? [])]
    const roots = identitiesOf(dirs, metadata.clusterId, nodeId)
    refuseMissingDisk(roots, metadata.now)
    // Or the controllers would refuse a second broker of this id, after a minute.
    for (const root of dirs) if (diskFileSystem.exists(root)) ensureNoBroker(diskFileSystem, root)
    const leader = (): Address | undefined => metadata.controller
    const controllerLinks: ControllerChannel[] = []
    const closeLinks = (): Promise<unknown> =>
      Promise.all(controllerLinks.map((link) => link.close()))
    toClose.push(closeLinks)
    const linkFor = (timeoutMs?: number): ControllerChannel => {
      const link = new ControllerChannel(leader, controllerCredentials, { timeoutMs })
      controllerLinks.push(link)
      return link
    }
    await refuseControllersId(nodeId, metadata.controllerIds, linkFor())
    const authorizer = await authorizerOf(config, () => metadata.now, linkFor())
    const entrances: PendingListener[] = []
    toClose.push(() => Promise.all(entrances.map((entrance) => entrance.close())))
    const shares = sharesOf(config, listeners.length)
    for (const each of listeners) {
      const { onFailure } = options
      const observed = { ...each, onFailure, onTaskFailure }
      entrances.push(await openPendingListener(observed, config, shares))
    }
    const registration = await BrokerLifecycleManager.make({
      link: linkFor(),
      nodeId,
      clusterId: metadata.clusterId,
      directoryIds: roots.map(({ directoryId }) => directoryId),
      listeners: entrances.map(({ registered }) => registered),
      rack: options.rack ?? null,
      previousBrokerEpoch: stoppedEpoch(dirs),
      heartbeatMs: config.number('broker.heartbeat.interval.ms'),
      appliedOffset: () => metadata.lastOffset,
      onFailure: failed('heartbeat'),
      onWait,
    })
    toClose.push(() => registration.stop())
    const { brokerEpoch } = registration
    metadata.brokerEpoch = brokerEpoch
    metadata.follow()
    await registration.catchUp()

    const logOptions = {
      areReplicas: true,
      backgroundSync: true,
      onSegmentLimit: failed('segments'),
      onLateFailure: (name: string, failure: unknown): void => replicas.failed(name, failure),
      configOf: (topic: string) =>
        usableTopicProperties(config, metadata.image.topicConfigs.get(topic), topic),
      dedupeBufferBytes: config.number('log.cleaner.dedupe.buffer.size'),
      producerIdExpirationMs: () => BigInt(config.number('producer.id.expiration.ms')),
    }
    const logs = LogDirectories.open(roots, logOptions, brokerEpoch)
    const recovered = !logs.wasClosedCleanly && logs.logs.size + logs.offline.size > 0
    toClose.push(() => logs.close({ brokerEpoch }))
    refuseDamaged(logs)
    for (const { failure } of logs.directories)
      if (failure) onTaskFailure('log directories', failure)
    registration.directoriesFailed(logs.failedIds)
    for (const root of roots.filter(({ isNew }) => isNew)) {
      const path = join(root.path, META_PROPERTIES_NAME)
      writeMetaProperties(diskFileSystem, path, root, Date.now())
    }
    let dropOffline = (): void => undefined
    // As a Kafka whose log directory fails: other replicas can lead what is in it. Without another directory this broker is of no use.
    const diskFailed = (error: unknown, partition?: TopicPartition): void => {
      const { length } = logs.failedIds
      if (!logs.fail(error, partition)) {
        fatal(error)
        return
      }
      if (logs.failedIds.length === length) return
      onTaskFailure('log directories', logs.directories.findLast(({ failure }) => failure)?.failure)
      registration.directoriesFailed(logs.failedIds)
      dropOffline()
    }
    const replicas = new ReplicaManager(
      logs,
      () => metadata.image,
      (name, failure) => {
        options.onWritability?.(name, failure)
        const partition = logs.logs.get(name)
        if (failure !== undefined && partition !== undefined) diskFailed(failure, partition)
      },
    )
    replicas.onReadFailure = (partition, error) => diskFailed(error, partition)
    const now = (): ClusterImage => metadata.now
    // A question must not wait behind a fetch that waits for records.
    const questions = new BrokerConnections(now, listenerName, credentials)
    // Nor behind markers, which wait for replicas.
    const markerLinks = new BrokerConnections(now, listenerName, credentials, {
      answerMs: MARKERS_MS,
    })
    const isrChanges = new AlterPartitionManager({
      link: linkFor(),
      nodeId,
      brokerEpoch: () => brokerEpoch,
      onFailure: failed('in-sync replicas'),
    })
    const assignments = new AssignmentsManager({
      link: linkFor(),
      brokerId: nodeId,
      brokerEpoch,
      onFailure: failed('log directories'),
    })
    toClose.push(() => assignments.stop())
    const link = linkFor(FORWARDING_MS)
    await link.connect()
    const missing = new AutoTopicCreationManager({
      link,
      config,
      onFailure: failed('missing topics'),
    })
    const markers = markersToLeaders({ now, links: markerLinks, nodeId, own: () => services })
    const services: BrokerServices = servicesOf({
      ...{ config, metadata, logs, replicas, questions, writeMarkers: markers.write, missing },
      ...{ options, listenerName },
      // Producer ids must not wait behind the requests of clients.
      producerIdLink: linkFor(FORWARDING_MS),
      authorizer,
    })
    toClose.push(() => {
      services.groups.close()
      services.transactions.close()
      return Promise.all([questions.close(), markerLinks.close()])
    })
    const roles = new Roles(metadata.now, {
      nodeId,
      brokerEpoch,
      config,
      logs,
      replicas,
      fetchers: new ReplicaFetcherManager(
        { replicaId: nodeId, replicaEpoch: brokerEpoch },
        (pause) => new BrokerConnections(now, listenerName, credentials, { pause }),
        failed('replica fetcher'),
      ),
      isrChanges,
      onFailure: onTaskFailure,
      onDiskFailure: diskFailed,
      onPlaced: (assignment) => assignments.report(assignment),
      onLeaderChange: (topic, partition) => {
        if (topic === OFFSETS_TOPIC) services.groups.leaderChanged(partition)
        if (topic === TRANSACTIONS_TOPIC) services.transactions.leaderChanged(partition)
      },
    })
    toClose.push(() => roles.stop())
    dropOffline = () => roles.dropOffline()
    replicas.followers = roles.led
    let before: ClusterImage | undefined
    let deleted: string[] = []
    const findDeleted = ({ image }: ClusterImage): Steps<void> => {
      deleted = []
      return eachInSteps(before?.image.topics.values() ?? [], ({ name, topicId }) => {
        if (!image.topicsById.has(topicId)) deleted.push(name)
      })
    }
    const takeOver = function* (now: ClusterImage, deletion: Iterable<void>): Steps<void> {
      if ((now.brokers.get(nodeId)?.brokerEpoch ?? brokerEpoch) > brokerEpoch) {
        // The roles in the metadata are the other one's, and there is nothing to hand over.
        replicas.followers = new Map()
        void registration.stop()
        fatal(refusal('STALE_BROKER_EPOCH', `another broker has registered as node ${nodeId}`))
        return
      }
      try {
        if (authorizer === undefined) refuseNewLists(now)
      } catch (error) {
        fatal(error)
      }
      questions.dropOutdated()
      // Clients see the new settings already, and thousands of new logs take many seconds.
      yield* roles.configure(before, now)
      yield* roles.apply(now, before === undefined)
      yield* markers.metadataChanged()
      yield* eachInSteps(deleted, (name) => replicas.traffic.removed(name))
      yield* deletion
      before = now
    }
    metadata.publishTo(
      // Before any client sees a topic that has got the name of a deleted one.
      (now) => takeOver(now, services.groups.topicsDeleted(deleted, DELETION_SLICES)),
      findDeleted,
    )
    const interceptors = new Interceptors()
    const dispatcherOf = ({ options: own }: PendingListener): RequestDispatcher => {
      const { name } = own
      const others = [
        ...forwardingHandlers(link, () => metadata.image),
        coordinatorsHandler({ now, listenerName: name, missing }),
      ]
      const gate = authenticationOf(
        { ...own, onFailure: options.onFailure },
        config.number('socket.request.max.bytes'),
        () => ({
          saltSecret: saltSecret(dir, { readOnly: false }),
          stored: storedVerifiers(() => metadata.image),
        }),
      )
      // Clients hear of the other brokers' listeners of the same name.
      const node = { ...services.node, listenerName: name }
      const seen = { ...services, node, nodes: new ClusterNodes(now, name) }
      const handlers = apiHandlers(seen, gate, others)
      return new RequestDispatcher(respondingWhenReplicated(handlers, services), {
        gate,
        interceptors,
        authorizer,
      })
    }
    services.groups.start()
    services.transactions.start()
    await registration.enterService()
    await metadata.untilUnfenced()
    const [entrance, ...moreEntrances] = entrances.map((each) => each.serve(dispatcherOf(each)))
    assert(entrance !== undefined)
    const background = BackgroundWork.start({
      logs,
      config,
      readOnly: false,
      codecs: replicas.codecs,
      // A log that was repaired may lack what its followers have.
      *reopenFailed(): Steps<void> {
        for (const managed of logs.logs.values()) {
          yield
          const { isOpen, dir: file } = managed.log
          if (isOpen) continue
          diskFailed(new StorageIoError(`an earlier write to ${file} failed`, { file }), managed)
        }
      },
      onFailure: (task, error) => {
        onTaskFailure(task, error)
        // Its copy was taken back. Each start would fail in the same way.
        if (task === 'compaction' && isOutOfSpace(error)) return
        if (error instanceof StorageIoError && !isOutOfDescriptors(error)) diskFailed(error)
      },
    })
    return Broker.of({
      services,
      logs,
      ...entrance,
      moreEntrances,
      background,
      interceptors,
      openMs: performance.now() - startedAt,
      recovered,
      notes: notesOn(metadata.now),
      losses: [],
      onClosed: undefined,
      metrics: () => replicationMetrics(roles, logs),
      leave: async () => {
        roles.isLeaving = true
        await registration.leaveService()
        isrChanges.stop()
        assignments.stop()
        await roles.stop().catch(failed('replicas'))
        await Promise.all([questions.close(), markerLinks.close()])
        const stopped = registration.stop()
        await closeLinks()
        await stopped
      },
    })
  } catch (error) {
    // On a full disk the logs fail to close, too. Whatever stays open keeps the process alive.
    for (const close of toClose.reverse()) await Promise.resolve().then(close).catch(failed('stop'))
    throw error
  }
}

function servicesOf(parts: {
  readonly config: BrokerConfig
  readonly metadata: ObservedMetadata
  readonly logs: LogDirectories
  readonly replicas: ReplicaManager
  readonly questions: BrokerConnections
  readonly writeMarkers: WriteMarkers
  readonly producerIdLink: ControllerChannel
  readonly missing: AutoTopicCreationManager
  readonly options: ClusterBrokerOptions
  readonly listenerName: string
  readonly authorizer: Authorizer | undefined
}): BrokerServices {
  const { config, metadata, logs, replicas, questions, writeMarkers, options } = parts
  const image = (): ObservedMetadata['image'] => metadata.image
  const onFailure = (error: unknown): void => options.onTaskFailure?.('coordinators', error)
  const producerIds = new ProducerIds(
    parts.producerIdLink,
    () => ({ brokerId: options.nodeId, brokerEpoch: metadata.brokerEpoch }),
    onFailure,
  )
  const metadataOffset = (): bigint => metadata.lastOffset
  const common = { config, replicas, image, metadataOffset, readOnly: false, onFailure }
  const groups = new GroupCoordinator(common)
  const transactions = new TransactionCoordinator({ ...common, producerIds, groups, writeMarkers })
  return {
    authorizer: parts.authorizer,
    config,
    configs: new ConfigManager({ config, metadata, logs }),
    descriptions: new ConfigDescriber(config, image),
    logs,
    lenientReplication: false,
    metadata,
    nodes: new ClusterNodes(() => metadata.now, parts.listenerName),
    replicas,
    topics: new TopicManager({ metadata, logs, replicas, config, controllers: parts.missing }),
    fetchSessions: fetchSessionsOf(config),
    quotas: clientQuotas(config, image),
    producerIds,
    groups,
    transactions,
    node: { roles: 'broker', listenerName: parts.listenerName },
    verification: new TransactionVerification(
      clusterCoordinator(() => metadata.now, questions, { replicas, transactions }),
      config,
    ),
    readOnly: false,
  }
}

/** @throws InvalidConfigError for a class that is not Kafka's own */
function checkSelector(config: BrokerConfig): void {
  const name = config.get('replica.selector.class')
  if (name === '' || name === RACK_AWARE) return
  throw new InvalidConfigError(
    `replica.selector.class is ${name}, of which kafkats knows nothing: it has ${RACK_AWARE}`,
  )
}

/**
 * Gives up directories that are too full for a recovery, while another is left. For other logs that are offline Kafka stops, too: it
 * would be asked to lead what it does not have.
 * @throws StorageIoError
 */
function refuseDamaged(logs: LogDirectories): void {
  const damaged = [...logs.offline.values()].find(
    (log) => !(isOutOfSpace(log.error) && logs.fail(log.error)),
  )
  while (logs.takeOffline().length > 0);
  if (damaged === undefined) return
  const { dir, error } = damaged
  throw new StorageIoError(`${dir} cannot be opened: ${messageOf(error)}`, {
    file: dir,
    cause: error,
    hint: isOutOfSpace(error)
      ? 'free some space on that disk, and start again'
      : 'move the directory out of the log directory: this broker then copies the partition from the other replicas',
  })
}

/** Client quotas of Kafka's brokers that are not enforced here. */
const WITHOUT_EFFECT = ['request_percentage', 'connection_creation_rate'] as const

function notesOn({ image }: ClusterImage): readonly string[] {
  const quotas = [...image.clientQuotas.values()]
  const found = WITHOUT_EFFECT.filter((name) => quotas.some(({ values }) => values.has(name)))
  if (found.length === 0) return []
  return [`the cluster has client quotas that have no effect at this broker: ${found.join(', ')}`]
}
