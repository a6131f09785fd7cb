/**
 * Reads and writes the subscriptions and assignments that consumers of the classic protocol send
 * each other through the broker. Each is an int16 with the version, followed by the message in that
 * version.
 *
 * Kafka: clients/consumer/internals/ConsumerProtocol.java
 */
import type { Assignment } from '../../../kafka/assignors/assignment.ts'
import { NOTHING_ASSIGNED } from '../../../kafka/assignors/assignment.ts'
import { CONSUMER_PROTOCOL_ASSIGNMENT } from '../../../kafka/protocol/messages/consumer-protocol-assignment.ts'
import {
  CONSUMER_PROTOCOL_SUBSCRIPTION,
  type ConsumerProtocolSubscription,
} from '../../../kafka/protocol/messages/consumer-protocol-subscription.ts'
import { ProtocolReader } from '../../../kafka/protocol/reader.ts'
import { ProtocolWriter } from '../../../kafka/protocol/writer.ts'
import type { MetadataImage } from '../../../kafka/internal-topics/metadata/image.ts'
import {
  isLongName,
  isLongSubscription,
  MAX_NAME_LENGTH,
  MAX_SUBSCRIPTION_LENGTH,
} from '../../long-names.ts'
import { MAX_TOPICS, topicCountOf } from '../subscribed-topics.ts'
import { assignmentIn, type TopicIdPartitions } from './records.ts'

/**
 * The newest known version. A later version is read as this one, because versions only add fields
 * at the end.
 */
const [, NEWEST_VERSION] = CONSUMER_PROTOCOL_SUBSCRIPTION.versions
/**
 * The maximum number of array elements in a subscription: the topics that it names, and the topics
 * and partitions that the member owns.
 */
const MAX_ELEMENTS = 100_000
/**
 * The maximum number of topics and partitions in an assignment, which is read and ordered without a
 * pause.
 */
const MAX_ASSIGNED = 25_000

/**
 * Decodes a member's subscription.
 * @throws MalformedMessageError if the bytes are not a subscription, or exceed the broker's limits
 */
export function readSubscription(metadata: Buffer): ConsumerProtocolSubscription {
  const reader = new ProtocolReader(metadata, { maxElements: MAX_ELEMENTS })
  if (topicCountOf(metadata) > MAX_TOPICS) throw reader.error('there are too many topics')
  const subscription = CONSUMER_PROTOCOL_SUBSCRIPTION.read(
    reader,
    Math.min(reader.int16(), NEWEST_VERSION),
  )
  if (isLongName(subscription.rackId) || subscription.topics.some(isLongName)) {
    throw reader.error(`a name has more than ${MAX_NAME_LENGTH} characters`)
  }
  if (isLongSubscription(subscription.topics)) {
    throw reader.error(`the topics have more than ${MAX_SUBSCRIPTION_LENGTH} characters`)
  }
  return subscription
}

/**
 * Partition numbers below this are accepted even if the topic has fewer partitions, because the
 * assignment may be for an earlier topic with the same name.
 */
const STALE_PARTITIONS = 10_000

/** Replaces topic names by topic ids, and leaves out the topics that do not exist. */
export function resolveTopicIds(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  image: MetadataImage,
): TopicIdPartitions[] {
  return topics.flatMap(({ topic, partitions }) => {
    const known = image.topics.get(topic)
    return known === undefined ? [] : [{ topicId: known.topicId, partitions }]
  })
}

/**
 * Decodes a member's assignment. Empty bytes are an empty assignment.
 * @throws if the bytes are not an assignment, or exceed the broker's limits
 */
export function readAssignment(
  bytes: Buffer,
  image: MetadataImage,
): { readonly assignment: Assignment; readonly hasUserData: boolean } {
  if (bytes.length === 0) return { assignment: NOTHING_ASSIGNED, hasUserData: false }
  const reader = new ProtocolReader(bytes, { maxElements: MAX_ASSIGNED })
  const { assignedPartitions, userData } = CONSUMER_PROTOCOL_ASSIGNMENT.read(
    reader,
    Math.min(reader.int16(), NEWEST_VERSION),
  )
  for (const { topic, partitions } of assignedPartitions) {
    // The range is checked because the partition numbers become keys of maps; see `int32Key`.
    const end = Math.max(image.topics.get(topic)?.partitions.length ?? Infinity, STALE_PARTITIONS)
    if (partitions.some((each) => each < 0 || each >= end)) throw reader.error('no such partition')
  }
  // Topics without partitions are dropped, because Kafka 4.1 cannot always load a member that has
  // one.
  const filled = assignedPartitions.filter(({ partitions }) => partitions.length > 0)
  const assignment = assignmentIn(resolveTopicIds(filled, image))
  return { assignment, hasUserData: (userData?.length ?? 0) > 0 }
}

/**
 * Encodes an assignment for a member of the classic protocol.
 * @param metadata the member's subscription, whose version the assignment gets
 */
export function writeAssignment(
  assignment: Assignment,
  metadata: Buffer,
  image: MetadataImage,
): Buffer {
  const version = Math.min(new ProtocolReader(metadata).int16(), NEWEST_VERSION)
  const assignedPartitions = [...assignment].flatMap(([topicId, partitions]) => {
    const topic = image.topicsById.get(topicId)?.name
    return topic === undefined ? [] : [{ topic, partitions }]
  })
  const writer = new ProtocolWriter().int16(version)
  CONSUMER_PROTOCOL_ASSIGNMENT.write(writer, { assignedPartitions, userData: null }, version)
  return writer.view()
}
