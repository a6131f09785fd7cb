import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { KafkatsError } from '../../../base/errors.ts'
import { askLeaders } from '../../../kafka/client/ask-leaders.ts'
import { byPartitionName } from '../../../kafka/client/by-partition-name.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { refusal } from '../../../kafka/client/refusal.ts'
import { DESCRIBE_PRODUCERS, inRequests } from './exchanges.ts'
import type { TopicPartition } from '../../../storage/index.ts'

/**
 * The state of a producer in one partition of a running cluster, as the leader reports it in
 * DescribeProducers.
 */
export interface PartitionProducer extends TopicPartition {
  /** The id of the broker that has described the producer. */
  readonly leader: number
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly lastSequence: number
  readonly lastTimestamp: bigint
  /** The first offset of the producer's open transaction; -1 if it has none. */
  readonly firstOffset: bigint
}

/**
 * Asks the leaders of partitions for their producers. Only the wanted ones are kept, because a
 * partition may know very many.
 * @returns the producers or the error of each partition, keyed by names such as `orders-0`
 */
export function describeProducers(
  cluster: Cluster,
  places: readonly TopicPartition[],
  isWanted: (producer: PartitionProducer) => boolean,
): Promise<ReadonlyMap<string, readonly PartitionProducer[] | KafkatsError>> {
  return askLeaders(cluster, places, async (leader, own) => {
    const answers = new Map(
      await inRequests(own, (some) => describeAt(cluster, leader, some, isWanted)),
    )
    return (place) => answers.get(place) ?? []
  })
}

async function describeAt(
  cluster: Cluster,
  leader: number,
  places: readonly TopicPartition[],
  isWanted: (producer: PartitionProducer) => boolean,
): Promise<(readonly [TopicPartition, readonly PartitionProducer[] | KafkatsError])[]> {
  const { topics } = await cluster.send(leader, DESCRIBE_PRODUCERS, {
    topics: Array.from(
      Map.groupBy(places, ({ topic }) => topic),
      ([name, own]) => ({ name, partitionIndexes: own.map(({ partition }) => partition) }),
    ),
  })
  const described = byPartitionName(topics)
  return places.map((place) => {
    const { topic, partition } = place
    const { errorCode = ERROR_CODES.UNKNOWN_SERVER_ERROR, activeProducers = [] } =
      described.get(nameOfPartition(place)) ?? {}
    if (errorCode !== ERROR_CODES.NONE) return [place, notDescribed(errorCode, leader, place)]
    const producers = activeProducers.map((each) => ({
      topic,
      partition,
      leader,
      producerId: each.producerId,
      producerEpoch: each.producerEpoch,
      coordinatorEpoch: each.coordinatorEpoch,
      lastSequence: each.lastSequence ?? -1,
      lastTimestamp: each.lastTimestamp ?? -1n,
      firstOffset: each.currentTxnStartOffset ?? -1n,
    }))
    return [place, producers.filter(isWanted)]
  })
}

function notDescribed(errorCode: number, leader: number, place: TopicPartition): KafkatsError {
  const name = errorName(errorCode)
  return name === 'TOPIC_AUTHORIZATION_FAILED'
    ? unreadableTopic(place.topic)
    : refusal(name, `broker ${leader} does not describe the producers of ${nameOfPartition(place)}`)
}

export function unreadableTopic(topic: string): KafkatsError {
  return refusal('TOPIC_AUTHORIZATION_FAILED', `the transactions in ${topic} are left out`, {
    hint: "the cluster's ACLs must allow the user to READ the topic; --topic chooses another one",
  })
}

/**
 * Asks the leaders about these producers again, and returns a function that gives the current state
 * of each. That function returns undefined for a producer that its partition has forgotten.
 */
export async function describeAgain(
  cluster: Cluster,
  producers: readonly PartitionProducer[],
): Promise<(producer: PartitionProducer) => PartitionProducer | KafkatsError | undefined> {
  const keys = new Set(producers.map(producerKeyOf))
  const described = await describeProducers(cluster, partitionsOfProducers(producers), (each) =>
    keys.has(producerKeyOf(each)),
  )
  return (producer) => {
    const found = described.get(nameOfPartition(producer))
    if (found instanceof KafkatsError) return found
    return found?.find(({ producerId }) => producerId === producer.producerId)
  }
}

/** Returns a key that identifies a producer together with its partition. */
export function producerKeyOf(producer: TopicPartition & { readonly producerId: bigint }): string {
  return `${nameOfPartition(producer)} ${producer.producerId}`
}

/** Returns the distinct partitions of the producers. */
export function partitionsOfProducers(producers: readonly PartitionProducer[]): TopicPartition[] {
  return [...new Map(producers.map((each) => [nameOfPartition(each), each])).values()]
}
