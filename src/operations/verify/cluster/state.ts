/** Reads which brokers of a running cluster are up, and the state of the chosen partitions. */
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { KafkatsError } from '../../../base/errors.ts'
import { byPartitionName } from '../../../kafka/client/by-partition-name.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { DESCRIBE_CLUSTER } from '../../../kafka/client/exchanges.ts'
import { clusterError, refusal, unlessRefused } from '../../../kafka/client/refusal.ts'
import type { DescribeClusterResponse } from '../../../kafka/protocol/messages/describe-cluster-response.ts'
import { isChosen, type TopicChoice } from '../../../sources/locate/source.ts'
import type { TopicPartition } from '../../../storage/index.ts'
import { LIST_PARTITION_REASSIGNMENTS } from '../../cluster/summary/exchanges.ts'
import { readTopics } from '../../cluster/summary/partitions.ts'
import { askAgain } from './ask-again.ts'

export interface PartitionState extends TopicPartition {
  /** The name, such as `orders-0`. */
  readonly name: string
  /** The id of the leader, or -1 if there is none. */
  readonly leader: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  /** The replicas whose broker is down or whose log directory is offline. */
  readonly offline: readonly number[]
  /** The replicas that a reassignment adds, or undefined if none is known to be under way. */
  readonly adding: readonly number[] | undefined
}

interface ClusterAnswer {
  /** The brokers that are up, and all topics that the user may describe. */
  readonly metadata: Awaited<ReturnType<typeof readTopics>>
  /** The chosen partitions, ordered by topic and number. */
  readonly partitions: readonly PartitionState[]
  /** The brokers that are not up, although they are registered or have a chosen replica. */
  readonly absent: readonly number[]
  /** The error if the cluster does not list its reassignments. */
  readonly reassignmentError: KafkatsError | undefined
}

export interface ClusterState extends ClusterAnswer {
  /** The partitions that lack a leader or an in-sync replica, also when asked again. */
  readonly degraded: ReadonlySet<PartitionState>
}

export async function readState(cluster: Cluster, choice: TopicChoice): Promise<ClusterState> {
  const { answer, lasting } = await askAgain<ClusterAnswer>(
    cluster,
    (previous) => ask(cluster, choice, previous?.reassignmentError),
    ({ partitions, absent }) => [
      ...partitions.filter(isDegraded).map(({ name }) => name),
      ...absent.map(String),
    ],
  )
  return {
    ...answer,
    absent: answer.absent.filter((id) => lasting.has(String(id))),
    degraded: new Set(answer.partitions.filter(({ name }) => lasting.has(name))),
  }
}

/** Returns the number of replicas, without those that a reassignment is still filling. */
export function replicationFactorOf({ replicas, adding = [] }: PartitionState): number {
  return replicas.filter((id) => !adding.includes(id)).length
}

function isDegraded(partition: PartitionState): boolean {
  return partition.leader < 0 || partition.isr.length < replicationFactorOf(partition)
}

/** @param earlierError the error of listing the reassignments, whose retries are not repeated */
async function ask(
  cluster: Cluster,
  choice: TopicChoice,
  earlierError: KafkatsError | undefined,
): Promise<ClusterAnswer> {
  const metadata = await readTopics(cluster)
  const moves = earlierError ?? (await listReassignments(cluster).catch(clusterError))
  const partitions = metadata.topics
    .flatMap(({ name: topic, partitions: all }) =>
      all.map((each): PartitionState => {
        const name = `${topic}-${each.partitionIndex}`
        return {
          name,
          topic,
          partition: each.partitionIndex,
          leader: each.leaderId,
          replicas: each.replicaNodes,
          isr: each.isrNodes,
          offline: each.offlineReplicas ?? [],
          adding: moves instanceof KafkatsError ? undefined : moves.get(name)?.addingReplicas,
        }
      }),
    )
    .filter((each) => isChosen(choice, each))
  const expected = new Set([
    ...partitions.flatMap(({ replicas }) => replicas),
    ...(choice.topic === undefined ? await fencedBrokers(cluster) : []),
  ])
  const up = new Set(metadata.brokers.map(({ nodeId }) => nodeId))
  return {
    metadata,
    partitions,
    absent: [...expected.difference(up)].sort((a, b) => a - b),
    reassignmentError: moves instanceof KafkatsError ? moves : undefined,
  }
}

function listReassignments(
  cluster: Cluster,
): Promise<ReadonlyMap<string, { readonly addingReplicas: readonly number[] }>> {
  return cluster.retrying(async () => {
    const { errorCode, topics } = await cluster.sendToAny(LIST_PARTITION_REASSIGNMENTS, {
      timeoutMs: cluster.settings.requestTimeoutMs,
      topics: null,
    })
    if (errorCode === ERROR_CODES.NONE) return byPartitionName(topics)
    if (errorCode !== ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED)
      throw refusal(errorName(errorCode), `the controller answers ${errorName(errorCode)}`)
    throw refusal(errorName(errorCode), 'the user is not authorized to describe the cluster', {
      hint: "the cluster's ACLs must allow the user to DESCRIBE the cluster",
    })
  })
}

/** The endpoint type of brokers in a DescribeCluster request. */
const BROKERS = 1

/** Sends DescribeCluster, and returns undefined if the brokers lack that version or refuse it. */
export function describeBrokers(
  cluster: Cluster,
  firstVersion: number,
): Promise<DescribeClusterResponse | undefined> {
  const request = {
    includeClusterAuthorizedOperations: false,
    endpointType: BROKERS,
    includeFencedBrokers: firstVersion >= 2,
  }
  return unlessRefused(
    cluster.retrying(() => cluster.sendToAny({ ...DESCRIBE_CLUSTER, firstVersion }, request)),
  )
}

/** Before Kafka 4.0 this list is empty, and only its replicas show that a broker is missing. */
async function fencedBrokers(cluster: Cluster): Promise<number[]> {
  const { brokers = [] } = (await describeBrokers(cluster, 2)) ?? {}
  return brokers.flatMap(({ isFenced, brokerId }) => (isFenced ? brokerId : []))
}
