import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { StorageIoError } from '../../base/errors.ts'
import { isMachineFailure } from '../../base/machine-failure.ts'
import { ReplicaManager } from '../replicas/replica-manager.ts'
import { BackgroundWork } from '../scheduling/background-work.ts'
import { type BrokerServices, createServices } from '../services.ts'
import type { Authorizer } from '../security/authorizer.ts'
import { strayText } from '../start/loss-backups.ts'
import { TopicManager } from '../topics/topic-manager.ts'
import { isOutOfSpace, type LogDirectories, type TopicPartition } from '../../storage/index.ts'
import { AlterPartitionManager } from './alter-partition-manager.ts'
import { AssignmentsManager } from './assignments-manager.ts'
import type { AutoTopicCreationManager } from './auto-topic-creation-manager.ts'
import { BrokerConnections } from './broker-connections.ts'
import type { BrokerLifecycleManager } from './broker-lifecycle-manager.ts'
import type { Controllers } from './controllers.ts'
import { FORWARDING_MS } from './forwarding.ts'
import { markersToLeaders, type MarkersToLeaders } from './transaction-markers.ts'
import type { ClusterImage } from './observed-metadata.ts'
import { ClusterNodes } from './nodes.ts'
import type { BrokerSetup } from './options.ts'
import { ProducerIds } from './producer-ids.ts'
import { ReplicaFetcherManager } from './replica-fetcher-manager.ts'
import { Roles } from './roles.ts'
import { clusterCoordinator } from './transaction-verification.ts'

/**
 * The timeout of a WriteTxnMarkers request. A leader waits 30 s for its replicas before it
 * responds. Giving up sooner is unsafe, because the marker may still arrive.
 */
const MARKERS_TIMEOUT_MS = 35_000

interface ReplicationParts {
  readonly controllers: Controllers
  readonly lifecycle: BrokerLifecycleManager
  readonly logs: LogDirectories
  readonly autoTopics: AutoTopicCreationManager
  readonly authorizer: Authorizer | undefined
}

/**
 * Wires the logs of a registered broker to the rest of the cluster. It creates the services that
 * handle requests, the `Roles` that lead and follow partitions, and the connections to other
 * brokers.
 */
export class Replication {
  readonly services: BrokerServices
  readonly roles: Roles
  /** One sentence for each partition directory that the start has renamed as a stray. */
  readonly strays: string[] = []
  readonly #setup: BrokerSetup
  readonly #parts: ReplicationParts
  readonly #now: () => ClusterImage
  /**
   * The connections on which transactions are verified with their coordinators. They are separate,
   * because fetches wait for records and markers wait for replicas.
   */
  readonly #verifications: BrokerConnections
  readonly #markerConnections: BrokerConnections
  readonly #markers: MarkersToLeaders
  readonly #alterPartitions: AlterPartitionManager
  readonly #assignments: AssignmentsManager

  constructor(setup: BrokerSetup, parts: ReplicationParts) {
    const { nodeId, failed } = setup
    const { controllers, lifecycle } = parts
    const { brokerEpoch } = lifecycle
    this.#setup = setup
    this.#parts = parts
    this.#now = () => controllers.metadata.now
    this.#verifications = this.#newConnections()
    this.#markerConnections = this.#newConnections({ timeoutMs: MARKERS_TIMEOUT_MS })
    this.#markers = markersToLeaders({
      now: this.#now,
      connections: this.#markerConnections,
      nodeId,
      own: () => this.services,
    })
    this.#alterPartitions = new AlterPartitionManager({
      channel: controllers.newChannel(),
      nodeId,
      brokerEpoch: () => brokerEpoch,
      onFailure: failed('in-sync replicas'),
    })
    this.#assignments = new AssignmentsManager({
      channel: controllers.newChannel(),
      brokerId: nodeId,
      brokerEpoch,
      onFailure: failed('log directories'),
    })
    this.services = this.#createServices()
    this.roles = this.#createRoles()
    this.services.replicas.followers = this.roles.led
  }

  #newConnections(options?: ConstructorParameters<typeof BrokerConnections>[3]): BrokerConnections {
    const { listenerName, credentials } = this.#setup
    const { open } = this.#setup.options
    return new BrokerConnections(this.#now, listenerName, credentials, { ...options, open })
  }

  #createServices(): BrokerServices {
    const { nodeId, config, listenerName, options, failed } = this.#setup
    const { controllers, lifecycle, logs, autoTopics, authorizer } = this.#parts
    const { metadata } = controllers
    const replicas = new ReplicaManager(
      logs,
      () => metadata.image,
      (name, failure) => {
        options.onWritability?.(name, failure)
        const partition = logs.logs.get(name)
        if (failure === undefined || partition === undefined) return
        // A failure of the machine, as opposed to one of the disk, leaves the directory online
        // unless it has closed the log.
        if (!isMachineFailure(failure) || !partition.log.isOpen)
          this.#diskFailed(failure, partition)
      },
    )
    replicas.onReadFailure = (partition, error) => this.#diskFailed(error, partition)
    return createServices(options, {
      authorizer,
      config,
      listeners: this.#setup.forClients,
      logs,
      metadata,
      replicas,
      node: { roles: 'broker', listenerName },
      nodes: new ClusterNodes(this.#now, listenerName),
      topics: new TopicManager({ metadata, logs, replicas, config, controllers: autoTopics }),
      producerIds: new ProducerIds(
        controllers.newChannel(FORWARDING_MS),
        () => ({ brokerId: nodeId, brokerEpoch: lifecycle.brokerEpoch }),
        failed('producer ids'),
      ),
      writeMarkers: this.#markers.write,
      coordinatorOf: (transactions) =>
        clusterCoordinator(this.#now, this.#verifications, { replicas, transactions }),
    })
  }

  #createRoles(): Roles {
    const { nodeId, config, options, failed, notice } = this.#setup
    const { logs, lifecycle } = this.#parts
    const { brokerEpoch } = lifecycle
    const { replicas, groups, transactions } = this.services
    return new Roles(this.#now(), {
      nodeId,
      brokerEpoch,
      config,
      logs,
      replicas,
      fetchers: new ReplicaFetcherManager(
        {
          replicaId: nodeId,
          replicaEpoch: brokerEpoch,
        },
        (pause) => this.#newConnections({ pause }),
        failed('replica fetcher'),
        {
          maxWaitMs: config.number('replica.fetch.wait.max.ms'),
          backoffMs: config.number('replica.fetch.backoff.ms'),
        },
      ),
      alterPartitions: this.#alterPartitions,
      isAlive: options.isAlive,
      onFailure: (task, error) => failed(task)(error),
      onDiskFailure: (error, partition) => this.#diskFailed(error, partition),
      onDirectoryMismatch: (assignment) => this.#assignments.report(assignment),
      onStray: (stray) => this.strays.push(strayText(stray)),
      onNotice: notice,
      onPartitionChange: options.onPartitionChange,
      onLeaderChange: (topic, partition) => {
        if (topic === OFFSETS_TOPIC) groups.leaderChanged(partition)
        if (topic === TRANSACTIONS_TOPIC) transactions.leaderChanged(partition)
      },
    })
  }

  /**
   * Takes a failed log directory offline, so that other replicas can lead its partitions. The
   * failure of the last directory stops the broker, as in Kafka.
   */
  #diskFailed(error: unknown, partition?: TopicPartition): void {
    const { logs, lifecycle } = this.#parts
    const { length } = logs.failedIds
    if (!logs.fail(error, partition)) return this.#setup.fatal(error)
    // The directory had failed already.
    if (logs.failedIds.length === length) return
    const { failure } = logs.directories.findLast((each) => each.failure !== undefined) ?? {}
    this.#setup.failed('log directories')(failure)
    lifecycle.directoriesFailed(logs.failedIds)
    this.roles.dropOffline()
  }

  /**
   * Applies the configs and the roles of leader and follower that a new image gives this broker.
   * @param before undefined for the first image
   */
  *apply(before: ClusterImage | undefined, now: ClusterImage): Steps<void> {
    this.#verifications.dropOutdated()
    // Configs come first: clients see the new ones already, and thousands of new logs take many seconds.
    yield* this.roles.configure(before, now)
    yield* this.roles.apply(now, before === undefined)
    yield* this.#markers.metadataChanged()
  }

  /** Starts retention, compaction and checkpoints. */
  startBackgroundWork(): BackgroundWork {
    const { config, failed } = this.#setup
    return BackgroundWork.start({
      logs: this.#parts.logs,
      config,
      readOnly: false,
      codecs: this.services.replicas.codecs,
      reopenFailed: () => this.#failBrokenLogs(),
      onFailure: (task, error) => {
        failed(task)(error)
        // The cleaner has removed its unfinished copy, and a restart would only fail in the same way.
        if (task === 'compaction' && isOutOfSpace(error)) return
        if (error instanceof StorageIoError && !isMachineFailure(error)) this.#diskFailed(error)
      },
    })
  }

  /**
   * Fails the log directory of each log that a failed write has closed. A single node would reopen
   * such a log, but a leader must not, because the recovered log may lack records that its
   * followers have.
   */
  *#failBrokenLogs(): Steps<void> {
    for (const managed of this.#parts.logs.logs.values()) {
      yield
      const { isOpen, dir: file } = managed.log
      if (isOpen) continue
      this.#diskFailed(new StorageIoError(`an earlier write to ${file} failed`, { file }), managed)
    }
  }

  /** Stops fetching, and ends all requests to other brokers. */
  async stop(): Promise<void> {
    this.#alterPartitions.stop()
    this.#assignments.stop()
    await this.roles.stop().catch(this.#setup.failed('replicas'))
    await Promise.all([this.#verifications.close(), this.#markerConnections.close()])
  }
}
