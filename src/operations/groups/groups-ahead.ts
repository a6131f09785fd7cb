/**
 * Finds the groups whose offsets lie beyond the end of a log that a repair has shortened, and words
 * the findings and the command that resets them.
 */
import { join } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { fetchedEndOffset } from '../../kafka/internal-topics/groups/share-state.ts'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { type FileSystem, isLivePartitionDir, topicIdIn } from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { collectDataError } from '../../sources/collect-data-error.ts'
import { livePartitions, requireResolvedLogDir } from '../../sources/locate/cluster/nodes.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { storesGroups, replayGroupTopics } from './list-groups.ts'
import { partitionNameOf } from './new-offset.ts'
import { homePartitionOf } from './stored-groups.ts'
import type { StoppedNode } from './stored-logs.ts'

const BOOTSTRAP_FLAGS = ['--bootstrap-server', 'HOST:PORT']

/** The offset at which a group continues in a partition. */
interface GroupPosition {
  readonly groupId: string
  readonly offset: bigint
  readonly isShareGroup: boolean
}

/** The groups of a log directory. */
export interface KnownGroups {
  readonly positionsIn: (partition: PartitionPath) => readonly GroupPosition[]
  /**
   * The reason why there may be further groups that read its partitions, or undefined if all are
   * known.
   */
  readonly whyIncomplete: string | undefined
  readonly stoppedNode: StoppedNode
}

/**
 * Returns whether groups can read a partition. They read neither retired directories, nor the
 * metadata log, nor the topics that store groups.
 */
export function hasConsumers(partition: PartitionPath): boolean {
  const { name, topic } = partition
  return isLivePartitionDir(name) && topic !== METADATA_TOPIC && !storesGroups(partition)
}

/** Replays the topics that store the groups of a log directory. */
export function readKnownGroups(fs: FileSystem, logDirPath: string): KnownGroups {
  const logDir = requireResolvedLogDir(resolvePath(logDirPath, fs))
  const partitions = livePartitions({ logDirs: [logDir] })
  const errors: KafkatsError[] = []
  const { replay, shareState } = walkToEndSync(replayGroupTopics(partitions, errors))
  const groups = replay.groups()
  const positionsIn = ({ dir, topic, partition }: PartitionPath): GroupPosition[] => {
    const topicId = bestEffort(() => topicIdIn(fs, dir))
    return groups.flatMap(({ groupId, type }) => {
      const isShareGroup = type === 'Share'
      const state = shareState
        .ofGroup(groupId)
        .find((it) => it.topicId === topicId && it.partition === partition)
      const offset = isShareGroup
        ? state && fetchedEndOffset(state)
        : replay.offsets.get({ group: groupId, topic, partition })?.offset
      return offset === undefined ? [] : { groupId, offset, isShareGroup }
    })
  }
  const { node } = logDir
  let whyIncomplete: string | undefined
  if (errors.length + replay.unreadable + shareState.unreadable > 0)
    whyIncomplete = 'some records of groups cannot be read'
  else if (node.metadata.found === undefined || node.absentPartitions().some(storesGroups))
    whyIncomplete = `other log directories may have partitions of ${OFFSETS_TOPIC}`
  const logs = new Map(partitions.map((each) => [partitionNameOf(each), each]))
  return { positionsIn, whyIncomplete, stoppedNode: { node, logs } }
}

/**
 * Yields a message for each group beyond the end of a log, and one with the command that moves them
 * back. Once the log has grown again, their consumers would skip the new records without an error.
 * @param when the words before the command, such as `after the repair`
 */
export function* groupsAhead(
  partition: PartitionPath,
  known: KnownGroups,
  end: bigint,
  when: string,
): Generator<string, void> {
  const ahead = known.positionsIn(partition).filter(({ offset }) => offset > end)
  for (const { groupId, offset, isShareGroup } of ahead) {
    const skips = `group ${groupId} is at offset ${offset}, beyond the new log end ${end}, and would skip new records`
    yield isShareGroup
      ? `the share ${skips}; kafka-share-groups.sh --reset-offsets moves it back`
      : `the ${skips}`
  }
  const groupIds = ahead.flatMap(({ groupId, isShareGroup }) => (isShareGroup ? [] : groupId))
  if (groupIds.length > 0) {
    const { stoppedNode } = known
    const isOffline = groupIds.every(
      (id) => collectDataError([], () => homePartitionOf(id, stoppedNode)) !== undefined,
    )
    const where = isOffline ? [join(partition.displayPath, '..')] : BOOTSTRAP_FLAGS
    const groups = groupIds.map((id) => `--group=${id}`)
    const reset = [
      ...where,
      '--reset-offsets',
      ...groups,
      ...topicFlag(partition),
      '--to-offset',
      `${end}`,
    ]
    yield `${when}, reset the offsets with "kafkats groups ${reset.map(shellQuoted).join(' ')} --execute"`
  }
}

export function uncheckedGroupsText(partition: PartitionPath, why: string): string {
  const words = [...BOOTSTRAP_FLAGS, ...topicFlag(partition)]
  return `not all groups were checked, because ${why}; "kafkats groups ${words.map(shellQuoted).join(' ')}" shows a negative lag for those beyond the log end`
}

function topicFlag({ topic, partition }: PartitionPath): string[] {
  return ['--topic', `${topic}:${partition}`]
}
