import type { TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { Log } from '../../storage/index.ts'
import type { InternalTopic } from '../topics/internal-topics.ts'
import type { Followers } from './followers.ts'

/** A partition that this broker leads, or follows for consumers that may read from any replica. */
export interface Partition {
  /** The partition's {@link partitionKey}. */
  readonly key: string
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly leaderEpoch: number
  readonly log: Log
  /** The log end offset when the broker began to serve this log, before it appended any record. */
  readonly initialEndOffset: bigint
  /**
   * The error that has made the log read-only, such as a full disk; undefined if it takes records.
   */
  readonly writeFailure?: unknown
  /**
   * The replication state. Undefined on a node that is not in a cluster, and for a partition that
   * this broker follows.
   */
  readonly followers?: Followers | undefined
  /** Whether another broker leads the partition, so that only reads are served. */
  readonly isFollowed?: boolean | undefined
}

/**
 * Returns `topic-partition`, which is the name of the partition directory and the key that delayed
 * operations wait on.
 */
export function partitionKey(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

const keys = new WeakMap<TopicImage, string[]>()

/**
 * Returns the {@link partitionKey} of an existing partition from a cache. A map finds a string
 * several times faster if it has seen the same string object before.
 */
export function cachedPartitionKey(topic: TopicImage, partition: number): string {
  let topicKeys = keys.get(topic)
  if (topicKeys === undefined)
    keys.set(topic, (topicKeys = new Array<string>(topic.partitions.length)))
  return (topicKeys[partition] ??= partitionKey(topic.name, partition))
}

/** Topics that only the broker itself writes to. */
const INTERNAL_TOPICS: ReadonlySet<string> = new Set([
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
])

export function isInternalTopic(topic: string): topic is InternalTopic {
  return INTERNAL_TOPICS.has(topic)
}
