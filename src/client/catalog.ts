import { ERROR_CODES, errorName } from '../base/error-codes.ts'
import type { KafkatsError } from '../base/errors.ts'
import type { DescribeConfigsRequest } from '../protocol/messages/describe-configs-request.ts'
import type { DescribeConfigsResourceResult } from '../protocol/messages/describe-configs-response.ts'
import type {
  MetadataResponse,
  MetadataResponseTopic,
} from '../protocol/messages/metadata-response.ts'
import { type Cluster, metadataRequest } from './cluster.ts'
import { DESCRIBE_CONFIGS, METADATA, METADATA_WITH_IDS } from './exchanges.ts'
import { noBrokers, refusal } from './refusal.ts'
import { type TopicLeaders, topicLeadersIn } from './topic-leaders.ts'

export interface ClusterTopic extends TopicLeaders {
  readonly name: string
  readonly isInternal: boolean
  /** The fewest replicas of a partition. One that is being moved has more. */
  readonly replicationFactor: number
}

/** What a cluster tells those who may read its topics. */
export interface Catalog {
  readonly clusterId: string
  /** The node ids of the brokers that run. */
  readonly brokers: readonly number[]
  readonly topics: ReadonlyMap<string, ClusterTopic>
}

/** A setting of a topic that was made somewhere in the cluster. */
export interface TopicSetting {
  readonly name: string
  readonly value: string
  /** For the topic itself, not for all of them. */
  readonly isOwn: boolean
}

export const TOPIC_RESOURCE = 2
/** Where a setting comes from. Kafka: common/requests/DescribeConfigsResponse.ConfigSource */
export const TOPIC_CONFIG = 1
const DEFAULT_CONFIG = 5

/** Whether a topic's error code leaves open what was asked. A topic may be deleted at any time, which is no failure. */
export function isTopicFailure(errorCode: number): boolean {
  return errorCode !== ERROR_CODES.NONE && errorCode !== ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION
}

/** Why a response to Metadata does not describe a topic that may exist. */
export function topicFailure(
  { bootstrap }: Cluster,
  { errorCode, name }: MetadataResponseTopic,
): KafkatsError | undefined {
  if (!isTopicFailure(errorCode)) return undefined
  return refusal(errorName(errorCode), `${bootstrap} does not describe the topic ${name}`)
}

/** Asks once for all topics that the user may see. Throws BrokerRefusedError for a response that may lack some. */
export async function readAllMetadata(
  cluster: Cluster,
  exchange: typeof METADATA | typeof METADATA_WITH_IDS = METADATA,
): Promise<MetadataResponse> {
  const response = await cluster.sendToAny(exchange, metadataRequest(null))
  for (const topic of response.topics) {
    const failure = topicFailure(cluster, topic)
    if (failure !== undefined) throw failure
  }
  if (response.brokers.length === 0) throw noBrokers(cluster.bootstrap)
  return response
}

/** {@link readAllMetadata} with the id of each topic. Throws BrokerRefusedError for a Kafka before 2.8. */
export async function readCatalog(cluster: Cluster): Promise<Catalog> {
  const { clusterId, brokers, topics } = await readAllMetadata(cluster, METADATA_WITH_IDS)
  return {
    clusterId: clusterId ?? '',
    brokers: brokers.map(({ nodeId }) => nodeId),
    topics: new Map(topics.flatMap(topicOf).map((topic) => [topic.name, topic])),
  }
}

function topicOf(topic: MetadataResponseTopic): ClusterTopic[] {
  const { errorCode, name, topicId, isInternal = false } = topic
  if (errorCode !== ERROR_CODES.NONE || name === null || topicId === undefined) return []
  const counts = topic.partitions.map(({ replicaNodes }) => replicaNodes.length)
  const replicationFactor = counts.reduce((min, count) => Math.min(min, count), counts[0] ?? 1)
  return [{ name, isInternal, replicationFactor, ...topicLeadersIn(topic) }]
}

/**
 * The settings of topics, by their names. They are undefined if the user may not see them, or if retries have not helped.
 * @param mayRepeat false ends the retries
 */
export async function readSettings(
  cluster: Cluster,
  topics: readonly string[],
  mayRepeat?: () => boolean,
): Promise<ReadonlyMap<string, readonly TopicSetting[] | undefined>> {
  if (topics.length === 0) return new Map()
  const { results } = await cluster.retryingParts(
    () => cluster.sendToAny(DESCRIBE_CONFIGS, topicConfigsRequest(topics)),
    (response) =>
      response.results
        .filter(({ errorCode }) => isTopicFailure(errorCode))
        .map(({ errorCode, resourceName }) =>
          refusal(
            errorName(errorCode),
            `the cluster does not describe the configs of ${resourceName}`,
          ),
        ),
    mayRepeat,
  )
  return new Map(
    results.map(({ errorCode, resourceName, configs }) => [
      resourceName,
      errorCode === ERROR_CODES.NONE ? settingsIn(configs) : undefined,
    ]),
  )
}

export function topicConfigsRequest(topics: readonly string[]): DescribeConfigsRequest {
  return {
    resources: topics.map((resourceName) => ({
      resourceType: TOPIC_RESOURCE,
      resourceName,
      configurationKeys: null,
    })),
    includeSynonyms: false,
    includeDocumentation: false,
  }
}

function settingsIn(configs: readonly DescribeConfigsResourceResult[]): TopicSetting[] {
  return configs.flatMap(({ name, value, configSource }) =>
    value === null || configSource === DEFAULT_CONFIG
      ? []
      : [{ name, value, isOwn: configSource === TOPIC_CONFIG }],
  )
}
