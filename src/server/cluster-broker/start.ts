import assert from 'node:assert/strict'
import { performance } from '../../base/platform/timers.ts'
import { Broker } from '../broker.ts'
import { unusedNotes } from '../config/unused-configs.ts'
import { apiHandlers } from '../handlers/index.ts'
import { Interceptors } from '../interceptors/interceptors.ts'
import type { RequestDispatcher } from '../network/request-dispatcher.ts'
import { bindListeners, type ListenerSpec, type PendingListener } from '../pending-listener.ts'
import { DelayedFetch } from '../replicas/delayed-fetch.ts'
import { SECURITY_PROTOCOLS, securityProtocolOf } from '../security/protocol.ts'
import type { BrokerServices } from '../services.ts'
import { createDispatcher, logOptionsOf } from '../start/common.ts'
import { usableTopicProperties } from '../topics/usable-configs.ts'
import { diskFileSystem, ensureNoBroker, type LogManagerOptions } from '../../storage/index.ts'
import { authorizerOf } from './authorization.ts'
import { AutoTopicCreationManager } from './auto-topic-creation-manager.ts'
import { BrokerLifecycleManager } from './broker-lifecycle-manager.ts'
import type { ControllerChannel } from './controller-channel.ts'
import { Controllers } from './controllers.ts'
import { respondingWhenReplicated } from './coordinator-responses.ts'
import { coordinatorsHandler } from './coordinators.ts'
import { FORWARDING_MS, forwardingHandlers } from './forwarding.ts'
import {
  type IdentifiedDirectory,
  identitiesOf,
  refuseControllersId,
  refuseMissingDisk,
  cleanShutdownEpoch,
} from './identity.ts'
import { formatNewDirectories, openLogs, refuseDamaged } from './open-logs.ts'
import { publishMetadata } from './metadata-publisher.ts'
import type { ClusterImage } from './observed-metadata.ts'
import { ClusterNodes } from './nodes.ts'
import { type BrokerSetup, type ClusterBrokerOptions, setupOf } from './options.ts'
import { replicationMetrics } from './replication-metrics.ts'
import { Replication } from './replication.ts'

/**
 * Registers a function that closes something if the start fails. The functions run in reverse
 * order.
 */
type OnFailedStart = (close: () => unknown) => void

/** Client quotas that Kafka's brokers enforce and this one does not. */
const UNENFORCED_QUOTAS = ['request_percentage', 'connection_creation_rate'] as const

/**
 * Starts a broker of a KRaft cluster. It registers with the controllers, leads and follows partitions
 * as they decide, and forwards admin requests to them. `close()` performs a controlled shutdown.
 *
 * Kafka: core/server/BrokerServer.scala
 * @throws InvalidArgumentError, BrokerUnreachableError, BrokerRefusedError before anything in the directory has changed
 */
export async function startClusterBroker(options: ClusterBrokerOptions): Promise<Broker> {
  const setup = setupOf(options)
  const toClose: (() => unknown)[] = []
  try {
    return await start(setup, (close) => toClose.unshift(close))
  } catch (error) {
    // Failures of closing are only reported: on a full disk the logs fail to close too, and
    // anything that stayed open would keep the process alive.
    for (const close of toClose) await Promise.resolve().then(close).catch(setup.failed('stop'))
    throw error
  }
}

async function start(setup: BrokerSetup, onFailedStart: OnFailedStart): Promise<Broker> {
  const { options, config, failed } = setup
  const startedAt = performance.now()

  // 1. Read the metadata, and check that the directories and the node id fit the cluster.
  const controllers = await Controllers.connect(setup)
  const { metadata } = controllers
  onFailedStart(() => metadata.close())
  onFailedStart(() => controllers.closeChannels())
  config.useDynamic(() => metadata.image.brokerConfigs)
  setup.checkAccess({ configs: metadata.image.brokerConfigs })
  const directories = await identify(setup, controllers)
  const authorizer = await authorizerOf(config, () => metadata.now, controllers.newChannel())

  // 2. Bind the listeners, whose ports the registration names, and register.
  const pending = await bindListeners(setup.listeners, config, options)
  for (const { close } of pending) onFailedStart(close)
  const lifecycle = await register(setup, controllers, directories, pending)
  onFailedStart(() => lifecycle.stop())
  const { brokerEpoch } = lifecycle
  metadata.brokerEpoch = brokerEpoch
  metadata.follow()
  await lifecycle.catchUp()

  // 3. Open the logs with the configs of their topics.
  const logOptions: LogManagerOptions = {
    ...logOptionsOf(config, options),
    ...(options.fs && { fs: options.fs }),
    areReplicas: true,
    configOf: (topic) =>
      usableTopicProperties(config, metadata.image.topicConfigs.get(topic), topic),
    onLateFailure: (name, failure) => replication.services.replicas.failed(name, failure),
  }
  const backup = options.backup !== false
  const { logs, recovered, losses } = openLogs(directories, logOptions, { brokerEpoch, backup })
  onFailedStart(() => logs.close({ brokerEpoch }))
  refuseDamaged(logs)
  for (const { failure } of logs.directories) if (failure) failed('log directories')(failure)
  lifecycle.directoriesFailed(logs.failedIds)
  formatNewDirectories(options.fs ?? diskFileSystem, directories)

  // 4. Lead and follow partitions.
  const forwarding = controllers.newChannel(FORWARDING_MS)
  await forwarding.connect()
  const onFailure = failed('missing topics')
  const autoTopics = new AutoTopicCreationManager({ channel: forwarding, config, onFailure })
  const parts = { controllers, lifecycle, logs, autoTopics, authorizer }
  const replication: Replication = new Replication(setup, parts)
  const { services } = replication
  if (options.resetOffsets !== undefined) services.replicas.resetOffsets = options.resetOffsets
  onFailedStart(() => {
    services.groups.close()
    services.transactions.close()
    return replication.stop()
  })
  publishMetadata(metadata, setup, { lifecycle, replication })
  services.groups.start()
  services.transactions.start()

  // 5. Serve clients once the controllers have unfenced the broker.
  await lifecycle.unfence()
  await metadata.untilUnfenced()
  const interceptors = new Interceptors()
  const now = (): ClusterImage => metadata.now
  const shared = { now, services, forwarding, autoTopics, interceptors }
  const bound = pending.map((each) => each.serve(dispatcherOf(setup, each.options, shared)))
  const [main] = bound.splice(options.hidesInterBrokerListener === true ? 1 : 0, 1)
  assert(main !== undefined)
  return Broker.of({
    ...main,
    otherListeners: bound,
    services,
    logs,
    interceptors,
    recovered,
    background: replication.startBackgroundWork(),
    openMs: performance.now() - startedAt,
    notes: [...unusedNotes(config.given.keys()), ...notesOn(metadata.now)],
    losses: [...losses, ...replication.strays],
    onClosed: options.onClosed,
    metrics: () => replicationMetrics(replication.roles, logs),
    hurry: () => {
      lifecycle.hurry()
      services.replicas.purgatory.expireIf(
        (each) => each instanceof DelayedFetch && each.isOfFollower,
      )
    },
    handOver: () => {
      replication.roles.isShuttingDown = true
      return lifecycle.controlledShutdown()
    },
    leave: async () => {
      const stopped = Promise.all([lifecycle.stop(), replication.stop()])
      await controllers.closeChannels()
      await stopped
    },
  })
}

/**
 * Reads the identities of the log directories, and refuses those of another cluster, node or
 * running broker.
 */
async function identify(
  { config, dirs, nodeId }: BrokerSetup,
  controllers: Controllers,
): Promise<readonly IdentifiedDirectory[]> {
  const { metadata } = controllers
  const directories = identitiesOf(dirs, metadata.clusterId, nodeId)
  refuseMissingDisk(directories, metadata.now)
  // The controllers would refuse a second broker with this id too, but only after a minute.
  for (const dir of dirs) if (diskFileSystem.exists(dir)) ensureNoBroker(diskFileSystem, dir)
  const giveUpMs = config.number('initial.broker.registration.timeout.ms')
  await refuseControllersId(nodeId, metadata.controllerIds, controllers.newChannel(), giveUpMs)
  return directories
}

function register(
  { config, dirs, nodeId, options, failed, notice }: BrokerSetup,
  controllers: Controllers,
  directories: readonly IdentifiedDirectory[],
  listeners: readonly PendingListener[],
): Promise<BrokerLifecycleManager> {
  const { metadata } = controllers
  return BrokerLifecycleManager.register({
    channel: controllers.newChannel(),
    nodeId,
    clusterId: metadata.clusterId,
    directoryIds: directories.map(({ directoryId }) => directoryId),
    listeners: listeners.map(({ advertised, options: own }) => ({
      ...advertised,
      name: own.name,
      securityProtocol: SECURITY_PROTOCOLS[securityProtocolOf(own)],
    })),
    rack: options.rack ?? null,
    previousBrokerEpoch: cleanShutdownEpoch(dirs),
    heartbeatMs: config.number('broker.heartbeat.interval.ms'),
    registrationMs: config.number('initial.broker.registration.timeout.ms'),
    appliedOffset: () => metadata.lastOffset,
    onFailure: failed('heartbeat'),
    onWait: notice,
  })
}

function dispatcherOf(
  { options, forClients, listenerName: interBroker }: BrokerSetup,
  listener: ListenerSpec,
  shared: {
    readonly now: () => ClusterImage
    readonly services: BrokerServices
    readonly forwarding: ControllerChannel
    readonly autoTopics: AutoTopicCreationManager
    readonly interceptors: Interceptors
  },
): RequestDispatcher {
  const { now, forwarding, autoTopics, interceptors } = shared
  const { name: listenerName } = listener
  const isHidden = options.hidesInterBrokerListener === true && listenerName === interBroker
  // Clients learn the addresses of the other brokers' listeners with the same name.
  const services = {
    ...shared.services,
    node: { ...shared.services.node, listenerName },
    nodes: new ClusterNodes(now, listenerName),
    ...(isHidden && { authorizer: undefined }),
  }
  const forwarded = [
    ...forwardingHandlers(forwarding, () => now().image, forClients),
    coordinatorsHandler({ now, listenerName, autoTopics }),
  ]
  return createDispatcher(
    services,
    { ...listener, dir: options.dir, onFailure: options.onFailure },
    {
      interceptors: isHidden ? undefined : interceptors,
      handlersOf: (gate) =>
        respondingWhenReplicated(apiHandlers(services, gate, forwarded), services),
    },
  )
}

function notesOn({ image }: ClusterImage): readonly string[] {
  const quotas = [...image.clientQuotas.values()]
  const found = UNENFORCED_QUOTAS.filter((name) => quotas.some(({ values }) => values.has(name)))
  if (found.length === 0) return []
  return [`the cluster has client quotas that have no effect at this broker: ${found.join(', ')}`]
}
