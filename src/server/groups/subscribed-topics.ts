import { CONSUMER_PROTOCOL_SUBSCRIPTION } from '../../protocol/messages/consumer-protocol-subscription.ts'
import { ProtocolReader } from '../../protocol/reader.ts'
import { isLongName } from '../long-names.ts'

/** Of the subscriptions of classic members, what is read in one step. */
export const MAX_TOPICS = 25_000
const MAX_BYTES = 4 * 1024 * 1024
/** After the version. */
const TOPIC_COUNT_POSITION = 2
const LENGTH_BYTES = 4

/** How many topics a subscription in the consumer protocol says that it has. */
export function topicCountOf(subscription: Buffer): number {
  if (subscription.length < TOPIC_COUNT_POSITION + LENGTH_BYTES) return 0
  return Math.max(0, subscription.readInt32BE(TOPIC_COUNT_POSITION))
}

/**
 * Of subscriptions in the consumer protocol, whose version 0 is a prefix of all versions.
 * @returns undefined if one is malformed, or they say too much; those that equal the one before do not count
 */
export function topicsIn(subscriptions: Iterable<Buffer>): ReadonlySet<string> | undefined {
  const topics = new Set<string>()
  /** The topics of the one before: members mostly say the same. */
  let known: Buffer | undefined
  let [topicsLeft, bytesLeft] = [MAX_TOPICS, MAX_BYTES]
  try {
    for (const bytes of subscriptions) {
      if (known?.equals(bytes.subarray(0, known.length)) === true) continue
      topicsLeft -= topicCountOf(bytes)
      if (topicsLeft < 0 || bytesLeft < 0) return undefined
      const reader = new ProtocolReader(bytes)
      reader.int16()
      const { topics: names, userData } = CONSUMER_PROTOCOL_SUBSCRIPTION.read(reader, 0)
      for (const name of names) if (!isLongName(name)) topics.add(name)
      // Sticky assignors give each member user data of its own.
      known = bytes.subarray(0, reader.consumed - LENGTH_BYTES - (userData?.length ?? 0))
      bytesLeft -= known.length
    }
  } catch {
    return undefined
  }
  return topics
}

/**
 * Whether a count or length in a subscription's version 0 is impossible. Kafka 4.1 never writes such a member, and cannot load a
 * partition that has one. It does load a subscription that ends before a number.
 *
 * Kafka: classic/ClassicGroup.java, computeSubscribedTopics
 */
export function hasFalseLength(subscription: Buffer): boolean {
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
