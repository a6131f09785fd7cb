/**
 * Chooses the topics that a restore sends to a running cluster, and collects what the source knows
 * about each: its partitions, configs and new name. The source is the set of paths that the user
 * has named (sources/locate/source.ts), which may be a log directory of a broker or of a mirror.
 */
import type { Registry } from '../../formats/decode/schemas/registry.ts'
import { TopicPattern } from '../../kafka/internal-topics/topic-pattern.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  byTopicAndNumber,
  isKafkaInternalTopic,
  OFFSETS_TOPIC,
  SCHEMAS_TOPIC,
} from '../../kafka/internal-topics/internal-topics.ts'
import { compactionOf } from '../../kafka/internal-topics/placement/compaction.ts'
import { configsOfCopy } from '../../kafka/internal-topics/placement/destination-configs.ts'
import {
  hasRegistryBackup,
  type MirrorState,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { namesText, REMOTE_HINT, remoteNotes } from '../../kafka/internal-topics/placement/notes.ts'
import {
  type ConfigProperties,
  isValidTopicName,
  partitionDirName,
  topicIdIn,
  type TopicPartition,
} from '../../storage/index.ts'
import type { NodePaths } from '../../sources/locate/cluster/nodes.ts'
import { type PartitionPath, withTopicId } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, requireChosen, Source } from '../../sources/locate/source.ts'
import { absentLogs } from './source-damage.ts'
import { type PartitionNeed, surveyedNodeOf, survey } from '../../sources/locate/survey.ts'
import type { OnPlanNote } from './plan-notes.ts'

/** The options that exclude or rename topics of the source. */
export interface RestoreTopicSelection {
  /** Names or regular expressions of topics to leave out. */
  readonly excluded: readonly string[]
  /** The new names of topics, keyed by their names in the source. */
  readonly renames: ReadonlyMap<string, string>
  /** The schema registry that gets the schemas of `_schemas`, which then is not restored as a topic. */
  readonly registry?: Registry | undefined
}

/** A topic as the source knows it. */
export interface SourceTopic {
  readonly name: string
  readonly targetName: string
  readonly partitions: readonly PartitionPath[]
  /**
   * The topic's partition count and replication factor; undefined if no metadata log has the topic.
   */
  readonly layout:
    | { readonly partitionCount: number; readonly replicationFactor: number }
    | undefined
  readonly configs: ConfigProperties
  /**
   * Whether `configs` can be trusted. `unread` means that a mirror has recorded that it could not
   * read them, and `unknown` that nothing shows whether the topic had any.
   */
  readonly configState: 'known' | 'unread' | 'unknown'
  readonly topicId: string | undefined
  /**
   * Whether a later topic with another id has taken this name, so that the groups' committed
   * offsets belong to that topic.
   */
  readonly isReplaced: boolean
  /** Whether a mirror has recorded that it may have missed tombstones. */
  readonly mayLackTombstones: boolean
}

/** The configs that are not restored, because they name the brokers of the old cluster. */
const THROTTLED_REPLICAS = /\.throttled\.replicas$/

const SKIPPING = '--skip-damaged restores only what is here'

/**
 * Declares that a restore needs the partitions of `__consumer_offsets` that are elsewhere, because
 * the offsets of groups can be restored only together with their records. Partitions that are
 * simply missing are not required, because a backup may leave out that topic on purpose.
 */
const NEED_OF_GROUPS: PartitionNeed = {
  isNeeded: ({ topic, location }) => topic === OFFSETS_TOPIC && location.kind !== 'missing',
  otherwise: '--no-groups restores no offsets of groups, and --skip-damaged those that are here',
}

export function namesLogDirs(source: Source): boolean {
  return source.named.every(({ kind }) => kind === 'data-root')
}

/** The log directories that are named, or that the named partitions are in. Undefined if they are in none. */
export function nodeOfSource(source: Source): NodePaths | undefined {
  if (namesLogDirs(source)) return surveyedNodeOf(source)
  const logDirs = new Set(source.partitions().flatMap(({ logDir }) => logDir ?? []))
  return logDirs.size === 0 ? undefined : new Source(source.fs, [...logDirs]).node()
}

/** Returns the state that a mirror has recorded, or undefined unless the source is in a mirror. */
export function mirrorStateOf(
  { fs }: Source,
  sourceNode: NodePaths | undefined,
): MirrorState | undefined {
  return sourceNode?.logDirs.flatMap(({ dir }) => readMirrorState(fs, dir) ?? [])[0]
}

/**
 * Returns a function that says whether a topic is to be restored, even if its partitions are lost.
 * Throws InvalidArgumentError for an exclusion that matches no topic, or fewer than it seems to.
 */
export function topicFilter(
  source: Source,
  sourceNode: NodePaths | undefined,
  { excluded, registry }: RestoreTopicSelection,
): (topic: string) => boolean {
  const names = new Set([
    ...source.named.flatMap(partitionsAt).map(({ topic }) => topic),
    ...source.clusters.flatMap(({ topicNames }) => topicNames),
    ...(sourceNode?.node.topicNames ?? []),
  ])
  const patterns = new Map(
    excluded.map((text) => [text, new TopicPattern(text, '--exclude-topic')]),
  )
  const leftOut = new Set([...patterns.values()].flatMap((pattern) => pattern.among(names)))
  const hasBackup =
    sourceNode?.logDirs.some(({ dir }) => hasRegistryBackup(source.fs, dir)) === true
  if (hasBackup && registry === undefined && !leftOut.has(SCHEMAS_TOPIC))
    source.note('the schemas in the backup are restored only with --schema-registry')
  if (hasBackup || registry !== undefined) leftOut.add(SCHEMAS_TOPIC)
  const isWanted = (topic: string): boolean =>
    !leftOut.has(topic) && (source.topics?.has(topic) ?? !isKafkaInternalTopic(topic))
  for (const [text, pattern] of patterns) {
    pattern.refuseLeftOut([...names].filter(isWanted))
    if (pattern.among(names).length > 0) continue
    throw new InvalidArgumentError(`--exclude-topic ${text} matches no topic of the source`, {
      hint: 'give a name, or a regular expression for whole names',
    })
  }
  return isWanted
}

/**
 * Returns the topics to restore, and passes on notes about what is not known of them. Throws
 * InvalidArgumentError for names that do not fit the source, and for a source that has only a part
 * of a topic.
 */
export function sourceTopics(
  source: Source,
  sourceNode: NodePaths | undefined,
  selection: RestoreTopicSelection & {
    readonly restoresGroups: boolean
    readonly untilTimestamp: bigint | undefined
    readonly skipDamaged: boolean
  },
  isWanted: (topic: string) => boolean,
  onNote: OnPlanNote,
): SourceTopic[] {
  const mirror = mirrorStateOf(source, sourceNode)
  const mirrored = new Map(mirror?.topics.map((each) => [each.topic, each]))
  const byName = Map.groupBy(chosenPartitions(source, isWanted), ({ topic }) => topic)
  const topics = Array.from(byName, ([name, partitions]): SourceTopic => {
    const id = onlyTopicId(partitions)
    const current = sourceNode?.node.topic(name)
    const isReplaced = current !== undefined && (id ?? current.topicId) !== current.topicId
    const state = isReplaced ? undefined : current
    // A mirror records whether it could read the topic's configs; see
    // {@link SourceTopic.configState}. The value is undefined if the source is no mirror.
    const mirroredConfigState = mirror && (mirrored.get(name)?.configs ?? 'unknown')
    const configs =
      mirroredConfigState === 'unread' ? undefined : state && sourceNode?.node.configsOf(name)
    const isKnown = configs !== undefined && (mirroredConfigState !== 'unknown' || configs.size > 0)
    const compaction =
      configs === undefined
        ? compactionOf(name, {
            wasCleaned: !isReplaced && sourceNode?.node.wasCleaned(name) === true,
          })
        : sourceNode?.node.compactionOf(name)
    if (compaction?.isGuess === true) {
      onNote(
        `${name} was probably compacted, because ${compaction.reason}; it keeps all records until you set cleanup.policy=compact for it`,
        {
          name,
          ofSeveral: (names) =>
            `${names} were probably compacted; they keep all records until you set cleanup.policy=compact`,
        },
      )
    }
    const copied = configs && sourceNode && configsOfCopy(sourceNode.node.effectiveConfigsOf(name))
    return {
      name,
      partitions,
      isReplaced,
      mayLackTombstones: !isReplaced && mirrored.get(name)?.mayLackTombstones === true,
      targetName: selection.renames.get(name) ?? name,
      layout: state && {
        partitionCount: state.partitions.size,
        replicationFactor: state.partitions.get(0)?.replicas.length ?? 1,
      },
      configs: {
        ...Object.fromEntries(
          Object.entries(copied ?? {}).filter(([key]) => !THROTTLED_REPLICAS.test(key)),
        ),
        ...(compaction !== undefined &&
          compaction.isGuess !== true && { 'cleanup.policy': compaction.policy }),
      },
      configState: isKnown ? 'known' : mirroredConfigState === 'unread' ? 'unread' : 'unknown',
      topicId: id,
    }
  })
  checkNames(topics, selection)
  const restoredPartitions = topics.flatMap(({ partitions }) => partitions)
  // The survey finds the needed partitions that the named paths lack, and records them as omissions
  // of the source (sources/locate/survey.ts).
  survey(source, 'restored', {
    read: restoredPartitions,
    range: { endTimestamp: selection.untilTimestamp },
    needs: [
      needOfTopics(source, sourceNode, topics, isWanted),
      ...(selection.restoresGroups && sourceNode !== undefined ? [NEED_OF_GROUPS] : []),
    ],
    otherwise: selection.skipDamaged
      ? ''
      : `${SKIPPING}, and the other records cannot be added afterwards`,
  })
  if (!selection.skipDamaged) source.omissions.refuse()
  // The omissions for lost data (sources/omission.ts) are reported now, so that the user sees them
  // before being asked to confirm.
  source.omissions.take('lost').forEach(source.omissions.onOmission)
  const outcome = `are left out, and cannot be added afterwards. ${REMOTE_HINT}`
  for (const text of remoteNotes(restoredPartitions, outcome)) source.note(text)
  const unknown = topics.filter(({ layout }) => layout === undefined).map(({ name }) => name)
  if (unknown.length > 0) {
    source.note(
      `no metadata log has the configs and the number of partitions of ${namesText(unknown)}; to choose them, create the topic first, or name the controller's directory too`,
    )
  }
  return topics
}

/** Declares that a restore needs each partition of each wanted topic, wherever it is. */
function needOfTopics(
  source: Source,
  sourceNode: NodePaths | undefined,
  topics: readonly SourceTopic[],
  isWanted: (topic: string) => boolean,
): PartitionNeed {
  // A replaced topic is left out, because the metadata log has the partitions of the later topic.
  const names = new Set(topics.filter((each) => !each.isReplaced).map(({ name }) => name))
  // Lost partitions are left out, because the plan reports them as damage.
  const lost =
    sourceNode && namesLogDirs(source) ? absentLogs(source, sourceNode, isWanted).damage : []
  const lostNames = new Set(lost.map(({ partition }) => partition))
  const isNumbered = ({ topic, partition }: TopicPartition): boolean =>
    names.has(topic) && !lostNames.has(partitionDirName(topic, partition))
  const present = new Set(topics.map(({ name }) => name))
  return {
    isNeeded: (each) =>
      isNumbered(each) ||
      (isWanted(each.topic) &&
        (!present.has(each.topic) || each.location.kind === 'other-directory')),
    isNumbered,
    otherwise: `--exclude-topic leaves a topic out, and ${SKIPPING}`,
  }
}

function chosenPartitions(source: Source, isWanted: (topic: string) => boolean): PartitionPath[] {
  const where = source.paths.join(', ')
  const own = source.topics?.names.find(isKafkaInternalTopic)
  if (own !== undefined) {
    throw new InvalidArgumentError(`${own} is an internal topic, which only Kafka writes`, {
      hint: 'the offsets of groups are restored with the topics that they read',
    })
  }
  const all = [...new Map(source.partitions().map((each) => [each.dir, each])).values()].filter(
    ({ topic }) => !isKafkaInternalTopic(topic),
  )
  for (const topic of source.topics?.names ?? []) requireChosen({ topic }, all, where)
  const chosen = all.filter(({ topic }) => isWanted(topic)).sort(byTopicAndNumber)
  if (chosen.length === 0) throw new InvalidArgumentError(`${where} has no topic to restore`)
  for (const [index, each] of chosen.entries()) {
    if (each.partition < 0) {
      throw new InvalidArgumentError(`${each.displayPath} is not named like a partition`, {
        hint: 'the topic and the partition are taken from the name, such as orders-0',
      })
    }
    const next = chosen[index + 1]
    if (next?.topic === each.topic && next.partition === each.partition) {
      throw new InvalidArgumentError(
        `${each.displayPath} and ${next.displayPath} are the same partition`,
        {
          hint: 'name one of them, or the log directories of the brokers',
        },
      )
    }
  }
  return chosen.map(withTopicId)
}

function onlyTopicId(partitions: readonly PartitionPath[]): string | undefined {
  const byId = Map.groupBy(partitions, ({ fs, dir }) => topicIdIn(fs, dir))
  const [first, second] = [...byId].filter(([id]) => id !== undefined)
  if (first === undefined || second === undefined) return first?.[0]
  const [a, b] = [first, second].map(([, own]) => own[0]?.displayPath)
  throw new InvalidArgumentError(`${a} and ${b} belong to different topics of the same name`, {
    hint: 'name the partition directories of one of them',
  })
}

function checkNames(topics: readonly SourceTopic[], { renames }: RestoreTopicSelection): void {
  const unused = [...renames.keys()].find((old) => !topics.some(({ name }) => name === old))
  if (unused !== undefined)
    throw new InvalidArgumentError(
      `--rename names ${unused}, which is not among the topics to restore`,
    )
  for (const [name, own] of Map.groupBy(topics, ({ targetName }) => targetName)) {
    if (!isValidTopicName(name) || isKafkaInternalTopic(name))
      throw new InvalidArgumentError(`a restored topic cannot have the name "${name}"`)
    if (own.length > 1)
      throw new InvalidArgumentError(
        `${namesText(own.map((each) => each.name))} would get the same name, ${name}`,
      )
  }
}
