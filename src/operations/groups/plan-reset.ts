import { InvalidArgumentError } from '../../base/errors.ts'
import { byTopicAndNumber } from '../../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { CoordinatorRecord } from '../../kafka/protocol/coordinator-record.ts'
import type { TopicPartition } from '../../storage/index.ts'
import {
  type LogLookup,
  partitionNameOf,
  newOffsetOf,
  type ResetGoal,
  type ResetTarget,
} from './new-offset.ts'
import { atLineOf, type OffsetsFile, rowsByGroup } from './offsets-file.ts'

/**
 * Plans `groups --reset-offsets` in two steps: `selectTargets` finds the partitions to reset, and
 * `planOffsets` works out their new offsets. Neither does any I/O, so the facts may come from a
 * disk or from a running cluster.
 */

/** Partitions of a topic. If `partitions` is undefined, all of them are meant. */
export interface TopicScope {
  readonly topic: string
  readonly partitions: readonly number[] | undefined
}

interface ScopedGoal {
  /**
   * The partitions to reset. `committed` means every partition for which the group has an offset.
   */
  readonly scope: readonly TopicScope[] | 'committed'
  readonly goal: ResetGoal
}

/** The user's choice of which offsets to move, and where to. */
export type ResetChoice = { readonly groupIds: readonly string[] | 'all' } & (
  | ScopedGoal
  | { readonly file: OffsetsFile }
)

/** Returns the time that has to be looked up in the logs, if the goal has one. */
export function resetTimestampOf(choice: ResetChoice): bigint | undefined {
  return 'goal' in choice && choice.goal.kind === 'time' ? choice.goal.timestamp : undefined
}

export interface GroupToReset {
  readonly groupId: string
  /** The committed offsets, by topic and partition. */
  readonly committed: ReadonlyMap<string, ReadonlyMap<number, { readonly offset: bigint }>>
  /**
   * The record that resets the time since which the group is empty. It is set only on a stopped
   * node, where the new offsets would otherwise expire with the old ones.
   */
  readonly emptied?: CoordinatorRecord | undefined
  /** Notes for the operator, which apply if the group gets new offsets. */
  readonly notes: readonly string[]
}

export interface FoundGroups {
  readonly groups: readonly GroupToReset[]
  /** Notes on the groups that are left out. */
  readonly notes: readonly string[]
}

/** Returns the numbers of a topic's partitions, or undefined if there is no such topic. */
export type TopicLookup = (
  topic: string,
) => Pick<ReadonlySet<number>, 'has' | 'keys' | 'size'> | undefined

/**
 * The partitions to reset for one group, with notes. A selection without targets only carries notes
 * on what is left out.
 */
export interface ResetSelection {
  readonly targets: readonly ResetTarget[]
  readonly notes: readonly string[]
}

export interface ResetOffset extends TopicPartition {
  readonly groupId: string
  /** The committed offset, or null if the group had none. */
  readonly offsetBefore: bigint | null
  readonly offset: bigint
}

/**
 * Selects the partitions to reset for each group. Throws InvalidArgumentError for a partition that
 * does not exist, and if a named group or a file gives nothing to reset.
 */
export function selectTargets(
  choice: ResetChoice,
  { groups, notes }: FoundGroups,
  topics: TopicLookup,
): readonly ResetSelection[] {
  const isNamed = choice.groupIds !== 'all'
  const selections =
    'file' in choice
      ? selectByFile(groups, choice.file, { topics, isNamed })
      : groups.map((group) => selectByScope(group, choice, { topics, isNamed }))
  return [{ targets: [], notes }, ...selections]
}

/** Returns the new offset of each target. Throws the errors of {@link newOffsetOf}. */
export function planOffsets(
  selections: readonly ResetSelection[],
  logOf: LogLookup,
): { readonly offsets: readonly ResetOffset[]; readonly notes: readonly string[] } {
  const offsets: ResetOffset[] = []
  const notes: string[] = []
  for (const selection of selections) {
    for (const note of selection.notes) notes.push(note)
    for (const target of selection.targets) {
      const { groupId, topic, partition, offsetBefore } = target
      const { offset, note } = newOffsetOf(target, logOf)
      offsets.push({ groupId, topic, partition, offsetBefore, offset })
      if (note !== undefined) notes.push(note)
    }
  }
  return { offsets, notes }
}

interface Context {
  readonly topics: TopicLookup
  /** Whether the user has named the groups with `--group`. */
  readonly isNamed: boolean
}

function selectByScope(
  group: GroupToReset,
  { scope, goal }: ScopedGoal,
  { topics, isNamed }: Context,
): ResetSelection {
  const { groupId, committed } = group
  const places =
    scope === 'committed'
      ? [...committed].flatMap(([topic, own]) =>
          [...own.keys()].map((partition) => ({ topic, partition })),
        )
      : scope.flatMap((each) => partitionsIn(each, topics))
  const exists = ({ topic, partition }: TopicPartition): boolean =>
    topics(topic)?.has(partition) === true
  const targets = targetsOf(
    group,
    places.filter(exists).map((place) => ({ ...place, goal })),
  )
  if (targets.length === 0) {
    const reason = `the group ${groupId} has no committed offsets to reset`
    if (isNamed) throw new InvalidArgumentError(reason, { hint: 'name the topics with --topic' })
    return { targets, notes: [`${reason}, and is left out`] }
  }
  const deleted = places.filter((place) => !exists(place)).map(partitionNameOf)
  if (deleted.length === 0) return { targets, notes: group.notes }
  const note = `the offsets of the group ${groupId} in partitions that no longer exist are left out: ${namesText(deleted)}`
  return { targets, notes: [...group.notes, note] }
}

function selectByFile(
  groups: readonly GroupToReset[],
  file: OffsetsFile,
  { topics, isNamed }: Context,
): ResetSelection[] {
  const { path } = file
  if (!file.hasGroups && (!isNamed || groups.length > 1)) {
    throw new InvalidArgumentError(`the rows of ${path} name no group`, {
      hint: 'give one --group, or write the rows as group,topic,partition,offset',
    })
  }
  const groupIds = groups.map(({ groupId }) => groupId)
  const { chosen, others } = rowsByGroup(file, groupIds)
  const unchosen = `groups that ${isNamed ? '--group does not name' : '--all-groups does not find here'}`
  const names = namesText(others.map((groupId) => JSON.stringify(groupId)))
  if (chosen.size === 0) {
    throw new InvalidArgumentError(`${path} only has rows of ${unchosen}: ${names}`, {
      hint: 'name them with --group, which also creates a group',
    })
  }
  const selections = groups.flatMap((group): ResetSelection[] => {
    const rows = chosen.get(group.groupId)
    if (rows === undefined) return []
    const places = rows.map(({ line, topic, partition, offset }) => {
      atLineOf(path, line, () => partitionsIn({ topic, partitions: [partition] }, topics))
      return { topic, partition, goal: { kind: 'offset', offset } as const }
    })
    return [{ targets: targetsOf(group, places), notes: group.notes }]
  })
  const notes = [...file.notes]
  if (others.length > 0) notes.push(`the rows of ${unchosen} are left out: ${names}`)
  const withoutRows = groupIds.filter((groupId) => !chosen.has(groupId))
  if (withoutRows.length > 0)
    notes.push(`groups without a row in ${path} are left out: ${namesText(withoutRows)}`)
  return [{ targets: [], notes }, ...selections]
}

function targetsOf(
  { groupId, committed }: GroupToReset,
  places: readonly (TopicPartition & { readonly goal: ResetGoal })[],
): ResetTarget[] {
  return [...new Map(places.map((each) => [partitionNameOf(each), each])).values()]
    .sort(byTopicAndNumber)
    .map(({ topic, partition, goal }) => {
      const offsetBefore = committed.get(topic)?.get(partition)?.offset ?? null
      return { groupId, topic, partition, offsetBefore, goal }
    })
}

function partitionsIn({ topic, partitions }: TopicScope, topics: TopicLookup): TopicPartition[] {
  const known = topics(topic)
  if (known === undefined) {
    throw new InvalidArgumentError(`there is no topic ${topic}`, {
      hint: '"kafkats topics" lists the topics',
    })
  }
  const unknown = partitions?.find((partition) => !known.has(partition))
  if (unknown !== undefined) {
    throw new InvalidArgumentError(`the topic ${topic} has no partition ${unknown}`, {
      hint: `its partitions are 0 to ${known.size - 1}`,
    })
  }
  return (partitions ?? [...known.keys()]).map((partition) => ({ topic, partition }))
}
