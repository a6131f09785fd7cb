import { readAllMetadata } from '../../kafka/client/catalog.ts'
import { type Cluster, isRetriable } from '../../kafka/client/cluster.ts'
import { isClusterError, refusal, TopicGoneError } from '../../kafka/client/refusal.ts'
import { partitionsOfTopic, ClusterPartition } from '../../kafka/client/cluster-partition.ts'
import type { TopicSelection } from '../../sources/locate/topic-selection.ts'
import type { TopicPartition } from '../../storage/index.ts'

export interface TopicsChoice {
  readonly topics: TopicSelection
  /** The only partition to read of each topic; undefined for all. */
  readonly partition: number | undefined
}

/**
 * Finds the partitions of a running cluster that the user has chosen, by the names or regular
 * expressions of topics. It creates no topic.
 */
export class ChosenPartitions {
  readonly #cluster: Cluster
  readonly #choice: TopicsChoice

  constructor(cluster: Cluster, choice: TopicsChoice) {
    this.#cluster = cluster
    this.#choice = choice
  }

  /**
   * Returns the chosen partitions that exist now, ordered by topic and number.
   * @throws BrokerRefusedError for a name or an expression that matches nothing
   */
  async findInitial(): Promise<readonly ClusterPartition[]> {
    const cluster = this.#cluster
    const { topics, partition } = this.#choice
    const listed = await cluster.retrying(() => this.#listed())
    topics.refuseLeftOut(listed)
    const unmatched = topics.findUnmatched(listed, cluster.bootstrap, partition)
    if (unmatched !== undefined) {
      const hint = `${unmatched.hint} (a cluster lists only the topics that the user may DESCRIBE)`
      throw refusal('UNKNOWN_TOPIC_OR_PARTITION', unmatched.message, { hint })
    }
    const partitionsOf = (topic: string): Promise<ClusterPartition[]> =>
      partitionsOfTopic(cluster, topic, { partition }).catch((error: unknown) => {
        if (error instanceof TopicGoneError && !topics.isNamed(topic)) return []
        throw error
      })
    return (await Promise.all(this.#topicsOf(listed).map(partitionsOf))).flat()
  }

  /**
   * Looks the chosen partitions up again, without retries, for a reader that follows. Throws
   * BrokerRefusedError if a topic was replaced, unless the client has `outlivesTopics`.
   */
  async findAgain(): Promise<readonly ClusterPartition[]> {
    const cluster = this.#cluster
    const partitionsOf = async (topic: string): Promise<ClusterPartition[]> => {
      const leaders = await cluster.currentLeadersOf(topic)
      return leaders.partitions.map((_, at) => new ClusterPartition(cluster, topic, at, leaders))
    }
    const topics = this.#topicsOf(await this.#listed().catch(noneForNow))
    const all = await Promise.all(topics.map((topic) => partitionsOf(topic).catch(noneForNow)))
    return all.flat().filter(this.#hasNumber)
  }

  /**
   * Lists all partitions that the user may see. The list is empty unless the choice has a regular
   * expression.
   */
  async #listed(): Promise<readonly TopicPartition[]> {
    if (!this.#choice.topics.hasExpressions) return []
    const { topics } = await readAllMetadata(this.#cluster)
    return topics.flatMap(({ name: topic, partitions }) =>
      topic === null ? [] : partitions.map((each) => ({ topic, partition: each.partitionIndex })),
    )
  }

  #topicsOf(listed: readonly TopicPartition[]): readonly string[] {
    return this.#choice.topics.chosenOf(listed.filter(this.#hasNumber).map(({ topic }) => topic))
  }

  readonly #hasNumber = ({ partition }: TopicPartition): boolean =>
    partition === (this.#choice.partition ?? partition)
}

/**
 * Turns a missing topic or a retriable error into an empty result. If the problem lasts, the
 * fetches report it.
 */
function noneForNow(error: unknown): never[] {
  if (error instanceof TopicGoneError || (isClusterError(error) && isRetriable(error))) return []
  throw error
}
