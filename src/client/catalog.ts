import { ERROR_CODES } from '../error-codes.ts'
import type { DescribeConfigsRequest } from '../protocol/messages/describe-configs-request.ts'
import type { DescribeConfigsResourceResult } from '../protocol/messages/describe-configs-response.ts'
import type { MetadataResponseTopic } from '../protocol/messages/metadata-response.ts'
import { type Cluster, metadataRequest } from './cluster.ts'
import { DESCRIBE_CONFIGS, METADATA_WITH_IDS } from './exchanges.ts'
import { type TopicLeaders, topicLeadersIn } from './topic-leaders.ts'

export interface ClusterTopic extends TopicLeaders {
  readonly name: string
  readonly isInternal: boolean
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

/** All topics that the user may see, each with its id. Throws BrokerRefusedError for a Kafka before 2.8. */
export async function readCatalog(cluster: Cluster): Promise<Catalog> {
  const { clusterId, brokers, topics } = await cluster.sendToAny(
    METADATA_WITH_IDS,
    metadataRequest(null),
  )
  return {
    clusterId: clusterId ?? '',
    brokers: brokers.map(({ nodeId }) => nodeId),
    topics: new Map(topics.flatMap(topicOf).map((topic) => [topic.name, topic])),
  }
}

function topicOf(topic: MetadataResponseTopic): ClusterTopic[] {
  const { errorCode, name, topicId, isInternal = false } = topic
  if (errorCode !== ERROR_CODES.NONE || name === null || topicId === undefined) return []
  return [{ name, isInternal, ...topicLeadersIn(topic) }]
}

/** The settings of topics, by their names; undefined if the user may not see them. */
export async function readSettings(
  cluster: Cluster,
  topics: readonly string[],
): Promise<ReadonlyMap<string, readonly TopicSetting[] | undefined>> {
  if (topics.length === 0) return new Map()
  const { results } = await cluster.sendToAny(DESCRIBE_CONFIGS, topicConfigsRequest(topics))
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
