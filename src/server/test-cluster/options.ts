import { InvalidArgumentError, InvalidConfigError } from '../../base/errors.ts'
import {
  checkedOptions,
  FUNCTION,
  type OptionTypes,
  WHOLE_NUMBER,
} from '../../base/text/options.ts'
import type { BrokerOptions, InitialTopic } from '../broker-options.ts'
import { DEFAULT_HOST } from '../listen.ts'
import { registryOptionsOf } from '../registry/options.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { checkAccess } from '../security/access.ts'
import { securityProtocolOf } from '../security/protocol.ts'
import { BROKER_OPTION_TYPES, OPTION_HINTS, SHARED_OPTION_TYPES } from '../start/option-types.ts'
import { DEFAULT_TIMEOUT_MS } from '../testing/test-target.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** A topic that a cluster creates at its start. */
export interface ClusterTopic extends InitialTopic {
  /**
   * The number of replicas. The default is `default.replication.factor`, which is 3, or the number
   * of brokers if there are fewer.
   */
  readonly replicationFactor?: number | undefined
}

/** Options of `startCluster`. Those shared with `startBroker` apply to every broker. */
export interface ClusterOptions extends Pick<
  BrokerOptions,
  | 'allowAnonymous'
  | 'brokerConfig'
  | 'clock'
  | 'config'
  | 'onFailure'
  | 'onTaskFailure'
  | 'sasl'
  | 'schemaRegistry'
  | 'tls'
> {
  /** How many brokers there are; 3 unless given. Their ids count from 1. */
  readonly brokers?: number | undefined
  /** The topics that are created at the start if they are missing, by name. */
  readonly topics?: Readonly<Record<string, ClusterTopic>> | undefined
  /**
   * The directory for the log directories `broker1`, `broker2`, … and `controller`. A later cluster
   * continues with them. By default the cluster uses a temporary directory that `close()` removes.
   */
  readonly dir?: string | undefined
  /**
   * Whether to continue with `dir` even if recovery removes valid records that follow damage.
   * Otherwise such a start is refused, and nothing is changed.
   */
  readonly acceptLoss?: boolean | undefined
  /** Where the brokers listen for clients; 127.0.0.1 unless given. Replication and the controller stay on loopback. */
  readonly host?: string | undefined
  /** The port of broker 1; the others take the following ones. Free ports unless given. */
  readonly port?: number | undefined
  /**
   * The address of broker 1 that is advertised to clients; the others have the following ports.
   * Port 0 stands for the bound ports.
   */
  readonly advertised?: BrokerOptions['advertised']
  /** How long the start, an operation or a wait may take; 30 s unless given. */
  readonly timeoutMs?: number | undefined
  /** Receives a line for each election, change of an ISR, fencing and truncation. */
  readonly onLog?: ((line: string, level: 'info' | 'warn') => void) | undefined
}

/** The limit exists because all brokers share one event loop and the process's file descriptors. */
const MAX_BROKERS = 16
const MAX_PORT = 65_535
/** How often the nodes of an idle cluster exchange requests. */
export const IDLE_MS = 4000

const OPTION_TYPES: OptionTypes<ClusterOptions> = {
  brokers: WHOLE_NUMBER,
  ...SHARED_OPTION_TYPES,
  onLog: FUNCTION,
  timeoutMs: WHOLE_NUMBER,
}

const HINTS: Readonly<Record<string, string>> = {
  ...OPTION_HINTS,
  ...Object.fromEntries(
    Object.keys(BROKER_OPTION_TYPES).map((name) => [name, 'only startBroker has it']),
  ),
}

/** The options of a cluster after they were checked, with their defaults. */
export interface ClusterSetup extends ClusterOptions {
  readonly brokers: number
  readonly timeoutMs: number
  readonly brokerConfig: ConfigProperties
  /** `broker.session.timeout.ms`, which only the controller uses. */
  readonly sessionTimeoutMs: number
}

/**
 * Validates the options of `startCluster`, and fills in their defaults.
 * @throws InvalidArgumentError, InvalidConfigError
 */
export function clusterSetupOf(given: ClusterOptions): ClusterSetup {
  const options = checkedOptions(given, 'startCluster', OPTION_TYPES, HINTS)
  const { brokers = 3, host = DEFAULT_HOST, port = 0, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  if (brokers < 1 || brokers > MAX_BROKERS) {
    throw new InvalidArgumentError(`a test cluster has 1 to ${MAX_BROKERS} brokers, not ${brokers}`)
  }
  const { advertised, sasl, tls } = options
  // Each broker checks this too, but only after the controller has written its directory.
  const listener = { name: securityProtocolOf(options), host, advertised, sasl, tls }
  checkAccess([listener], new BrokerConfig(options.brokerConfig), options)
  registryOptionsOf(options)
  for (const first of [port, advertised?.port ?? 0]) {
    if (first + brokers - 1 <= MAX_PORT) continue
    throw new InvalidArgumentError(`${brokers} brokers do not fit on the ports from ${first} on`)
  }
  for (const [name, { replicationFactor = 1 }] of Object.entries(options.topics ?? {})) {
    if (replicationFactor >= 1 && replicationFactor <= brokers) continue
    throw new InvalidArgumentError(
      `the topic ${name} cannot have ${replicationFactor} replicas on ${brokers} brokers`,
    )
  }
  const { 'broker.session.timeout.ms': timeout = '300', ...brokerConfig } = {
    ...defaultsFor(brokers),
    ...options.brokerConfig,
  }
  if (!/^\s*[1-9]\d{0,8}\s*$/.test(timeout)) {
    const text = JSON.stringify(timeout)
    throw new InvalidConfigError(`broker.session.timeout.ms is ${text}, not a positive integer`)
  }
  return { ...options, brokers, timeoutMs, brokerConfig, sessionTimeoutMs: Number(timeout) }
}

/**
 * Returns the default broker config of a test cluster: short timers, small internal topics, and as
 * many replicas as in production if there are enough brokers.
 */
function defaultsFor(brokers: number): ConfigProperties {
  const replicas = String(Math.min(3, brokers))
  return {
    // These two apply only to an idle cluster, because a broker with pending updates is made to act
    // at once (server/test-cluster/progress.ts).
    'broker.heartbeat.interval.ms': String(IDLE_MS),
    'replica.fetch.wait.max.ms': String(IDLE_MS),
    'replica.lag.time.max.ms': '5000',
    'replica.fetch.backoff.ms': '20',
    // A test may then choose a short session for its consumers, which bounds a rebalance after a crash.
    'group.min.session.timeout.ms': '100',
    'default.replication.factor': replicas,
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': brokers >= 3 ? '2' : '1',
  }
}
