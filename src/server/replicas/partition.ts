import type { TopicImage } from '../../internal-topics/metadata/image.ts'
import type { Log } from '../../storage/index.ts'
import type { Followers } from './followers.ts'

/** A partition that this broker leads, or follows for consumers that may read from any replica. */
export interface Partition {
  /** Its {@link partitionKey}. */
  readonly key: string
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly leaderEpoch: number
  readonly log: Log
  /** Why the log can only be read, such as a full disk; undefined if it takes records. */
  readonly writeFailure?: unknown
  /** Undefined for a node that is no member of a cluster, and for a partition that is followed. */
  readonly followers?: Followers | undefined
  /** Another broker leads it: only reads are served. */
  readonly isFollowed?: boolean | undefined
}

/** `topic-partition`: the directory's name, and what delayed operations wait on. */
export function partitionKey(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

const keys = new WeakMap<TopicImage, string[]>()

/** {@link partitionKey} of a partition that exists. A map finds a string several times faster if it has seen it before. */
export function keyIn(topic: TopicImage, partition: number): string {
  let known = keys.get(topic)
  if (known === undefined) keys.set(topic, (known = new Array<string>(topic.partitions.length)))
  return (known[partition] ??= partitionKey(topic.name, partition))
}

/** Topics that only the broker itself writes to. */
const INTERNAL_TOPICS: ReadonlySet<string> = new Set([
  '__consumer_offsets',
  '__transaction_state',
  '__share_group_state',
])

export function isInternalTopic(topic: string): boolean {
  return INTERNAL_TOPICS.has(topic)
}
