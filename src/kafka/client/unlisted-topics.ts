/** Finds out whether the topics that a cluster does not list are deleted, or hidden by ACLs. */
import { ERROR_CODES, errorName } from '../../base/error-codes.ts'
import { type Cluster, metadataRequest } from './cluster.ts'
import { METADATA, METADATA_BY_ID } from './exchanges.ts'
import { refusal } from './refusal.ts'

/**
 * Returns what has become of each topic, without retries.
 * @param topicIds the ids that the topics had, by name. Without its id, a deleted topic may count
 * as refused.
 * @throws BrokerRefusedError if the cluster does not say
 */
export async function explainUnlisted(
  cluster: Cluster,
  topicIds: ReadonlyMap<string, string | undefined>,
): Promise<ReadonlyMap<string, 'deleted' | 'refused'>> {
  const unlisted = await askByName(cluster, [...topicIds.keys()])
  const refused = [...topicIds].filter(([name]) => unlisted.get(name) === 'refused')
  const unknown = await unknownIds(
    cluster,
    refused.flatMap(([, topicId]) => topicId ?? []),
  )
  for (const [name, topicId] of refused) if (unknown.has(topicId)) unlisted.set(name, 'deleted')
  return unlisted
}

async function askByName(
  cluster: Cluster,
  names: readonly string[],
): Promise<Map<string, 'deleted' | 'refused'>> {
  if (names.length === 0) return new Map()
  const { topics } = await cluster.sendToAny(METADATA, metadataRequest(names))
  const codes = new Map(topics.map(({ name, errorCode }) => [name, errorCode]))
  return new Map(
    names.map((name) => {
      const error = errorName(codes.get(name) ?? ERROR_CODES.NONE)
      if (error === 'UNKNOWN_TOPIC_OR_PARTITION') return [name, 'deleted']
      if (error === 'TOPIC_AUTHORIZATION_FAILED') return [name, 'refused']
      // If the topic has no error, the catalog is out of date, so the error is a retriable one.
      throw refusal(
        error === 'NONE' ? 'LEADER_NOT_AVAILABLE' : error,
        `${cluster.bootstrap} does not list the topic ${name}`,
      )
    }),
  )
}

/**
 * Returns the topic ids that the cluster does not know. Kafka refuses a name without ACLs even if
 * there is no such topic, but a request by id distinguishes a deleted topic from a hidden one.
 */
async function unknownIds(
  cluster: Cluster,
  ids: readonly string[],
): Promise<ReadonlySet<string | undefined>> {
  if (ids.length === 0) return new Set()
  const { topics } = await cluster.sendToAny(METADATA_BY_ID, {
    ...metadataRequest([]),
    topics: ids.map((topicId) => ({ topicId, name: null })),
  })
  const unknown = topics.filter(({ errorCode }) => errorCode === ERROR_CODES.UNKNOWN_TOPIC_ID)
  return new Set(unknown.map(({ topicId }) => topicId))
}
