/**
 * Finds and reports the groups of a running cluster whose committed offsets are below the log start
 * offset, so that records were deleted before the group had read them.
 */
import { KafkatsError } from '../../../base/errors.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { offlineCoordinators } from '../../../kafka/client/group-listing.ts'
import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { clusterError } from '../../../kafka/client/refusal.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { isChosen, type TopicChoice } from '../../../sources/locate/source.ts'
import type { TopicPartition } from '../../../storage/index.ts'
import { readClusterGroups } from '../../cluster/summary/groups.ts'
import { partitionIdsOf, readTopics } from '../../cluster/summary/partitions.ts'
import { askAgain, missingLeaders } from './ask-again.ts'
import { addUnlessLeaderless, type ClusterCheck, kafkatsCommand } from './check.ts'

/** A committed offset that is below the log start offset of its partition. */
interface LostPosition extends TopicPartition {
  readonly groupId: string
  readonly offset: bigint
  readonly logStartOffset: bigint
}

export interface GroupLosses {
  /** The number of groups that were checked. With a chosen topic, only its readers count. */
  readonly groupCount: number
  readonly lost: readonly LostPosition[]
  readonly errors: readonly KafkatsError[]
}

/**
 * The log starts are listed after the commits, so a consumer that has committed in between, and
 * then deleted what it has read, seems to be behind. Only a commit that stays the same counts.
 */
export async function findGroupLosses(cluster: Cluster, choice: TopicChoice): Promise<GroupLosses> {
  const keyOf = (each: LostPosition): string =>
    `${each.groupId} ${nameOfPartition(each)} ${each.offset}`
  try {
    const { answer, lasting } = await askAgain(
      cluster,
      () => ask(cluster, choice),
      ({ lost, errors }) => [...lost.map(keyOf), ...missingLeaders(errors)],
    )
    return { ...answer, lost: answer.lost.filter((each) => lasting.has(keyOf(each))) }
  } catch (error) {
    return { groupCount: 0, lost: [], errors: [clusterError(error)] }
  }
}

async function ask(cluster: Cluster, choice: TopicChoice): Promise<GroupLosses> {
  const { groups, unknown } = await readClusterGroups(cluster, 'all')
  const errors = [...unknown.values()]
  const { topics } = await readTopics(cluster)
  // Without a chosen topic, the leaderless partitions of the offsets topic have their own finding.
  if (choice.topic !== undefined) errors.push(...offlineCoordinators(topics))
  const existing = new Set(topics.flatMap(partitionIdsOf).map(nameOfPartition))
  const commits = groups.flatMap(({ groupId, members, positions }) =>
    positions
      .filter((it) => it.offset >= 0n && isChosen(choice, it) && existing.has(nameOfPartition(it)))
      .map((position) => ({ ...position, groupId, hasMembers: members.length > 0 })),
  )
  const offsetsOf = async (
    places: readonly TopicPartition[],
    target: typeof LOG_START,
  ): Promise<(place: TopicPartition) => bigint> => {
    const distinct = new Map(places.map((each) => [nameOfPartition(each), each]))
    const listed = await listOffsets(cluster, [...distinct.values()], [target])
    for (const each of listed.values()) if (each instanceof KafkatsError) errors.push(each)
    return (place) => {
      const found = listed.get(nameOfPartition(place))
      return typeof found === 'function' ? found(target).offset : -1n
    }
  }
  const startOf = await offsetsOf(commits, LOG_START)
  const behind = commits.filter((each) => each.offset < startOf(each))
  // A group without members on a log that retention has emptied is only left over. The high
  // watermark is asked for nowhere else, because a leader below min.insync.replicas may withhold it.
  const endOf = await offsetsOf(
    behind.filter(({ hasMembers }) => !hasMembers),
    HIGH_WATERMARK,
  )
  const readers = new Set(commits.map(({ groupId }) => groupId))
  return {
    groupCount: choice.topic === undefined ? groups.length : readers.size,
    lost: behind
      .filter((each) => each.hasMembers || endOf(each) > startOf(each))
      .map((each) => ({ ...each, logStartOffset: startOf(each) })),
    errors,
  }
}

export function reportGroupLosses(check: ClusterCheck, { lost, errors }: GroupLosses): void {
  addUnlessLeaderless(check, 'the groups', errors)
  for (const [groupId, own] of Map.groupBy(lost, (each) => each.groupId)) {
    const partitions = own.map(nameOfPartition)
    const count = own.reduce((sum, each) => sum + each.logStartOffset - each.offset, 0n)
    check.reporter.report(
      'C8-group-lost-records',
      { file: `group ${groupId}`, partitions },
      `${count} ${count === 1n ? 'offset' : 'offsets'} of ${namesText(partitions)} ${count === 1n ? 'was' : 'were'} deleted before the group had read that far`,
      `${kafkatsCommand(check, 'groups', '--group', groupId)} shows where it stands; its consumers continue as auto.offset.reset says, so raise the retention if they need more time`,
    )
  }
}
