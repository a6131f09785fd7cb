import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { segmentBases, topicIdIn, type TopicPartition } from '../../storage/index.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import type { TopicState } from '../../internal-topics/metadata/state.ts'
import { type IsrMembership, isrMembership } from './isr.ts'
import { segmentEndOf } from '../scan/segment-probes.ts'
import { startAfterDeletions } from './known-deletions.ts'
import { MissingOffsets } from '../losses/missing-offsets.ts'
import { extentOf, NO_EXTENT, type ReplicaExtent } from './replica-extent.ts'
import type { PartitionPath } from './resolve-path.ts'
import { onListing } from './live-partition.ts'
import { type Omission, readOrOmit } from '../omission.ts'

/** A partition directory of a node. */
export interface PlacedPartition {
  readonly path: PartitionPath
  /** Undefined if the node's `meta.properties` cannot be read. */
  readonly brokerId: number | undefined
}

export interface Replica extends PlacedPartition, ReplicaExtent {
  readonly topicId: string | undefined
  /** It is left from another topic of the same name, and is never chosen. */
  readonly isOfOtherTopic: boolean
  /** Whether it is in the ISR. That is unknown without metadata, and if the metadata is older than a replica. */
  readonly isr: IsrMembership
  /** Above `logStartOffset` if other replicas show that it has missed a deletion. */
  readonly keptStartOffset: bigint
  /** It would be the best, but lacks offsets before its last segment. */
  readonly isPassedOver?: true
  /** The failed read that has hidden its extent. The replica is ranked as empty, although it may have the most records. */
  readonly omission?: Omission | undefined
}

export interface PartitionReplicas extends TopicPartition {
  /** `topic-partition` */
  readonly name: string
  /** Ranked, with the best first. */
  readonly replicas: readonly Replica[]
  /** The one that is read; undefined if all are of another topic. */
  readonly best: Replica | undefined
}

type Found = Omit<Replica, 'isOfOtherTopic' | 'isr' | 'keptStartOffset'>

/** What is compared, in order. The greater value wins. */
type Criteria<T> = readonly ((each: T) => number | bigint | boolean)[]

/** The epoch goes before the log end because a leader that was cut off may have the longest log (KIP-966). */
const END_CRITERIA: Criteria<Replica> = [
  (each) => !each.isOfOtherTopic,
  (each) => each.lastEpoch,
  (each) => each.logEndOffset,
  // If only a damaged replica had the last records, reading it reports their loss.
  (each) => each.end === 'damaged' && each.formerEndOffset > each.logEndOffset,
  (each) => each.end !== 'damaged',
  (each) => each.end === 'clean',
]

/**
 * Ranks the replicas of each partition of one topic.
 * @param known the topic of that name in the metadata log
 */
export function rankReplicas(
  placed: readonly PlacedPartition[],
  known: TopicState | undefined,
): readonly PartitionReplicas[] {
  const found = placed
    .toSorted((a, b) => (a.path.dir < b.path.dir ? -1 : 1))
    .map(({ path, brokerId }): Found => {
      let omission: Omission | undefined
      const read = readOrOmit(
        (failed) => (omission = failed),
        () => ({ topicId: topicIdIn(path.fs, path.dir), ...extentOf(path) }),
      )
      return { path, brokerId, ...(read ?? { topicId: undefined, ...NO_EXTENT, omission }) }
    })
  const id = currentTopicId(found, known?.topicId)
  const all = found.map((each) => ({ ...each, isOfOtherTopic: (each.topicId ?? id) !== id }))
  const states = (id ?? known?.topicId) === known?.topicId ? known?.partitions : undefined
  return [...Map.groupBy(all, ({ path }) => path.partition)]
    .flatMap(([number, own]) => {
      const current = own.filter((each) => !each.isOfOtherTopic)
      const isrOf = isrMembership(states?.get(number), current)
      const logs = own.map((each) => ({ ...each, isr: isrOf(each.brokerId) }))
      // Each node cuts the start of its metadata log by itself.
      const peers = logs.filter(
        (each) => !each.isOfOtherTopic && each.path.topic !== METADATA_TOPIC,
      )
      const replicas = inOrder(
        logs.map((each) => ({ ...each, keptStartOffset: startAfterDeletions(each, peers) })),
      )
      const [first] = replicas
      if (first === undefined) return []
      const { name, topic, partition } = first.path
      return { name, topic, partition, replicas, best: first.isOfOtherTopic ? undefined : first }
    })
    .sort(byTopicAndNumber)
}

/** The ends go before the ISR, because a replica that is in sync may have lost records that another still has. */
function inOrder(replicas: readonly Replica[]): readonly Replica[] {
  const inSync = replicas.filter(({ isr }) => isr === 'in')
  const all = ranked(replicas, [
    ...END_CRITERIA,
    (each) => -each.keptStartOffset,
    // A replica outside the ISR may have missed an erasure, unless it is the equal of one inside.
    (each) => inSync.some((other) => areLevel(each, other) && each.bytes === other.bytes),
    (each) => each.logStartOffset,
    // A replica that has lost a segment in the middle is smaller.
    (each) => each.bytes,
    (each) => each.highWatermark,
    (each) => -(each.brokerId ?? Infinity),
  ])
  const [first] = all
  if (first === undefined || first.path.topic === METADATA_TOPIC) return all
  const rivals = all.filter((each) => areLevel(each, first) && each.end !== 'damaged')
  if (first.end === 'damaged' || rivals.every(({ bytes }) => bytes === first.bytes)) return all
  // The search reads the end of every segment, so it stops at the first replica that is proven to be intact.
  const intact = rivals.find((each) => bestEffort(() => lacksOffsets(each, rivals)) === false)
  if (intact === undefined) return all
  const at = all.indexOf(intact)
  const passed = all.slice(0, at).map((each): Replica => ({ ...each, isPassedOver: true }))
  return [intact, ...passed, ...all.slice(at + 1)]
}

/** Whether two replicas end at the same record. */
export function areLevel(a: Replica, b: Replica): boolean {
  return (
    a.isOfOtherTopic === b.isOfOtherTopic &&
    a.lastEpoch === b.lastEpoch &&
    a.logEndOffset === b.logEndOffset
  )
}

/** A proven loss always counts. A gap of unknown cause and a segment that is cut short count if a rival is larger. */
export function lacksOffsets({ path, bytes }: Replica, rivals: readonly Replica[]): boolean {
  const { fs, dir } = path
  // The search would fetch the end of every segment in tiered storage.
  if (path.origin.remotePart !== undefined) return false
  const absent = onListing(path, (listed) => new MissingOffsets(listed).within()).filter(
    ({ where }) => where !== 'end',
  )
  if (absent.some(({ fate }) => fate === 'lost')) return true
  if (rivals.every((each) => each.bytes <= bytes)) return false
  const closed = segmentBases(fs, dir).slice(0, -1)
  return absent.length > 0 || closed.some((base) => segmentEndOf(fs, dir, base)?.isClean !== true)
}

/** The path of a replica for those who read it as the partition, without the records whose deletion it has missed. */
export function takenPath({ path, logStartOffset, keptStartOffset }: Replica): PartitionPath {
  return keptStartOffset > logStartOffset ? { ...path, keptStartOffset } : path
}

/** If the metadata log does not decide, the topic that was written last counts, or else the one that more brokers have. */
function currentTopicId(found: readonly Found[], knownId: string | undefined): string | undefined {
  const byId = Map.groupBy(
    found.filter(({ topicId }) => topicId !== undefined),
    ({ topicId }) => topicId,
  )
  if (byId.has(knownId)) return knownId
  const topics = Array.from(byId, ([id, replicas]) => ({
    id,
    writtenAt: replicas.reduce((at, each) => Math.max(at, Number(each.lastTimestamp)), -1),
    brokerCount: new Set(replicas.map(({ brokerId }) => brokerId)).size,
  }))
  const areWritten = topics.every(({ writtenAt }) => writtenAt >= 0)
  return ranked(topics, [
    (each) => areWritten && each.writtenAt,
    (each) => each.brokerCount,
    (each) => each.writtenAt,
  ])[0]?.id
}

/** Puts the best first. Equal ones keep their order. */
export function ranked<T>(all: readonly T[], criteria: Criteria<T>): T[] {
  return all.toSorted((a, b) => {
    const deciding = criteria.find((valueOf) => valueOf(a) !== valueOf(b))
    if (deciding === undefined) return 0
    return deciding(a) > deciding(b) ? -1 : 1
  })
}
