/**
 * Begins each partition of `read --group` at the offset that the group has committed. The offsets
 * are only looked up: the read joins no group, and commits nothing.
 */
import {
  InvalidArgumentError,
  type KafkatsError,
  OffsetOutOfRangeError,
} from '../../base/errors.ts'
import { nameOfPartition } from '../../kafka/client/partition-id.ts'
import { coordinatorPartition } from '../../kafka/internal-topics/coordinator-partition.ts'
import type { GroupType } from '../../kafka/internal-topics/groups/replay.ts'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { locationText, namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { derivedSource, type PartitionSource } from '../../read/partition-source.ts'
import { livePartitions } from '../../sources/locate/cluster/nodes.ts'
import type { Source } from '../../sources/locate/source.ts'
import { reportMissing } from '../../sources/losses/loss-report.ts'
import { omissionOf } from '../../sources/omission.ts'
import { walkToEnd } from '../../sources/operation.ts'
import type { TopicPartition } from '../../storage/index.ts'
import { replayGroupTopics } from '../groups/list-groups.ts'
import type { OpenedSelection, RecordsPlace } from './open.ts'

interface FoundGroup {
  readonly type: GroupType
  readonly positions: readonly (TopicPartition & { readonly offset: bigint })[]
}

/** The committed offsets of one group, and the two wrappers that apply them to a read. */
export class GroupStart {
  readonly #groupId: string
  /** The committed offsets, keyed by a name such as `orders-0`. */
  readonly #offsets: ReadonlyMap<string, bigint>
  readonly #onNote: (text: string) => void

  /**
   * Looks up a group's offsets. Throws InvalidArgumentError for a share group, and for a group that
   * does not exist, because a mistyped name would otherwise print the whole topic as unread.
   */
  static async of(
    { source, target }: RecordsPlace,
    groupId: string,
    onNote: (text: string) => void,
  ): Promise<GroupStart> {
    const group =
      target === undefined
        ? await findStoredGroup(source, groupId, onNote)
        : await (await import('../cluster/summary/groups.ts')).findPositions(target, groupId)
    if (group === undefined) {
      const known = target === undefined ? '' : ' that the user may describe'
      throw new InvalidArgumentError(`there is no group ${groupId}${known}`, {
        hint: '"kafkats groups" lists the groups; without --group, reading begins at the log start',
      })
    }
    if (group.type === 'Share')
      throw new InvalidArgumentError(`${groupId} is a share group, which commits no offsets`)
    return new GroupStart(groupId, group, onNote)
  }

  private constructor(groupId: string, { positions }: FoundGroup, onNote: (text: string) => void) {
    this.#groupId = groupId
    this.#offsets = new Map(positions.map((each) => [nameOfPartition(each), each.offset]))
    this.#onNote = onNote
  }

  /**
   * Gives each partition its offset as `--offset` would, so that decoding, filters and workers all
   * see it. One note names the partitions without an offset.
   */
  begin(records: OpenedSelection): OpenedSelection {
    const { sources, changes } = records
    const without = [...new Set(sources.map(nameOfPartition))].filter(
      (name) => !this.#offsets.has(name),
    )
    if (without.length > 0) {
      this.#onNote(
        `the group ${this.#groupId} has no offset in ${namesText(without)}, so reading begins at the log start there`,
      )
    }
    const started = (source: PartitionSource): PartitionSource => {
      const startAt = this.#offsets.get(nameOfPartition(source))
      if (startAt === undefined) return source
      return derivedSource(source, { open: (selection) => source.open({ ...selection, startAt }) })
    }
    return {
      ...records,
      sources: sources.map(started),
      changes: changes && {
        wait: (ms) => changes.wait(ms),
        added: () => changes.added().map(started),
      },
    }
  }

  /**
   * Wraps a stored partition so that a committed offset outside its log moves to the nearest end,
   * with a note. This must wrap the stored partition, because `--latest-per-key` opens that only
   * while it reads.
   */
  withinLog(stored: PartitionSource): PartitionSource {
    const offset = this.#offsets.get(nameOfPartition(stored))
    if (offset === undefined) return stored
    return derivedSource(stored, {
      selectsLast: stored.selectsLast,
      open: async (selection) => {
        try {
          return await stored.open(selection)
        } catch (error) {
          const nearest = error instanceof OffsetOutOfRangeError ? error.nearestOffset : undefined
          // An offset that is only in remote storage is its own nearest one, and stays an error.
          if (selection.startAt !== offset || nearest === undefined || nearest === offset)
            throw error
          const stands = `the group ${this.#groupId} stands at offset ${offset} of ${stored.name}`
          const where =
            nearest > offset
              ? `below the log start: the records before offset ${nearest} were deleted`
              : `beyond the log end: reading begins at the end, offset ${nearest}`
          // The ends of a single segment say nothing about the log.
          if (stored.segment === undefined) this.#onNote(`${stands}, ${where}`)
          return stored.open({ ...selection, startAt: nearest })
        }
      },
    })
  }
}

/**
 * Replays the partition of `__consumer_offsets` that holds a group, or all of them if no metadata
 * gives their number. Damage and losses there become omissions, because they may hide a commit.
 */
async function findStoredGroup(
  source: Source,
  groupId: string,
  onNote: (text: string) => void,
): Promise<FoundGroup | undefined> {
  const named = withLogDirs(source).node()
  const count = named.node.topic(OFFSETS_TOPIC)?.partitions.size
  const home = count === undefined ? undefined : coordinatorPartition(groupId, count)
  const homes = livePartitions(named).filter(
    ({ topic, partition }) => topic === OFFSETS_TOPIC && partition === (home ?? partition),
  )
  if (home !== undefined && homes.length === 0) {
    const { location } = named.node.absenceOf({ topic: OFFSETS_TOPIC, partition: home }) ?? {}
    const where = location === undefined ? 'has no log here' : `is ${locationText(location)}`
    throw new InvalidArgumentError(
      `the offsets of the group ${groupId} are kept in ${OFFSETS_TOPIC}-${home}, which ${where}`,
      { hint: 'name the log directory that has it too, or give --bootstrap-server' },
    )
  }
  const errors: KafkatsError[] = []
  const { replay, doubts } = await walkToEnd(replayGroupTopics(homes, errors))
  for (const text of doubts) onNote(text)
  const group = replay.groups().find((each) => each.groupId === groupId)
  if (group === undefined && errors[0] !== undefined) throw errors[0]
  for (const error of errors) source.omissions.add(omissionOf(error))
  for (const each of homes) reportMissing(source.omissions, each)
  const positions = [...replay.offsets.ofGroup(groupId)].flatMap(([topic, partitions]) =>
    Array.from(partitions, ([partition, { offset }]) => ({ topic, partition, offset })),
  )
  // Kafka's consumer takes a negative committed offset for none.
  return group && { type: group.type, positions: positions.filter(({ offset }) => offset >= 0n) }
}

/** Returns the source with the log directories in place of the partitions and files that it names. */
function withLogDirs(source: Source): Source {
  if (source.named.every(({ kind }) => kind === 'data-root')) return source
  const logDirs = source.origins().map(({ logDir, displayPath }) => {
    if (logDir !== undefined) return logDir
    throw new InvalidArgumentError(
      `--group needs ${OFFSETS_TOPIC}, but ${displayPath} is in no log directory`,
      { hint: '--offset N says where to begin' },
    )
  })
  return source.withPaths([...new Set(logDirs)])
}
