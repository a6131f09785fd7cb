/**
 * Ranks the replicas of each partition when a command is given the log directories of several nodes
 * of a cluster. The command reads only the best replica, which in general has the highest leader
 * epoch and then the highest log end offset.
 */
import { byTopicAndNumber } from '../../../kafka/internal-topics/internal-topics.ts'
import { segmentBases, topicIdIn, type TopicPartition } from '../../../storage/index.ts'
import { METADATA_TOPIC } from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { bestEffort } from '../../../base/machine-failure.ts'
import type { TopicState } from '../../../kafka/internal-topics/metadata/metadata-state.ts'
import { type IsrMembership, isrMembership } from './isr.ts'
import { segmentEndOf } from '../../scan/segment-probes.ts'
import { startAfterDeletions } from './known-deletions.ts'
import { MissingOffsets } from '../../losses/missing-offsets.ts'
import { replicaExtentOf, NO_EXTENT, type ReplicaExtent } from './replica-extent.ts'
import type { PartitionPath } from '../resolve-path.ts'
import { onListing } from '../partition/live-partition.ts'
import { type Omission, readOrOmit } from '../../omission.ts'

/** A partition directory and the broker that it belongs to. */
export interface PartitionOnBroker {
  readonly path: PartitionPath
  /** The node id, or undefined if the node's `meta.properties` cannot be read. */
  readonly brokerId: number | undefined
}

export interface RankedReplica extends PartitionOnBroker, ReplicaExtent {
  readonly topicId: string | undefined
  /**
   * Whether the replica is a leftover of another topic with the same name. Such a replica is never
   * chosen.
   */
  readonly isOfOtherTopic: boolean
  /**
   * Whether the replica is in the ISR. That is `unknown` without metadata, and if the metadata is
   * older than any replica.
   */
  readonly isr: IsrMembership
  /**
   * The offset from which the replica is read. It is above `logStartOffset` if other replicas show
   * that this one has missed a deletion of records.
   */
  readonly keptStartOffset: bigint
  /** Set if the replica would be the best one, but lacks offsets before its last segment. */
  readonly isDemoted?: true
  /**
   * The failed read that kept the replica's extent from being determined, as an omission
   * (sources/omission.ts). The replica is ranked as empty, although it may have the most records.
   */
  readonly omission?: Omission | undefined
}

export interface PartitionReplicas extends TopicPartition {
  /** The name in the form `topic-partition`. */
  readonly name: string
  /** All replicas, ranked with the best one first. */
  readonly replicas: readonly RankedReplica[]
  /**
   * The replica that is read. Undefined if all replicas belong to another topic with the same name.
   */
  readonly best: RankedReplica | undefined
}

type MeasuredReplica = Omit<RankedReplica, 'isOfOtherTopic' | 'isr' | 'keptStartOffset'>

/** The values by which candidates are compared, in order of priority. The greater value wins. */
type Criteria<T> = readonly ((each: T) => number | bigint | boolean)[]

/**
 * The criteria that concern the end of the log. The epoch is compared before the log end offset,
 * because a leader that was cut off may have the longest log (KIP-966).
 */
const END_CRITERIA: Criteria<RankedReplica> = [
  (each) => !each.isOfOtherTopic,
  (each) => each.lastEpoch,
  (each) => each.logEndOffset,
  // If only a damaged replica had the last records, that replica wins, so that reading it reports
  // their loss.
  (each) => each.end === 'damaged' && each.expectedEndOffset > each.logEndOffset,
  (each) => each.end !== 'damaged',
  (each) => each.end === 'clean',
]

/**
 * Ranks the replicas of each partition of one topic.
 * @param known the topic of that name in the metadata log, or undefined if it has none
 */
export function rankReplicas(
  onBrokers: readonly PartitionOnBroker[],
  known: TopicState | undefined,
): readonly PartitionReplicas[] {
  const found = onBrokers
    .toSorted((a, b) => (a.path.dir < b.path.dir ? -1 : 1))
    .map(({ path, brokerId }): MeasuredReplica => {
      let omission: Omission | undefined
      const read = readOrOmit(
        (failed) => (omission = failed),
        () => ({ topicId: topicIdIn(path.fs, path.dir), ...replicaExtentOf(path) }),
      )
      return { path, brokerId, ...(read ?? { topicId: undefined, ...NO_EXTENT, omission }) }
    })
  const id = currentTopicId(found, known?.topicId)
  const all = found.map((each) => ({ ...each, isOfOtherTopic: (each.topicId ?? id) !== id }))
  // The metadata's ISR applies only if the current topic on the disks is the one that the metadata
  // knows.
  const states = (id ?? known?.topicId) === known?.topicId ? known?.partitions : undefined
  return [...Map.groupBy(all, ({ path }) => path.partition)]
    .flatMap(([number, own]) => {
      const current = own.filter((each) => !each.isOfOtherTopic)
      const isrOf = isrMembership(states?.get(number), current)
      const logs = own.map((each) => ({ ...each, isr: isrOf(each.brokerId) }))
      // Each node trims its metadata log independently, so the start of one copy says nothing about
      // another.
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

/**
 * Sorts the replicas of one partition, best first. The log ends are compared before ISR membership,
 * because an in-sync replica may have lost records that another still has.
 */
function inOrder(replicas: readonly RankedReplica[]): readonly RankedReplica[] {
  const inSync = replicas.filter(({ isr }) => isr === 'in')
  const all = ranked(replicas, [
    ...END_CRITERIA,
    (each) => -each.keptStartOffset,
    // A replica outside the ISR may have missed a `kafkats erase`, unless it has the same end and
    // size as one in the ISR.
    (each) => inSync.some((other) => haveSameEnd(each, other) && each.bytes === other.bytes),
    (each) => each.logStartOffset,
    // A replica that has lost a segment in the middle is smaller.
    (each) => each.bytes,
    (each) => each.highWatermark,
    (each) => -(each.brokerId ?? Infinity),
  ])
  const [first] = all
  if (first === undefined || first.path.topic === METADATA_TOPIC) return all
  // If replicas with the same end differ in size, the first one may lack offsets in the middle. The
  // first intact one then moves to the front.
  const rivals = all.filter((each) => haveSameEnd(each, first) && each.end !== 'damaged')
  if (first.end === 'damaged' || rivals.every(({ bytes }) => bytes === first.bytes)) return all
  // The search reads the end of every segment, so it stops at the first replica that is proven to be intact.
  const intact = rivals.find((each) => bestEffort(() => lacksOffsets(each, rivals)) === false)
  if (intact === undefined) return all
  const at = all.indexOf(intact)
  const demoted = all.slice(0, at).map((each): RankedReplica => ({ ...each, isDemoted: true }))
  return [intact, ...demoted, ...all.slice(at + 1)]
}

/** Whether two replicas end at the same record. */
export function haveSameEnd(a: RankedReplica, b: RankedReplica): boolean {
  return (
    a.isOfOtherTopic === b.isOfOtherTopic &&
    a.lastEpoch === b.lastEpoch &&
    a.logEndOffset === b.logEndOffset
  )
}

/**
 * Whether a replica lacks offsets before its end. A proven loss always counts. A gap of unknown
 * cause, or a closed segment that is incomplete, counts only if one of the `rivals` is larger.
 */
export function lacksOffsets(
  { path, bytes }: RankedReplica,
  rivals: readonly RankedReplica[],
): boolean {
  const { fs, dir } = path
  // A tiered replica is not checked, because that would fetch the end of every remote segment.
  if (path.origin.remotePart !== undefined) return false
  const absent = onListing(path, (listed) => new MissingOffsets(listed).within()).filter(
    ({ where }) => where !== 'end',
  )
  if (absent.some(({ fate }) => fate === 'lost')) return true
  if (rivals.every((each) => each.bytes <= bytes)) return false
  const closed = segmentBases(fs, dir).slice(0, -1)
  return absent.length > 0 || closed.some((base) => segmentEndOf(fs, dir, base)?.isClean !== true)
}

/**
 * Returns the path through which a chosen replica is read. It hides the records whose deletion the
 * replica has missed.
 */
export function pathToRead({
  path,
  logStartOffset,
  keptStartOffset,
}: RankedReplica): PartitionPath {
  return keptStartOffset > logStartOffset ? { ...path, keptStartOffset } : path
}

/**
 * Returns the id of the current topic among replicas with the same topic name. If no replica has
 * the id from the metadata log, the topic that was written last wins, or else the one that more
 * brokers have.
 */
function currentTopicId(
  found: readonly MeasuredReplica[],
  knownId: string | undefined,
): string | undefined {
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

/** Sorts by the criteria, with the best first. Equal elements keep their order. */
export function ranked<T>(all: readonly T[], criteria: Criteria<T>): T[] {
  return all.toSorted((a, b) => {
    const deciding = criteria.find((valueOf) => valueOf(a) !== valueOf(b))
    if (deciding === undefined) return 0
    return deciding(a) > deciding(b) ? -1 : 1
  })
}
