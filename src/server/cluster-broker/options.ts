/** The options of a broker that joins a KRaft cluster, and their validation. */
import { type InterNodeCredentials, secureContextOf } from '../../kafka/client/credentials.ts'
import type { Address } from '../../kafka/client/node-connection.ts'
import type { OpenConnection } from '../../kafka/client/open-connection.ts'
import { InvalidConfigError } from '../../base/errors.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ListenerSpec } from '../pending-listener.ts'
import { type AccessOptions, checkAccess, type StoredAccess } from '../security/access.ts'
import type { ResetOffsets } from '../replicas/reset-offsets.ts'
import { brokerConfigOf } from '../start/common.ts'
import type { FileSystem } from '../../storage/index.ts'
import { interBrokerSecurityOf } from './security-protocol.ts'

export interface ClusterBrokerOptions
  extends
    AccessOptions,
    Pick<
      BrokerOptions,
      | 'advertised'
      | 'backup'
      | 'brokerConfig'
      | 'clock'
      | 'config'
      | 'dir'
      | 'host'
      | 'onClosed'
      | 'onFailure'
      | 'onTaskFailure'
      | 'onWritability'
      | 'port'
      | 'sasl'
      | 'tls'
    > {
  /** The controllers to contact first. */
  readonly controllers: readonly Address[]
  /** The broker's `node.id`. No other node of the cluster may have it. */
  readonly nodeId: number
  /** Further log directories. */
  readonly moreDirs?: readonly string[] | undefined
  readonly rack?: string | undefined
  /** `inter.broker.listener.name`, which all brokers share. By default it is the name of the security protocol. */
  readonly listenerName?: string | undefined
  /** Further listeners, for clients that do not use the inter-broker listener. */
  readonly clientListeners?: readonly ListenerSpec[] | undefined
  /**
   * Whether only the other brokers of a test cluster use the inter-broker listener. Interceptors
   * and ACLs then do not apply to it, and `Broker.address` is that of the first client listener.
   */
  readonly hidesInterBrokerListener?: boolean | undefined
  /** How the broker authenticates to other brokers. With SASL its own listener requires authentication too. */
  readonly credentials?: InterNodeCredentials | undefined
  /** How the broker authenticates to the controllers; `credentials` by default. */
  readonly controllerCredentials?: InterNodeCredentials | undefined
  /** Opens every connection to another node. A test cluster replaces it to cut the network. */
  readonly open?: OpenConnection | undefined
  /**
   * Returns whether another broker of a test cluster runs and is connected. Its lag is then a pause
   * of the shared process, so it stays in the ISR.
   */
  readonly isAlive?: ((brokerId: number) => boolean) | undefined
  /**
   * The offsets at which resets of a test cluster have emptied its partitions, shared by all its
   * brokers.
   */
  readonly resetOffsets?: ResetOffsets | undefined
  /**
   * The file system of the logs; the disk by default. A temporary test cluster passes one without
   * fsync.
   */
  readonly fs?: FileSystem | undefined
  /**
   * Receives notices for the operator, such as a slow start, a lost controller or a truncated
   * replica.
   */
  readonly onNotice?: ((text: string, level: 'info' | 'warn') => void) | undefined
  /** Receives each change of leader, ISR or replicas of a partition that this broker has a replica of. */
  readonly onPartitionChange?: ((text: string) => void) | undefined
  /** Called once if the broker cannot go on, because its disk has failed or another broker has its id. The caller closes it. */
  readonly onFatal?: ((error: unknown) => void) | undefined
}

/** The options of a broker after they were checked, with their defaults. */
export interface BrokerSetup {
  readonly options: ClusterBrokerOptions
  readonly config: BrokerConfig
  readonly nodeId: number
  readonly dirs: readonly string[]
  /** The inter-broker listener comes first. */
  readonly listeners: readonly ListenerSpec[]
  /** The listeners to which the access options apply: all but a hidden inter-broker listener. */
  readonly forClients: readonly ListenerSpec[]
  /**
   * Checks the access options of the listeners again, together with the settings that the metadata
   * stores, such as the broker's dynamic configs.
   */
  readonly checkAccess: (stored: StoredAccess) => void
  readonly listenerName: string
  readonly credentials: InterNodeCredentials
  readonly controllerCredentials: InterNodeCredentials
  readonly notice: (text: string, level?: 'info' | 'warn') => void
  /** Returns the function that reports the failures of a task. */
  readonly failed: (task: string) => (error: unknown) => void
  readonly fatal: (error: unknown) => void
}

const RACK_AWARE_SELECTOR = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/**
 * Validates the options, and fills in their defaults.
 * @throws InvalidArgumentError, InvalidConfigError
 */
export function setupOf(options: ClusterBrokerOptions): BrokerSetup {
  const { credentials = {}, controllerCredentials = credentials } = options
  const { protocol, sasl } = interBrokerSecurityOf(options, credentials)
  const { host, port, advertised, tls, listenerName = protocol } = options
  const config = brokerConfigOf(options, { joinsCluster: true })
  checkSelector(config)
  // Parsing certificates blocks the event loop, so it is done while no client waits.
  if (credentials.tlsCa !== undefined) secureContextOf(credentials.tlsCa)
  const listeners: readonly ListenerSpec[] = [
    { host, port, advertised, tls, sasl, name: listenerName },
    ...(options.clientListeners ?? []),
  ]
  const forClients = listeners.slice(options.hidesInterBrokerListener === true ? 1 : 0)
  // The checks that need no metadata are made before the controllers are contacted.
  checkAccess(forClients, config, options)
  let hasFailed = false
  return {
    options,
    config,
    listeners,
    forClients,
    checkAccess: (stored) => checkAccess(forClients, config, options, stored),
    listenerName,
    credentials,
    controllerCredentials,
    nodeId: options.nodeId,
    dirs: [options.dir, ...(options.moreDirs ?? [])],
    notice: (text, level = 'info') => options.onNotice?.(text, level),
    failed: (task) => (error) => options.onTaskFailure?.(task, error),
    fatal: (error) => {
      if (!hasFailed) options.onFatal?.(error)
      hasFailed = true
    },
  }
}

/**
 * Validates `replica.selector.class`.
 * @throws InvalidConfigError for any class but Kafka's rack-aware selector
 */
function checkSelector(config: BrokerConfig): void {
  const name = config.get('replica.selector.class')
  if (name === '' || name === RACK_AWARE_SELECTOR) return
  throw new InvalidConfigError(
    `replica.selector.class is ${name}, but kafkats supports only ${RACK_AWARE_SELECTOR}`,
  )
}
