import type { Assignment } from '../../../assignors/assignment.ts'
import { NOTHING_ASSIGNED } from '../../../assignors/assignment.ts'
import { CONSUMER_PROTOCOL_ASSIGNMENT } from '../../../protocol/messages/consumer-protocol-assignment.ts'
import {
  CONSUMER_PROTOCOL_SUBSCRIPTION,
  type ConsumerProtocolSubscription,
} from '../../../protocol/messages/consumer-protocol-subscription.ts'
import { ProtocolReader } from '../../../protocol/reader.ts'
import { ProtocolWriter } from '../../../protocol/writer.ts'
import type { MetadataImage } from '../../../internal-topics/metadata/image.ts'
import {
  isLongName,
  isLongSubscription,
  MAX_NAME_LENGTH,
  MAX_SUBSCRIPTION_LENGTH,
} from '../../long-names.ts'
import { MAX_TOPICS, topicCountOf } from '../subscribed-topics.ts'
import { assignmentIn } from './records.ts'

/**
 * What consumers of the classic protocol send each other through the broker: an int16 with the version, then the message
 * in that version. A later version is read as the newest that is known, because versions only add fields at the end.
 *
 * Kafka: clients/consumer/internals/ConsumerProtocol.java
 */
const [, NEWEST] = CONSUMER_PROTOCOL_SUBSCRIPTION.versions
/** Of a member: the topics that it names, and the topics and partitions that it owns. */
const MAX_ELEMENTS = 100_000
/** The topics and partitions of an assignment, which is read and ordered in one step. */
const MAX_ASSIGNED = 25_000

interface TopicPartitions {
  readonly topicId: string
  readonly partitions: readonly number[]
}

/** @throws MalformedMessageError if the bytes are not a subscription, or say too much */
export function readSubscription(metadata: Buffer): ConsumerProtocolSubscription {
  const reader = new ProtocolReader(metadata, { maxElements: MAX_ELEMENTS })
  if (topicCountOf(metadata) > MAX_TOPICS) throw reader.error('there are too many topics')
  const subscription = CONSUMER_PROTOCOL_SUBSCRIPTION.read(reader, Math.min(reader.int16(), NEWEST))
  if (isLongName(subscription.rackId) || subscription.topics.some(isLongName)) {
    throw reader.error(`a name has more than ${MAX_NAME_LENGTH} characters`)
  }
  if (isLongSubscription(subscription.topics)) {
    throw reader.error(`the topics have more than ${MAX_SUBSCRIPTION_LENGTH} characters`)
  }
  return subscription
}

/** An assignment may be that of an earlier topic of the same name. */
const STALE_PARTITIONS = 10_000

/** Partitions by the ids of their topics; those of unknown topics are left out. */
export function withTopicIds(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  image: MetadataImage,
): TopicPartitions[] {
  return topics.flatMap(({ topic, partitions }) => {
    const known = image.topics.get(topic)
    return known === undefined ? [] : [{ topicId: known.topicId, partitions }]
  })
}

/** @throws if the bytes are not an assignment, or say too much */
export function readAssignment(
  bytes: Buffer,
  image: MetadataImage,
): { readonly assignment: Assignment; readonly hasUserData: boolean } {
  if (bytes.length === 0) return { assignment: NOTHING_ASSIGNED, hasUserData: false }
  const reader = new ProtocolReader(bytes, { maxElements: MAX_ASSIGNED })
  const { assignedPartitions, userData } = CONSUMER_PROTOCOL_ASSIGNMENT.read(
    reader,
    Math.min(reader.int16(), NEWEST),
  )
  for (const { topic, partitions } of assignedPartitions) {
    // They become keys of maps; see `int32Key`.
    const end = Math.max(image.topics.get(topic)?.partitions.length ?? Infinity, STALE_PARTITIONS)
    if (partitions.some((each) => each < 0 || each >= end)) throw reader.error('no such partition')
  }
  // Kafka 4.1 cannot always load a member with an empty list.
  const filled = assignedPartitions.filter(({ partitions }) => partitions.length > 0)
  const assignment = assignmentIn(withTopicIds(filled, image))
  return { assignment, hasUserData: (userData?.length ?? 0) > 0 }
}

/** @param metadata the member's subscription: its assignment has the same version */
export function writeAssignment(
  assignment: Assignment,
  metadata: Buffer,
  image: MetadataImage,
): Buffer {
  const version = Math.min(new ProtocolReader(metadata).int16(), NEWEST)
  const assignedPartitions = [...assignment].flatMap(([topicId, partitions]) => {
    const topic = image.topicsById.get(topicId)?.name
    return topic === undefined ? [] : [{ topic, partitions }]
  })
  const writer = new ProtocolWriter().int16(version)
  CONSUMER_PROTOCOL_ASSIGNMENT.write(writer, { assignedPartitions, userData: null }, version)
  return writer.view()
}
