/**
 * Finds the groups whose offsets lie beyond the end of a log that a repair has shortened, and words
 * the findings and the command that resets them.
 */
import { join } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { type FileSystem, isLivePartitionFolder, topicIdIn } from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { attempt } from '../../sources/attempt.ts'
import { livePartitions, needDataRoot } from '../../sources/locate/nodes.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { resultOf } from '../../sources/operation.ts'
import { keepsGroups, replayGroupTopics } from '../summary/groups.ts'
import { nameOf } from './new-offset.ts'
import { homeOf } from './stored-groups.ts'
import type { StoppedNode } from './stored-logs.ts'

const CLUSTER = ['--bootstrap-server', 'HOST:PORT']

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
  readonly stopped: StoppedNode
}

/**
 * Returns whether groups can read a partition. They read neither retired directories, nor the
 * metadata log, nor the topics that store groups.
 */
export function hasConsumers(partition: PartitionPath): boolean {
  const { name, topic } = partition
  return isLivePartitionFolder(name) && topic !== METADATA_TOPIC && !keepsGroups(partition)
}

/** Replays the topics that store the groups of a log directory. */
export function readGroups(fs: FileSystem, rootDir: string): KnownGroups {
  const root = needDataRoot(resolvePath(rootDir, fs))
  const partitions = livePartitions({ roots: [root] })
  const errors: KafkatsError[] = []
  const { replay, shareState } = resultOf(replayGroupTopics(partitions, errors))
  const groups = replay.groups()
  const positionsIn = ({ dir, topic, partition }: PartitionPath): GroupPosition[] => {
    const topicId = bestEffort(() => topicIdIn(fs, dir))
    return groups.flatMap(({ groupId, type }) => {
      const isShareGroup = type === 'Share'
      const offset = isShareGroup
        ? shareState
            .ofGroup(groupId)
            .find((it) => it.topicId === topicId && it.partition === partition)?.startOffset
        : replay.offsets.get({ group: groupId, topic, partition })?.offset
      return offset === undefined ? [] : { groupId, offset, isShareGroup }
    })
  }
  const { node } = root
  let whyIncomplete: string | undefined
  if (errors.length + replay.unreadable + shareState.unreadable > 0)
    whyIncomplete = 'some records of groups cannot be read'
  else if (node.metadata.found === undefined || node.absentPartitions().some(keepsGroups))
    whyIncomplete = `other log directories may have partitions of ${OFFSETS_TOPIC}`
  const logs = new Map(partitions.map((each) => [nameOf(each), each]))
  return { positionsIn, whyIncomplete, stopped: { node, logs } }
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
    const { stopped } = known
    const isOffline = groupIds.every((id) => attempt([], () => homeOf(id, stopped)) !== undefined)
    const where = isOffline ? [join(partition.shown, '..')] : CLUSTER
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
  const words = [...CLUSTER, ...topicFlag(partition)]
  return `not all groups were checked, because ${why}; "kafkats groups ${words.map(shellQuoted).join(' ')}" shows a negative lag for those beyond the log end`
}

function topicFlag({ topic, partition }: PartitionPath): string[] {
  return ['--topic', `${topic}:${partition}`]
}
