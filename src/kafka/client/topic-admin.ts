/**
 * The admin requests for one topic of a running cluster: creating it, and describing and changing
 * its configs.
 */
import { RetryBackoff } from '../../base/concurrency/retry-backoff.ts'
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import { RESOURCE_TYPES } from '../internal-topics/metadata/metadata-state.ts'
import { isSameConfig } from '../internal-topics/placement/destination-configs.ts'
import type { CreatableTopicConfigs } from '../protocol/messages/create-topics-response.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { TOPIC_CONFIG, TOPIC_RESOURCE, topicConfigsRequest } from './catalog.ts'
import { type Cluster, isRetriable, metadataRequest } from './cluster.ts'
import {
  CREATE_TOPICS,
  DESCRIBE_CONFIGS,
  INCREMENTAL_ALTER_CONFIGS,
  METADATA,
} from './exchanges.ts'
import { clusterError, refusal, unlessRefused } from './refusal.ts'

export interface TopicToCreate {
  readonly name: string
  /**
   * The partition count. If it or the replication factor is undefined, the cluster's default
   * applies.
   */
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  readonly configs: ConfigProperties
}

export interface DescribedTopicConfigs {
  /** The value of every config, including those that come from the brokers. */
  readonly effective: ConfigProperties
  /** The configs that are set for the topic itself. */
  readonly own: ConfigProperties
}

/**
 * The description of a topic in the CreateTopics response. A Kafka before 2.4 returns none of it,
 * nor does any Kafka to a user who may not describe configs. The configs are then empty, and a
 * number that the request did not give is null.
 */
export interface CreatedTopic extends DescribedTopicConfigs {
  readonly partitions: number | null
  readonly replicationFactor: number | null
}

/** The config values to set, with null for each config to remove. */
export type TopicConfigChanges = Readonly<Record<string, string | null>>

interface AdminOptions {
  /** Whether the cluster only validates the request, and changes nothing. */
  readonly validateOnly?: boolean
}

/** The partition count or replication factor with which CreateTopics asks for the default. */
const CLUSTER_DEFAULT = -1
/** The operations of IncrementalAlterConfigs. */
const SET = 0
const DELETE = 1
/**
 * The bounds of the wait for a config change, which otherwise lasts for the retry timeout. A change
 * that no leader shows by then counts as ignored.
 */
const ARRIVAL_MS = { min: 1000, max: 10_000 }

/**
 * Creates a topic, and waits until a broker describes it. Throws BrokerRefusedError with the cluster's reason.
 * @returns undefined if the topic exists already
 */
export async function createTopic(
  cluster: Cluster,
  {
    name,
    partitions = CLUSTER_DEFAULT,
    replicationFactor = CLUSTER_DEFAULT,
    configs,
  }: TopicToCreate,
  { validateOnly = false }: AdminOptions = {},
): Promise<CreatedTopic | undefined> {
  const topic = {
    name,
    numPartitions: partitions,
    replicationFactor,
    assignments: [],
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  }
  const request = { topics: [topic], timeoutMs: cluster.settings.requestTimeoutMs, validateOnly }
  const created = await cluster.retrying(async () => {
    // With ZooKeeper only the controller takes the request. With KRaft the metadata names a broker that forwards it.
    const { controllerId = -1 } = await cluster.sendToAny(METADATA, metadataRequest([]))
    const [result] = (await cluster.send(controllerId, CREATE_TOPICS, request)).topics
    if (result?.errorCode === ERROR_CODES.TOPIC_ALREADY_EXISTS) return undefined
    ensureAccepted(result, `${cluster.bootstrap} refuses to create the topic ${name}`, 'CREATE')
    const factor = result?.replicationFactor ?? replicationFactor
    const count = Math.max(result?.numPartitions ?? partitions, partitions)
    return {
      partitions: count > 0 ? count : null,
      replicationFactor: factor > 0 ? factor : null,
      ...configsIn(result?.configs ?? []),
    }
  })
  if (!validateOnly) await cluster.retrying(() => cluster.currentLeadersOf(name))
  return created
}

/** Sets or removes configs of a topic. Throws BrokerRefusedError with the cluster's reason. */
export async function alterTopicConfigs(
  cluster: Cluster,
  topic: string,
  changes: TopicConfigChanges,
  { validateOnly = false }: AdminOptions = {},
): Promise<void> {
  const configs = Object.entries(changes).map(([name, value]) => ({
    name,
    configOperation: value === null ? DELETE : SET,
    value,
  }))
  if (configs.length === 0) return
  const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: topic, configs }]
  await cluster.retrying(async () => {
    const { responses } = await cluster.sendToAny(INCREMENTAL_ALTER_CONFIGS, {
      resources,
      validateOnly,
    })
    ensureAccepted(
      responses[0],
      `${cluster.bootstrap} refuses the configs of ${topic}`,
      'ALTER_CONFIGS',
    )
  })
}

/**
 * Whether the cluster serves IncrementalAlterConfigs. A Kafka before 2.3 does not, nor does a
 * service that sets configs only when it creates a topic.
 */
export function canAlterConfigs(cluster: Cluster): Promise<boolean> {
  return cluster.retrying(async () => {
    const { controllerId = -1 } = await cluster.sendToAny(METADATA, metadataRequest([]))
    return (await cluster.reach(controllerId, INCREMENTAL_ALTER_CONFIGS)) >= 0
  })
}

/** Whether `auto.create.topics.enable` is on; undefined if the cluster does not tell. */
export async function autoCreatesTopics(cluster: Cluster): Promise<boolean | undefined> {
  const name = 'auto.create.topics.enable'
  const ask = async (): Promise<string | undefined> => {
    const { controllerId = -1 } = await cluster.sendToAny(METADATA, metadataRequest([]))
    const { results } = await cluster.send(controllerId, DESCRIBE_CONFIGS, {
      ...topicConfigsRequest([]),
      resources: [
        {
          resourceType: RESOURCE_TYPES.broker,
          resourceName: String(controllerId),
          configurationKeys: [name],
        },
      ],
    })
    return configsIn(results[0]?.configs ?? []).effective[name]
  }
  const value = await unlessRefused(cluster.retrying(ask))
  return value === undefined ? undefined : value !== 'false'
}

/** Asks any broker for a topic's configs, with retries. Throws BrokerRefusedError. */
export function describeTopicConfigs(
  cluster: Cluster,
  topic: string,
): Promise<DescribedTopicConfigs> {
  return cluster.retrying(() => describeOnce(cluster, topic))
}

/**
 * Returns a topic's configs, or undefined if the cluster refuses with an error that is not
 * retriable. Throws a retriable error that outlasts the retries.
 */
export function configsIfDescribed(
  cluster: Cluster,
  topic: string,
): Promise<DescribedTopicConfigs | undefined> {
  return describeTopicConfigs(cluster, topic).catch((error: unknown) => {
    if (error instanceof BrokerRefusedError && !isRetriable(error)) return undefined
    throw error
  })
}

/**
 * Asks once for a topic's configs, for a caller that can do without them. Returns undefined after
 * any failure of the cluster.
 */
export function configsWithoutRetry(
  cluster: Cluster,
  topic: string,
): Promise<DescribedTopicConfigs | undefined> {
  return describeOnce(cluster, topic).catch((error: unknown) => void clusterError(error))
}

/**
 * Waits until the leaders of a topic have applied a config change, which they learn after the
 * controller has answered. A change arrives as a whole, so one new value proves it, even if the
 * cluster has clamped or ignored the others.
 * @returns the configs that the leaders describe in the end
 */
export async function awaitTopicConfigs(
  cluster: Cluster,
  topic: string,
  before: DescribedTopicConfigs,
  changes: TopicConfigChanges,
): Promise<DescribedTopicConfigs> {
  const hasArrived = ({ own, effective }: DescribedTopicConfigs): boolean =>
    Object.keys(changes).some((name) => own[name] !== before.own[name]) ||
    Object.entries(changes).every(([name, value]) =>
      value === null ? own[name] === undefined : isSameConfig(value, effective[name]),
    )
  const { min, max } = ARRIVAL_MS
  const retries = new RetryBackoff(Math.max(min, Math.min(max, cluster.settings.retryTimeoutMs)))
  do {
    const arrived = await cluster.retrying(async () => {
      const { partitions } = await cluster.currentLeadersOf(topic)
      const leaders = [...new Set(partitions.map(({ leader }) => leader))]
      const all = await Promise.all(leaders.map((leader) => describeOnce(cluster, topic, leader)))
      const lateLeader = leaders[all.findIndex((each) => !hasArrived(each))]
      // If all leaders have the change, the wait is over, and if none has, the outer loop asks
      // again. If only some have it, the cluster has not ignored it, so a retriable error waits for
      // the others.
      if (lateLeader === undefined || !all.some(hasArrived)) return all.find(hasArrived)
      throw refusal(
        'REQUEST_TIMED_OUT',
        `broker ${lateLeader} does not have the new configs of ${topic}`,
      )
    })
    if (arrived !== undefined) return arrived
  } while (await retries.pause())
  return before
}

async function describeOnce(
  cluster: Cluster,
  topic: string,
  broker?: number,
): Promise<DescribedTopicConfigs> {
  const request = topicConfigsRequest([topic])
  const { results } = await (broker === undefined
    ? cluster.sendToAny(DESCRIBE_CONFIGS, request)
    : cluster.send(broker, DESCRIBE_CONFIGS, request))
  ensureAccepted(
    results[0],
    `${cluster.bootstrap} does not describe the configs of ${topic}`,
    'DESCRIBE_CONFIGS',
  )
  return configsIn(results[0]?.configs ?? [])
}

function configsIn(all: readonly CreatableTopicConfigs[]): DescribedTopicConfigs {
  const valuesOf = (configs: typeof all): ConfigProperties =>
    Object.fromEntries(
      configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])),
    )
  return {
    effective: valuesOf(all),
    own: valuesOf(all.filter(({ configSource }) => configSource === TOPIC_CONFIG)),
  }
}

/**
 * Throws BrokerRefusedError unless the result is a success.
 * @param what the start of the error message
 * @param operation the ACL operation that the request needs
 */
function ensureAccepted(
  result:
    | { readonly errorCode: number; readonly errorMessage?: string | null | undefined }
    | undefined,
  what: string,
  operation: string,
): void {
  const name = errorName(result?.errorCode ?? ERROR_CODES.UNKNOWN_SERVER_ERROR)
  if (name === 'NONE') return
  if (name === 'TOPIC_AUTHORIZATION_FAILED') {
    throw refusal(name, what, { hint: `the cluster's ACLs must allow ${operation} on the topic` })
  }
  const reason = result?.errorMessage ?? ''
  throw refusal(name, reason === '' ? what : `${what}: ${reason}`)
}
