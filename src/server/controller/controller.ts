import assert from 'node:assert/strict'
import { featuresAt, levelOfRelease } from '../../kafka/internal-topics/metadata/releases.ts'
import { RESOURCE_TYPES } from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { clearInterval, setInterval } from '../../base/platform/timers.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import type { BrokerOptions } from '../broker-options.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { adminHandlers } from '../handlers/admin.ts'
import { apiVersionsHandler } from '../handlers/api-versions.ts'
import { listen } from '../listen.ts'
import { configRecords } from '../metadata/change-records.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import type { Endpoint, Listener } from '../network/listener.ts'
import { RequestDispatcher } from '../network/request-dispatcher.ts'
import { type Authorizer, configuredAuthorizer } from '../security/authorizer.ts'
import type { AdminServices } from '../services.ts'
import { ConfigDescriber } from '../topics/config-description.ts'
import { ConfigManager } from '../topics/config-manager.ts'
import { diskFileSystem, type FileSystem } from '../../storage/index.ts'
import { brokerApis } from './broker-apis.ts'
import { ClusterControl, type SessionOptions } from './cluster-control.ts'
import { envelopeHandler } from './envelope.ts'
import { CONTROLLER_ID, ControllerLog } from './controller-log.ts'
import { ControllerMetadataStore, type Controls } from './metadata-store.ts'
import { partitionApis } from './partition-apis.ts'
import { ReplicationControl } from './replication-control.ts'
import { TopicControl } from './topic-control.ts'

/**
 * The Kafka release whose controller this one imitates. It also sets the features of a new cluster.
 */
const RELEASE = '4.1'
/** How often in one session timeout the controller looks for brokers whose session is over. */
const CHECKS_PER_SESSION = 3

export interface ControllerOptions
  extends SessionOptions, Pick<BrokerOptions, 'advertised' | 'onTaskFailure' | 'port'> {
  /** The directory of the metadata log; created if it is missing. */
  readonly dir: string
  /** The file system of the metadata log; the disk by default. */
  readonly fs?: FileSystem | undefined
  /** How long a fetch waits for new metadata, in place of the time that the broker asks for. */
  readonly fetchWaitMs?: number | undefined
  /**
   * The broker config with the defaults of topics, such as `num.partitions`, and the authorizer's
   * configs.
   */
  readonly config: BrokerConfig
  /** Resolves when the brokers have applied the metadata. The response to a forwarded request waits for it. */
  readonly whenApplied?: (() => Promise<void> | undefined) | undefined
  /** Receives a line for each registration, fencing, election and change of an ISR. */
  readonly onLog?: ((text: string) => void) | undefined
}

/**
 * A KRaft controller for tests: the only voter of its quorum, listening on loopback without
 * authentication. Brokers talk to it over Kafka's protocol, exactly as they do to Kafka's own.
 *
 * Kafka: controller/QuorumController.java
 */
export class Controller implements Controls {
  readonly log: ControllerLog
  readonly cluster: ClusterControl
  readonly replication: ReplicationControl
  readonly topics: TopicControl
  readonly #options: ControllerOptions
  readonly #authorizer: Authorizer | undefined
  #listener: Listener | undefined
  #sessionTimer: NodeJS.Timeout | undefined

  private constructor(log: ControllerLog, options: ControllerOptions) {
    const { config, onLog = () => undefined } = options
    this.#options = options
    this.log = log
    if (log.state.features.size === 0) log.write(bootstrapRecords(config))
    config.useDynamic(() => log.image().brokerConfigs)
    this.#authorizer = configuredAuthorizer(config, () => log.state.accessControl)
    this.replication = new ReplicationControl(log, config)
    this.cluster = new ClusterControl(log, this.replication, options, onLog)
    this.topics = new TopicControl(log, this.replication)
  }

  /** Resolves when the controller accepts connections, by default on a free port. */
  static async start(options: ControllerOptions): Promise<Controller> {
    const { fs = diskFileSystem, dir, onLog = () => undefined } = options
    const log = new ControllerLog(fs, dir, onLog)
    try {
      const controller = new Controller(log, options)
      await controller.#listen()
      return controller
    } catch (error) {
      log.close()
      throw error
    }
  }

  async #listen(): Promise<void> {
    const { advertised, onTaskFailure, port = 0, sessionTimeoutMs } = this.#options
    const onFailure = (error: unknown): void => onTaskFailure?.('controller', error)
    const services = this.adminServices()
    const admin = this.#adminHandlers(services)
    const handlersFor = (nodeId: number): readonly ApiHandler[] =>
      nodeId === CONTROLLER_ID ? admin : this.#adminHandlers(this.adminServices(nodeId))
    const handlers: readonly ApiHandler[] = [
      ...admin,
      ...brokerApis(this, this.#options.fetchWaitMs),
      envelopeHandler(handlersFor, this.#authorizer, this.#options.whenApplied),
      apiVersionsHandler(
        () => handlers,
        () => services.metadata,
      ),
    ]
    const dispatcher = new RequestDispatcher(handlers)
    // The limits that a test sets for its clients' connections must not lock out the brokers.
    this.#listener = await listen({ port, advertised, onFailure }, new BrokerConfig(), dispatcher)
    this.#sessionTimer = setInterval(() => {
      try {
        this.cluster.fenceExpired()
      } catch (error) {
        onFailure(error)
      }
    }, sessionTimeoutMs / CHECKS_PER_SESSION)
  }

  get address(): Endpoint {
    return this.#listener?.address ?? assert.fail('the controller has started')
  }

  /**
   * Returns the services with which the admin handlers of a single node work on this cluster.
   * @param nodeId the node whose own dynamic configs the handlers show and alter
   */
  adminServices(nodeId = CONTROLLER_ID): AdminServices {
    const { config } = this.#options
    const metadata = new ControllerMetadataStore(this, nodeId)
    // The controller has no partitions. Brokers change their logs when they see its records.
    const logs = { updateConfig: () => undefined, syncLogDir: () => Promise.resolve() }
    return {
      config,
      metadata,
      logs,
      topics: this.topics,
      lenientReplication: false,
      authorizer: this.#authorizer,
      configs: new ConfigManager({ config, metadata, logs, listeners: [] }),
      descriptions: new ConfigDescriber(config, () => metadata.image),
      brokerIds: () => [...this.log.state.brokers.keys()],
    }
  }

  #adminHandlers(services: AdminServices): readonly ApiHandler[] {
    return [...adminHandlers(services), ...partitionApis(this)]
  }

  async close(): Promise<void> {
    clearInterval(this.#sessionTimer)
    for (const connection of this.#listener?.connections ?? []) connection.close()
    await this.#listener?.close(0)
    this.log.close()
  }
}

/**
 * Returns the records that `kafka-storage format` and the first controller write: the features, and
 * the cluster's `min.insync.replicas`, which eligible leader replicas (ELR) need.
 */
function bootstrapRecords(config: BrokerConfig): MetadataRecord[] {
  const minIsr = config.topicDefaults['min.insync.replicas'] ?? '1'
  return [
    ...featuresAt(levelOfRelease(RELEASE)).map(([name, featureLevel]): MetadataRecord => {
      return { type: 'FeatureLevelRecord', value: { name, featureLevel } }
    }),
    ...configRecords(RESOURCE_TYPES.broker, '', new Map([['min.insync.replicas', minIsr]])),
  ]
}
