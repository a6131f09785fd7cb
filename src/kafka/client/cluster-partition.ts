import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { errorName } from '../../base/error-codes.ts'
import type { BrokerRefusedError } from '../../base/errors.ts'
import type { Cluster } from './cluster.ts'
import { refusal, TopicGoneError } from './refusal.ts'
import { type PartitionLeader, LEADERLESS, type TopicLeaders } from './topic-leaders.ts'

/**
 * One partition of a topic in a running cluster. The object caches the partition's leader, and
 * looks it up again after a failed request.
 */
export class ClusterPartition {
  readonly #cluster: Cluster
  readonly name: string
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  #leader: PartitionLeader

  constructor(cluster: Cluster, topic: string, partition: number, leaders: TopicLeaders) {
    this.#cluster = cluster
    this.name = `${topic}-${partition}`
    this.topic = topic
    this.topicId = leaders.topicId
    this.partition = partition
    this.#leader = leaders.partitions[partition] ?? LEADERLESS
  }

  /**
   * Looks up the leader, without retries. Throws TopicGoneError if the topic has been replaced by
   * another of the same name.
   */
  async currentLeader(): Promise<PartitionLeader> {
    const { topicId, partitions } = await this.#cluster.currentLeadersOf(this.topic)
    if (topicId !== this.topicId && ![topicId, this.topicId].includes(ZERO_UUID))
      throw new TopicGoneError(this.#cluster.bootstrap, this.topic)
    return partitions[this.partition] ?? LEADERLESS
  }

  /**
   * Runs `attempt` with the leader, and after a retriable failure repeats it with whichever broker
   * leads then.
   */
  atLeader<T>(
    attempt: (led: PartitionLeader) => Promise<T>,
    mayRepeat: () => boolean = () => true,
  ): Promise<T> {
    const once = async (): Promise<T> => {
      if (this.#leader.leader < 0) this.#leader = await this.currentLeader()
      if (this.#leader.leader < 0)
        throw refusal('LEADER_NOT_AVAILABLE', `${this.name} has no leader`)
      try {
        return await attempt(this.#leader)
      } catch (error) {
        this.#leader = LEADERLESS
        throw error
      }
    }
    // CORRUPT_MESSAGE is not retried, because damage in a log stays. Kafka's consumer also reports
    // it at once.
    return this.#cluster.retrying(
      once,
      (error) => error.kafkaError !== 'CORRUPT_MESSAGE' && mayRepeat(),
    )
  }

  /**
   * Returns the error for this partition's error code in a response.
   * @param code undefined if the response leaves the partition out
   * @param what the words between the cluster's address and the partition's name, such as "returns
   * no records of"
   */
  refused(code: number | undefined, what: string): BrokerRefusedError {
    return refusal(
      code === undefined ? 'LEADER_NOT_AVAILABLE' : errorName(code),
      `${this.#cluster.bootstrap} ${what} ${this.name}`,
    )
  }
}

/**
 * Returns the partitions of a topic, in order. Throws BrokerRefusedError for a topic or a partition
 * that does not exist.
 * @param options.partition the only partition to return
 * @param options.create creates a missing topic, if the cluster allows it
 */
export async function partitionsOfTopic(
  cluster: Cluster,
  topic: string,
  {
    partition,
    create = false,
  }: { readonly partition?: number | undefined; readonly create?: boolean } = {},
): Promise<ClusterPartition[]> {
  const leaders = await cluster.leadersOf(topic, { create })
  if (partition !== undefined && leaders.partitions[partition] === undefined) {
    throw refusal(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `${topic} has ${leaders.partitions.length} partitions on ${cluster.bootstrap}, and no partition ${partition}`,
    )
  }
  return leaders.partitions
    .map((_, index) => new ClusterPartition(cluster, topic, index, leaders))
    .filter((each) => partition === undefined || each.partition === partition)
}
