/**
 * Reads the topic names from the subscriptions that consumers send as their JoinGroup metadata in
 * the classic protocol. The bytes come from clients, so the work is bounded and the lengths are
 * checked.
 */
import { CONSUMER_PROTOCOL_SUBSCRIPTION } from '../../kafka/protocol/messages/consumer-protocol-subscription.ts'
import { ProtocolReader } from '../../kafka/protocol/reader.ts'
import { isLongName } from '../long-names.ts'

/** The maximum number of topic names that are read from subscriptions at once. */
export const MAX_TOPICS = 25_000
/** The number of bytes of topic names after which no further subscription is read. */
const MAX_BYTES = 4 * 1024 * 1024
/** The byte position of the topic count in a subscription, which follows the int16 version. */
const TOPIC_COUNT_POSITION = 2
const LENGTH_BYTES = 4

/** Returns the number of topics that a subscription claims to have, without validating it. */
export function topicCountOf(subscription: Buffer): number {
  if (subscription.length < TOPIC_COUNT_POSITION + LENGTH_BYTES) return 0
  return Math.max(0, subscription.readInt32BE(TOPIC_COUNT_POSITION))
}

/**
 * Returns the union of the subscriptions' topics. Each is read as version 0, which is a prefix of
 * all versions.
 * @returns undefined if a subscription is malformed, or if they exceed `MAX_TOPICS` or `MAX_BYTES`
 * together. A subscription with the same topics as the preceding one does not count towards those
 * limits.
 */
export function topicsIn(subscriptions: Iterable<Buffer>): ReadonlySet<string> | undefined {
  const topics = new Set<string>()
  /**
   * The bytes of the preceding subscription up to the end of its topics. Most members subscribe to
   * the same topics.
   */
  let previousTopicBytes: Buffer | undefined
  let [topicsLeft, bytesLeft] = [MAX_TOPICS, MAX_BYTES]
  try {
    for (const bytes of subscriptions) {
      if (previousTopicBytes?.equals(bytes.subarray(0, previousTopicBytes.length)) === true)
        continue
      topicsLeft -= topicCountOf(bytes)
      if (topicsLeft < 0 || bytesLeft < 0) return undefined
      const reader = new ProtocolReader(bytes)
      reader.int16()
      const { topics: names, userData } = CONSUMER_PROTOCOL_SUBSCRIPTION.read(reader, 0)
      for (const name of names) if (!isLongName(name)) topics.add(name)
      // The user data is left out of the comparison, because sticky assignors give each member its
      // own.
      previousTopicBytes = bytes.subarray(
        0,
        reader.consumed - LENGTH_BYTES - (userData?.length ?? 0),
      )
      bytesLeft -= previousTopicBytes.length
    }
  } catch {
    return undefined
  }
  return topics
}

/**
 * Whether a count or length in the version 0 fields of a subscription is impossible. Kafka 4.1
 * never writes such a member, and cannot load a partition that has one. It does load a subscription
 * that ends where a count or length should follow.
 *
 * Kafka: classic/ClassicGroup.java, computeSubscribedTopics
 */
export function hasInvalidLength(subscription: Buffer): boolean {
  const { length: end } = subscription
  let position = TOPIC_COUNT_POSITION + LENGTH_BYTES
  if (position > end) return false
  const count = subscription.readInt32BE(TOPIC_COUNT_POSITION)
  if (count < 0 || position + count > end) return true
  for (let i = 0; i < count; i++) {
    if (position + 2 > end) return false
    const length = subscription.readInt16BE(position)
    position += 2 + length
    if (length < 0 || position > end) return true
  }
  const left = end - position - LENGTH_BYTES
  return left >= 0 && subscription.readInt32BE(position) > left
}
