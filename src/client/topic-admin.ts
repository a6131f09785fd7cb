import { ERROR_CODES, errorName } from '../error-codes.ts'
import type { CreatableTopicConfigs } from '../protocol/messages/create-topics-response.ts'
import type { ConfigProperties } from '../storage/index.ts'
import { TOPIC_CONFIG, TOPIC_RESOURCE, topicConfigsRequest } from './catalog.ts'
import { type Cluster, metadataRequest } from './cluster.ts'
import {
  CREATE_TOPICS,
  DESCRIBE_CONFIGS,
  INCREMENTAL_ALTER_CONFIGS,
  METADATA,
} from './exchanges.ts'
import { refusal } from './refusal.ts'

export interface NewTopic {
  readonly name: string
  /** The cluster's default if it is undefined, like the replication factor. */
  readonly partitions?: number | undefined
  readonly replicationFactor?: number | undefined
  readonly configs: ConfigProperties
}

export interface TopicConfigs {
  /** The value of every config, including those that come from the brokers. */
  readonly effective: ConfigProperties
  /** The configs that are set for the topic itself. */
  readonly own: ConfigProperties
}

/** A Kafka before 2.4 tells none of this, nor does any to a user who may not describe configs. */
export interface CreatedTopic extends TopicConfigs {
  readonly replicationFactor: number | null
}

interface AdminOptions {
  /** The cluster checks the request, and changes nothing. */
  readonly validateOnly?: boolean
}

const CLUSTER_DEFAULT = -1
const SET = 0
const DELETE = 1

/**
 * Creates a topic, and waits until a broker describes it. Throws BrokerRefusedError with the cluster's reason.
 * @returns undefined if the topic exists already
 */
export async function createTopic(
  cluster: Cluster,
  { name, partitions = CLUSTER_DEFAULT, replicationFactor = CLUSTER_DEFAULT, configs }: NewTopic,
  { validateOnly = false }: AdminOptions = {},
): Promise<CreatedTopic | undefined> {
  const topic = {
    ...{ name, numPartitions: partitions, replicationFactor, assignments: [] },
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
    return { replicationFactor: factor > 0 ? factor : null, ...configsIn(result?.configs ?? []) }
  })
  if (!validateOnly) await cluster.retrying(() => cluster.currentLeadersOf(name))
  return created
}

/** Sets configs of a topic, and removes those whose value is null. Throws BrokerRefusedError with the cluster's reason. */
export async function alterTopicConfigs(
  cluster: Cluster,
  topic: string,
  changes: Readonly<Record<string, string | null>>,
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

/** Asks any broker, or the given one. Throws BrokerRefusedError. */
export function describeTopicConfigs(
  cluster: Cluster,
  topic: string,
  broker?: number,
): Promise<TopicConfigs> {
  const request = topicConfigsRequest([topic])
  return cluster.retrying(async () => {
    const { results } = await (broker === undefined
      ? cluster.sendToAny(DESCRIBE_CONFIGS, request)
      : cluster.send(broker, DESCRIBE_CONFIGS, request))
    ensureAccepted(
      results[0],
      `${cluster.bootstrap} does not describe the configs of ${topic}`,
      'DESCRIBE_CONFIGS',
    )
    return configsIn(results[0]?.configs ?? [])
  })
}

/** Waits until the leaders of a topic have changed configs, which they learn after the controller has answered. */
export async function awaitTopicConfigs(
  cluster: Cluster,
  name: string,
  hasArrived: (own: ConfigProperties) => boolean,
): Promise<void> {
  await cluster.retrying(async () => {
    const { partitions } = await cluster.currentLeadersOf(name)
    for (const leader of new Set(partitions.map((each) => each.leader))) {
      const { own } = await describeTopicConfigs(cluster, name, leader)
      if (hasArrived(own)) continue
      throw refusal(
        'REQUEST_TIMED_OUT',
        `broker ${leader} does not have the new configs of ${name}`,
      )
    }
  })
}

function configsIn(all: readonly CreatableTopicConfigs[]): TopicConfigs {
  const valuesOf = (configs: typeof all): ConfigProperties =>
    Object.fromEntries(
      configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])),
    )
  return {
    effective: valuesOf(all),
    own: valuesOf(all.filter(({ configSource }) => configSource === TOPIC_CONFIG)),
  }
}

/** @param operation the ACL that the request needs */
function ensureAccepted(
  result:
    { readonly errorCode: number; readonly errorMessage?: string | null | undefined } | undefined,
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
