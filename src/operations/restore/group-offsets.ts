/**
 * Restores the committed offsets of consumer groups into a running cluster. Restored records get
 * new offsets without gaps, so each offset in the source's `__consumer_offsets` is translated, and
 * then compared with what the group has committed in the cluster.
 */
import type { Cluster } from '../../kafka/client/cluster.ts'
import { offlineCoordinators } from '../../kafka/client/group-listing.ts'
import { nameOfPartition } from '../../kafka/client/partition-id.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { GroupReplay } from '../../kafka/internal-topics/groups/replay.ts'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { absenceNotes, namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { collectDataError } from '../../sources/collect-data-error.ts'
import { livePartitions, type NodePaths } from '../../sources/locate/cluster/nodes.ts'
import { readClusterGroups } from '../cluster/summary/groups.ts'
import { decidedBatches } from '../../sources/outcomes/decided-batches.ts'
import { readTopics } from '../cluster/summary/partitions.ts'
import type { RestoreDamage, RestoredOffset } from './result.ts'
import type { TopicPlan } from './topic-plan.ts'
import type { OnPlanNote } from './plan-notes.ts'
import type { TopicPartition } from '../../storage/index.ts'

export type SourceOffset = TopicPartition &
  Pick<RestoredOffset, 'groupId' | 'sourceOffset' | 'metadata'>
export interface TranslatedOffset extends Omit<RestoredOffset, 'offsetBefore' | 'outcome'> {
  /**
   * The log end offset after the restore, if this run sends records to the partition. A committed
   * offset beyond it is left over from an earlier topic.
   */
  readonly endOffset: bigint | undefined
}

/**
 * Reads the offsets that groups have committed in the source, however long ago.
 * @param around the log directories that the source's partitions are in
 */
export function sourceOffsets(
  around: NodePaths,
  onNote: (text: string) => void,
): { readonly offsets: readonly SourceOffset[]; readonly damage: readonly RestoreDamage[] } {
  const replay = new GroupReplay()
  const damage = livePartitions(around)
    .filter(({ topic }) => topic === OFFSETS_TOPIC)
    .flatMap((home) => {
      const errors: KafkatsError[] = []
      collectDataError(errors, () => {
        for (const batch of decidedBatches(home, errors, onNote)) replay.add(home.partition, batch)
      })
      return errors.map((error) => internalTopicDamage(home.name, error))
    })
  const absent = around.node.absentPartitions().filter(({ topic }) => topic === OFFSETS_TOPIC)
  for (const text of absenceNotes(absent))
    onNote(`${text}; the groups that are kept there are left out`)
  const groups = replay.groups()
  const shared = groups.filter(({ type }) => type === 'Share').map(({ groupId }) => groupId)
  if (shared.length > 0)
    onNote(`share groups commit no offsets, and are left out: ${namesText(shared)}`)
  const offsets = groups.flatMap(({ groupId }) =>
    [...replay.offsets.ofGroup(groupId)].flatMap(([topic, own]) =>
      Array.from(own, ([partition, { offset: sourceOffset, metadata }]) => ({
        groupId,
        topic,
        partition,
        sourceOffset,
        metadata,
      })),
    ),
  )
  // To Kafka's clients, a negative offset means that none is committed.
  return { offsets: offsets.filter(({ sourceOffset }) => sourceOffset >= 0n), damage }
}

/**
 * Warns about the offsets that cannot be translated, because their partitions are in log
 * directories that the user has not named.
 */
export function noteAbsentOffsets(
  offsets: readonly SourceOffset[],
  { node }: NodePaths,
  onNote: (text: string) => void,
): void {
  const names = [...new Set(offsets.flatMap((each) => node.absenceOf(each)?.name ?? []))]
  if (names.length === 0) return
  onNote(
    `the offsets of groups in ${namesText(names)} are left out; to restore them, name all log directories in one command`,
  )
}

/** Describes damage in one of Kafka's internal topics, whose offsets mean nothing to the user. */
export function internalTopicDamage(partition: string, { message }: KafkatsError): RestoreDamage {
  return { partition, firstOffset: null, lastOffset: null, message }
}

/**
 * Translates the groups' offsets in one topic. A new offset is the base offset in the cluster plus
 * the number of restored records below the old offset.
 */
export function translateOffsets(
  { target, partitions }: TopicPlan,
  offsetsIn: (partition: number) => readonly SourceOffset[],
  onNote: OnPlanNote,
): TranslatedOffset[] {
  return partitions.flatMap(({ partition, baseOffset, log, records, recordsBefore }) =>
    offsetsIn(partition).map((each) => {
      const { groupId, sourceOffset } = each
      if (sourceOffset > log.endOffset) {
        onNote(
          `the group ${groupId} had read ${log.path.name} up to offset ${sourceOffset}, but the source ends at ${log.endOffset}`,
          {
            name: `${groupId} in ${log.path.name}`,
            ofSeveral: (names) => `groups had read beyond the end of the source: ${names}`,
          },
        )
      }
      return {
        ...each,
        topic: target.name,
        endOffset: recordsBefore < records ? baseOffset + BigInt(records) : undefined,
        offset: baseOffset + BigInt(log.recordsBelow(sourceOffset)),
      }
    }),
  )
}

/** Decides which offsets are to be committed, by what the groups are doing in the cluster now. No group is moved back. */
export async function decideOffsets(
  cluster: Cluster,
  offsets: readonly TranslatedOffset[],
): Promise<RestoredOffset[]> {
  if (offsets.length === 0) return []
  await cluster.retrying(async () => {
    const [offline] = offlineCoordinators((await readTopics(cluster)).topics)
    if (offline !== undefined) throw offline
  })
  const found = await readClusterGroups(
    cluster,
    offsets.map(({ groupId }) => groupId),
  )
  // A group that the user may not describe refuses the commit too, which is reported and does not hold up the records.
  for (const error of found.unknown.values())
    if (error.kafkaError !== 'GROUP_AUTHORIZATION_FAILED') throw error
  const groups = new Map(
    found.groups.map(({ groupId, members, positions }) => [
      groupId,
      {
        members,
        committed: new Map(positions.map((each) => [nameOfPartition(each), each.offset])),
      },
    ]),
  )
  return offsets.map(({ endOffset, ...each }) => {
    const { members = [], committed } = groups.get(each.groupId) ?? {}
    // The group keeps its committed offset if that is at or beyond the translated one, unless it
    // lies beyond the restored log's end and so is left over from an earlier topic.
    const offsetBefore = committed?.get(nameOfPartition(each)) ?? null
    if (
      offsetBefore !== null &&
      offsetBefore >= each.offset &&
      offsetBefore <= (endOffset ?? offsetBefore)
    )
      return { ...each, offsetBefore, outcome: 'kept' }
    return { ...each, offsetBefore, outcome: members.length > 0 ? 'has-members' : 'committed' }
  })
}
