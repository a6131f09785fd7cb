/**
 * Reads the topics of a running cluster and their configs, with the Metadata and DescribeConfigs
 * requests.
 */
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import type { KafkatsError } from '../../base/errors.ts'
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

export interface CatalogTopic extends TopicLeaders {
  readonly name: string
  readonly isInternal: boolean
  /**
   * The smallest replica count among the partitions. A partition that is being reassigned has more.
   */
  readonly replicationFactor: number
}

/** The id, brokers and topics of a cluster, as far as the user is authorized to see them. */
export interface Catalog {
  readonly clusterId: string
  /** The node ids of the live brokers. */
  readonly brokers: readonly number[]
  readonly topics: ReadonlyMap<string, CatalogTopic>
}

/**
 * A config of a topic whose value is not Kafka's default: it is set on the topic or on the brokers.
 */
export interface TopicSetting {
  readonly name: string
  readonly value: string
  /** Whether the config is set on the topic itself, and not inherited from the brokers. */
  readonly isOwn: boolean
}

/** The resource type of a topic in the config requests. Kafka: common/config/ConfigResource.Type */
export const TOPIC_RESOURCE = 2
/** The sources of a config's value. Kafka: common/requests/DescribeConfigsResponse.ConfigSource */
export const TOPIC_CONFIG = 1
const DEFAULT_CONFIG = 5

/**
 * Whether a topic's error code means that the request failed. An unknown topic is no failure,
 * because a topic may be deleted at any time.
 */
export function isTopicFailure(errorCode: number): boolean {
  return errorCode !== ERROR_CODES.NONE && errorCode !== ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION
}

/**
 * Returns the error if a Metadata response fails to describe a topic that may exist, and otherwise
 * undefined.
 */
export function topicFailure(
  { bootstrap }: Cluster,
  { errorCode, name }: MetadataResponseTopic,
): KafkatsError | undefined {
  if (!isTopicFailure(errorCode)) return undefined
  return refusal(errorName(errorCode), `${bootstrap} does not describe the topic ${name}`)
}

/**
 * Requests the metadata of all topics that the user may see, without retries. Throws
 * BrokerRefusedError for a response that may lack some.
 */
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

/**
 * Reads all topics with their ids, as {@link readAllMetadata} does. Throws BrokerRefusedError for a
 * Kafka before 2.8.
 */
export async function readCatalog(cluster: Cluster): Promise<Catalog> {
  const { clusterId, brokers, topics } = await readAllMetadata(cluster, METADATA_WITH_IDS)
  return {
    clusterId: clusterId ?? '',
    brokers: brokers.map(({ nodeId }) => nodeId),
    topics: new Map(topics.flatMap(topicOf).map((topic) => [topic.name, topic])),
  }
}

function topicOf(topic: MetadataResponseTopic): CatalogTopic[] {
  const { errorCode, name, topicId, isInternal = false } = topic
  if (errorCode !== ERROR_CODES.NONE || name === null || topicId === undefined) return []
  const counts = topic.partitions.map(({ replicaNodes }) => replicaNodes.length)
  const replicationFactor = counts.reduce((min, count) => Math.min(min, count), counts[0] ?? 1)
  return [{ name, isInternal, replicationFactor, ...topicLeadersIn(topic) }]
}

/**
 * Returns the non-default configs of topics, keyed by topic name. A topic's value is undefined if
 * the user may not see its configs, or if retries have not helped.
 * @param mayRepeat called after each retriable failure; false ends the retries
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

/** @param configurationKeys the names of the wanted configs, or null for all */
export function topicConfigsRequest(
  topics: readonly string[],
  configurationKeys: string[] | null = null,
): DescribeConfigsRequest {
  return {
    resources: topics.map((resourceName) => ({
      resourceType: TOPIC_RESOURCE,
      resourceName,
      configurationKeys,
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
