import { byPartitionName } from '../../../kafka/client/by-partition-name.ts'
import { isTopicFailure } from '../../../kafka/client/catalog.ts'
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { BrokerUnreachableError } from '../../../base/errors.ts'
import { isKafkaInternalTopic } from '../../../kafka/internal-topics/internal-topics.ts'
import type { MetadataParts, MetadataSummary } from '../../summary/metadata.ts'
import type { Cursor } from '../../../kafka/protocol/messages/describe-topic-partitions-request.ts'
import type { DescribeTopicPartitionsResponsePartition } from '../../../kafka/protocol/messages/describe-topic-partitions-response.ts'
import {
  type Cluster,
  type ClusterClientOptions,
  withCluster,
} from '../../../kafka/client/cluster.ts'
import {
  API_VERSIONS,
  API_VERSIONS_QUERY,
  DESCRIBE_CLUSTER,
  type Exchange,
} from '../../../kafka/client/exchanges.ts'
import {
  DESCRIBE_QUORUM,
  DESCRIBE_TOPIC_PARTITIONS,
  LIST_PARTITION_REASSIGNMENTS,
} from './exchanges.ts'
import { readTopics } from './partitions.ts'
import { clusterError, refusal } from '../../../kafka/client/refusal.ts'
import { aclsOfCluster, configsOfCluster } from './acls-and-configs.ts'

/** The endpoint type of brokers in a DescribeCluster request. */
const BROKERS = 1
const PARTITIONS_PER_RESPONSE = 2000

/**
 * Sends a request to any broker. Returns undefined if the cluster is too old for it, or refuses it.
 * A refusal also gives the user a note.
 * @param what the things that the response would list, for that note
 * @param codeOf returns the error code of a response that has none at its top level
 */
type Send = <Q, A extends object>(
  what: string,
  exchange: Exchange<Q, A>,
  value: Q,
  codeOf?: (response: A) => number | undefined,
) => Promise<A | undefined>

function senderTo(cluster: Cluster, { onNote }: ClusterClientOptions): Send {
  return async (what, exchange, value, codeOf) => {
    try {
      return await cluster.retrying(async () => {
        const response = await cluster.sendToAny(exchange, value)
        const code =
          codeOf?.(response) ??
          ('errorCode' in response ? Number(response.errorCode) : ERROR_CODES.NONE)
        if (code === ERROR_CODES.NONE) return response
        throw refusal(errorName(code), `the cluster does not describe its ${what}`)
      })
    } catch (caught) {
      const error = clusterError(caught)
      if (error instanceof BrokerUnreachableError) throw error
      if (error.kafkaError !== 'UNSUPPORTED_VERSION')
        onNote?.(`${error.message} [${error.kafkaError}], so none are shown`)
      return undefined
    }
  }
}

/**
 * Summarizes the nodes and partitions of a running cluster as its brokers report them to a client.
 * Fields that only the metadata log has are null. Controllers and reassignments need the right to
 * DESCRIBE the cluster.
 */
export function metadataOfCluster(
  connection: ClusterClientOptions,
  options: MetadataParts,
): Promise<MetadataSummary> {
  return withCluster(connection, async (cluster) => {
    const send = senderTo(cluster, connection)
    const { clusterId = null, brokers: active, topics } = await readTopics(cluster)
    const { finalizedFeatures = [] } =
      (await send('features', API_VERSIONS, API_VERSIONS_QUERY)) ?? {}
    const described = await send(
      'fenced brokers',
      { ...DESCRIBE_CLUSTER, firstVersion: 2 },
      {
        includeClusterAuthorizedOperations: false,
        endpointType: BROKERS,
        includeFencedBrokers: true,
      },
    )
    const brokers = [
      ...active.map((broker) => ({ ...broker, id: broker.nodeId, state: 'active' as const })),
      ...(described?.brokers ?? [])
        .filter(
          ({ isFenced, brokerId }) => isFenced && !active.some(({ nodeId }) => nodeId === brokerId),
        )
        .map((broker) => ({ ...broker, id: broker.brokerId, state: 'fenced' as const })),
    ]
    const { endOffset, epoch, controllers } = await quorumOf(send)
    const moving = await send('reassignments', LIST_PARTITION_REASSIGNMENTS, {
      timeoutMs: cluster.settings.requestTimeoutMs,
      topics: null,
    })
    const moves = byPartitionName(moving?.topics ?? [])
    const eligible = await eligibleReplicas(send)
    return {
      clusterId,
      endOffset,
      epoch,
      features: Object.fromEntries(
        finalizedFeatures
          .map(({ name, maxVersionLevel }) => [name, maxVersionLevel] as const)
          .sort(),
      ),
      ...(options.acls === true && { acls: await aclsOfCluster(cluster) }),
      ...(options.configs === true && {
        configs: await configsOfCluster(
          cluster,
          active.map(({ nodeId }) => nodeId),
        ),
      }),
      controllers,
      brokers: brokers
        .map(({ id, state, rack = null, host, port }) => ({
          id,
          state,
          rack,
          listeners: [{ name: null, host, port }],
          epoch: null,
        }))
        .sort((a, b) => a.id - b.id),
      partitions: topics
        .filter(({ name }) => options.internal || !isKafkaInternalTopic(name))
        .flatMap(({ name: topic, partitions }) =>
          partitions.map(
            ({ partitionIndex: partition, leaderId, leaderEpoch = -1, replicaNodes, isrNodes }) => {
              const [move, state] = [
                moves.get(`${topic}-${partition}`),
                eligible.get(`${topic}-${partition}`),
              ]
              return {
                topic,
                partition,
                leader: leaderId < 0 ? null : leaderId,
                replicas: replicaNodes,
                directories: null,
                isr: isrNodes,
                removingReplicas: move?.removingReplicas ?? [],
                addingReplicas: move?.addingReplicas ?? [],
                leaderRecoveryState: null,
                leaderEpoch,
                partitionEpoch: null,
                eligibleLeaderReplicas: state?.eligibleLeaderReplicas ?? [],
                lastKnownElr: state?.lastKnownElr ?? [],
              }
            },
          ),
        ),
    }
  })
}

async function quorumOf(
  send: Send,
): Promise<Pick<MetadataSummary, 'endOffset' | 'epoch' | 'controllers'>> {
  const response = await send(
    'controllers',
    DESCRIBE_QUORUM,
    {
      topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
    },
    ({ topics }) => topics[0]?.partitions[0]?.errorCode,
  )
  const quorum = response?.topics[0]?.partitions[0]
  if (quorum === undefined) return { endOffset: null, epoch: null, controllers: [] }
  const controllers = quorum.currentVoters.map(({ replicaId: id }) => ({
    id,
    isLeader: id === quorum.leaderId,
    listeners: response?.nodes.find(({ nodeId }) => nodeId === id)?.listeners ?? [],
  }))
  return {
    endOffset: quorum.highWatermark,
    epoch: quorum.leaderEpoch,
    controllers: controllers.sort((a, b) => a.id - b.id),
  }
}

/**
 * Reads the eligible leader replicas of all partitions, keyed by names such as `orders-0`. Only
 * DescribeTopicPartitions returns them, in pages.
 */
async function eligibleReplicas(
  send: Send,
): Promise<Map<string, DescribeTopicPartitionsResponsePartition>> {
  const pages = []
  let cursor: Cursor | null = null
  do {
    const request: Parameters<typeof DESCRIBE_TOPIC_PARTITIONS.request.write>[1] = {
      topics: [],
      responsePartitionLimit: PARTITIONS_PER_RESPONSE,
      cursor,
    }
    const page = await send(
      'eligible leader replicas',
      DESCRIBE_TOPIC_PARTITIONS,
      request,
      ({ topics }) => topics.map(({ errorCode }) => errorCode).find(isTopicFailure),
    )
    pages.push(page?.topics ?? [])
    cursor = page?.nextCursor ?? null
  } while (cursor !== null)
  return byPartitionName(pages.flat())
}
