import { join } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { OFFSETS_TOPIC } from '../../internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import { isLivePartitionFolder, topicIdIn } from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { attempt } from '../../sources/attempt.ts'
import { livePartitions, needDataRoot } from '../../sources/locate/nodes.ts'
import { type PartitionPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { resultOf } from '../../sources/operation.ts'
import type { RepairResult } from '../repair/result.ts'
import { keepsGroups, replayGroupTopics } from '../summary/groups.ts'
import { nameOf } from './new-offset.ts'
import { homeOf } from './stored-groups.ts'
import type { StoppedNode } from './stored-logs.ts'

const CLUSTER = ['--bootstrap-server', 'HOST:PORT']

/** Where a group continues in the partition. */
interface GroupPosition {
  readonly groupId: string
  readonly offset: bigint
  readonly isShareGroup: boolean
}

interface KnownGroups {
  readonly positions: readonly GroupPosition[]
  /** Why other groups may read the partition too; undefined if all are known. */
  readonly whyIncomplete: string | undefined
  readonly stopped: StoppedNode
}

/**
 * Finds the groups that a truncation leaves beyond the log end. Once the log has grown again, their consumers skip the new records
 * without an error. The groups are read once, for the plan and for the result.
 */
export class GroupsAhead {
  #known: KnownGroups | undefined

  /** The result with findings on those groups. A partition outside a log directory has no groups. */
  addTo(result: RepairResult, partition: PartitionPath): RepairResult {
    const { logEndOffset, logEndOffsetBefore } = result
    const { root, name, topic, shown: file } = partition
    const hasConsumers =
      isLivePartitionFolder(name) && topic !== METADATA_TOPIC && !keepsGroups(partition)
    if (logEndOffset >= logEndOffsetBefore || root === undefined || !hasConsumers) return result
    this.#known ??= readGroups(partition, root)
    const found = Array.from(messages(partition, this.#known, logEndOffset), (message) => ({
      file,
      message,
    }))
    return { ...result, findings: [...result.findings, ...found] }
  }
}

function readGroups({ fs, dir, topic, partition }: PartitionPath, rootDir: string): KnownGroups {
  const root = needDataRoot(resolvePath(rootDir, fs))
  const partitions = livePartitions({ roots: [root] })
  const errors: KafkatsError[] = []
  const { replay, shareState } = resultOf(replayGroupTopics(partitions, errors))
  const topicId = topicIdIn(fs, dir)
  const positions = replay.groups().flatMap(({ groupId, type }) => {
    const isShareGroup = type === 'Share'
    const offset = isShareGroup
      ? shareState
          .ofGroup(groupId)
          .find((it) => it.topicId === topicId && it.partition === partition)?.startOffset
      : replay.offsets.ofGroup(groupId).get(topic)?.get(partition)?.offset
    return offset === undefined ? [] : { groupId, offset, isShareGroup }
  })
  const { node } = root
  let whyIncomplete: string | undefined
  if (errors.length + replay.unreadable + shareState.unreadable > 0)
    whyIncomplete = 'some records of groups cannot be read'
  else if (node.metadata.found === undefined || node.absentPartitions().some(keepsGroups))
    whyIncomplete = `other log directories may have partitions of ${OFFSETS_TOPIC}`
  const logs = new Map(partitions.map((each) => [nameOf(each), each]))
  return { positions, whyIncomplete, stopped: { node, logs } }
}

function* messages(
  partition: PartitionPath,
  known: KnownGroups,
  end: bigint,
): Generator<string, void> {
  const place = ['--topic', `${partition.topic}:${partition.partition}`]
  const ahead = known.positions.filter(({ offset }) => offset > end)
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
    const reset = [...where, '--reset-offsets', ...groups, ...place, '--to-offset', `${end}`]
    const replicas =
      stopped.node.topic(partition.topic)?.partitions.get(partition.partition)?.replicas ?? []
    const when =
      replicas.length > 1
        ? 'unless another replica brings the records back'
        : 'after the truncation'
    yield `${when}, reset the offsets with "kafkats groups ${reset.map(shellQuoted).join(' ')} --execute"`
  }
  if (known.whyIncomplete !== undefined)
    yield `not all groups were checked, because ${known.whyIncomplete}; "kafkats groups ${[...CLUSTER, ...place].map(shellQuoted).join(' ')}" shows a negative lag for those beyond the log end`
}
