/**
 * Reads the file in which a mirror records how complete it is, and words the notes on what it
 * lacks. A mirror is a log directory in which the `mirror` command keeps a copy of a cluster, and a
 * run is one execution of that command.
 */
import { createHash } from 'node:crypto'
import { basename, dirname, join, resolve } from 'node:path'
import {
  type FileSystem,
  MIRROR_NAME,
  MIRROR_STATE_NAME,
  REPLACED_TOPICS_DIR,
  topicIdIn,
} from '../../../storage/index.ts'
import { formatUuid } from '../../../base/bytes/uuid.ts'
import { SCHEMAS_PARTITION, SCHEMAS_TOPIC } from '../internal-topics.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { namesText } from './notes.ts'

/** The completeness of one topic in a mirror. Times are milliseconds since 1970. */
export interface MirroredTopicState {
  readonly topic: string
  /**
   * The outcome of the last run for this topic:
   * - `complete`: it reached the end.
   * - `behind`: it did not reach the end.
   * - `refused`: the cluster does not show the topic.
   * - `held`: a restore's lease keeps the copy as it is.
   * - `deleted`: the cluster no longer has the topic.
   * - `left-out`: `--topic` did not select it.
   */
  readonly records: 'complete' | 'behind' | 'refused' | 'held' | 'deleted' | 'left-out'
  /** The time at which the mirror began to copy the topic, or null if no run has recorded it. */
  readonly startTimestamp: number | null
  /**
   * The time at which the copy last reached the end of all partitions, or null if no run has
   * recorded that.
   */
  readonly lastCompleteTimestamp: number | null
  /**
   * Whether the topic's configs could be read: by the last run (`read`), only by an earlier run
   * (`outdated`), or by no run (`unread`). It is `unknown` if no run has recorded this.
   */
  readonly configs: 'read' | 'outdated' | 'unread' | 'unknown'
  /** The topic's number of replicas in the cluster. Absent if no run has recorded it. */
  readonly replicationFactor?: number
  /**
   * Whether the cluster may have removed tombstones before they were copied, with no run having
   * compared the keys since. Null if some run has not recorded this.
   */
  readonly mayLackTombstones: boolean | null
  /** The only partitions that may lack tombstones. Absent if all or none may. */
  readonly uncheckedPartitions?: readonly number[]
  /**
   * Set if the cluster compacted records before they were copied, but a run has found that no
   * tombstone is missing.
   */
  readonly wasCompacted?: true
  /**
   * The time at which the mirror last found a gap: the cluster had deleted records, or the whole
   * topic, before they were copied, or the mirror itself had lost some. Null if it never has.
   */
  readonly lastGapTimestamp: number | null
  /**
   * The offsets that the mirror has lost from its own files and could not copy again. Absent if
   * there are none.
   */
  readonly lostOffsets?: readonly LostOffsets[]
}

export interface LostOffsets {
  readonly partition: number
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** The time at which the mirror found the loss. */
  readonly timestamp: number
}

/** A loss that no run has reported yet by ending with exit status 3. */
export interface UnreportedLoss {
  readonly topic: string
  readonly message: string
  readonly hint: string
}

/**
 * The completeness of a mirror. Null means unknown, as in a mirror that an earlier release of
 * kafkats made.
 */
export interface MirrorState {
  /** Whether the last run reached the end of all selected topics, and could list the groups. */
  readonly isComplete: boolean | null
  /** The time at which the mirror was last complete, in milliseconds since 1970. */
  readonly lastCompleteTimestamp: number | null
  /**
   * The groups whose offsets the last run could not read, or null if it could not list the groups.
   */
  readonly unreadGroups: readonly string[] | null
  /** The states of the topics. Nothing is known about a topic that is not listed. */
  readonly topics: readonly MirroredTopicState[]
  /** The first unreported loss of each topic. Absent if there is none. */
  readonly unreportedLosses?: readonly UnreportedLoss[]
}

export const UNKNOWN_STATE: MirrorState = {
  isComplete: null,
  lastCompleteTimestamp: null,
  unreadGroups: null,
  topics: [],
}

const MAX_FILE_BYTES = 256 * 1024 * 1024

/**
 * Reads one of a mirror's JSON files, without checking its fields. Returns undefined if the file is
 * missing or damaged.
 */
export function readMirrorFile(fs: FileSystem, path: string): Record<string, unknown> | undefined {
  const text = ifIntact(() => fs.readFile(path, MAX_FILE_BYTES).toString())
  try {
    return (JSON.parse(text ?? 'null') as Record<string, unknown> | null) ?? undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

/**
 * Reads a mirror's state. Returns undefined unless the log directory is a mirror, or an earlier
 * topic that a mirror has retired. A missing or damaged file gives {@link UNKNOWN_STATE}.
 */
export function readMirrorState(fs: FileSystem, logDir: string): MirrorState | undefined {
  if (!fs.exists(join(logDir, MIRROR_NAME)) && !isReplacedTopic(logDir)) return undefined
  const found = readMirrorFile(fs, join(logDir, MIRROR_STATE_NAME))
  return isState(found) ? { ...found, topics: found.topics.map(withParsedOffsets) } : UNKNOWN_STATE
}

/**
 * Converts the lost offsets to bigints. The file stores them as strings, because a JSON number may
 * be too small for them.
 */
function withParsedOffsets(topic: MirroredTopicState): MirroredTopicState {
  const lostOffsets = topic.lostOffsets?.map((each) => ({
    ...each,
    firstOffset: BigInt(each.firstOffset),
    lastOffset: BigInt(each.lastOffset),
  }))
  return lostOffsets === undefined ? topic : { ...topic, lostOffsets }
}

/**
 * Returns whether a log directory is a mirror that may have the only copy of records: it was made
 * with `--keep`, or the cluster has deleted the topic.
 * @param topic the topic to ask about, or undefined for any topic
 */
export function keepsDeletedRecords(fs: FileSystem, logDir: string, topic?: string): boolean {
  const state = readMirrorState(fs, logDir)
  if (state === undefined) return false
  const origin = readMirrorFile(fs, join(logDir, MIRROR_NAME))
  // If the file with the mirror's options is missing or damaged, `--keep` cannot be ruled out.
  if (origin === undefined || (origin['keepMs'] ?? 0) !== 0) return true
  return state.topics.some(
    (each) => each.records === 'deleted' && each.topic === (topic ?? each.topic),
  )
}

/**
 * Returns `internal` for a mirror that was made with `--internal`, `plain` for any other mirror,
 * and undefined if the log directory is no mirror.
 */
export function mirrorKindOf(fs: FileSystem, logDir: string): 'plain' | 'internal' | undefined {
  const origin = readMirrorFile(fs, join(logDir, MIRROR_NAME))
  return origin && (origin['internal'] === true ? 'internal' : 'plain')
}

/**
 * Returns whether the mirror began to copy a topic and has never reached its end. It is false for
 * mirrors of early releases, which recorded neither time.
 */
export function isUnfinished({
  startTimestamp,
  lastCompleteTimestamp,
}: MirroredTopicState): boolean {
  return startTimestamp !== null && lastCompleteTimestamp === null
}

/**
 * Returns whether records that the cluster deleted at `deletedMs` were past the mirror's `--keep`
 * time when the topic was last complete, so that the mirror would have removed them too.
 */
export function isPastKeepTime(
  fs: FileSystem,
  logDir: string,
  { lastCompleteTimestamp }: MirroredTopicState,
  deletedMs: number,
): boolean {
  const keepMs = readMirrorFile(fs, join(logDir, MIRROR_NAME))?.['keepMs']
  return typeof keepMs === 'number' && (lastCompleteTimestamp ?? -Infinity) - deletedMs >= keepMs
}

function isReplacedTopic(logDir: string): boolean {
  return basename(dirname(dirname(resolve(logDir)))) === REPLACED_TOPICS_DIR
}

function isState(found: Partial<MirrorState> | undefined): found is MirrorState {
  const isTime = (ms: unknown): boolean =>
    ms === null || (typeof ms === 'number' && !Number.isNaN(new Date(ms).getTime()))
  const isRange = (each: Partial<LostOffsets> | null): boolean =>
    [each?.firstOffset, each?.lastOffset].every((offset) => /^\d+$/.test(String(offset)))
  const areRanges = (all: unknown): boolean => Array.isArray(all) && all.every(isRange)
  const isLoss = (each: Partial<UnreportedLoss> | null): boolean =>
    [each?.topic, each?.message, each?.hint].every((text) => typeof text === 'string')
  const areLosses = (all: unknown): boolean => Array.isArray(all) && all.every(isLoss)
  const isTopic = (each: Partial<MirroredTopicState> | null): boolean =>
    typeof each?.topic === 'string' &&
    [each.lastCompleteTimestamp, each.lastGapTimestamp].every(isTime) &&
    Number.isInteger(each.replicationFactor ?? 1) &&
    Array.isArray(each.uncheckedPartitions ?? []) &&
    (each.lostOffsets === undefined || areRanges(each.lostOffsets))
  return (
    typeof found?.isComplete === 'boolean' &&
    isTime(found.lastCompleteTimestamp) &&
    (found.unreadGroups === null || Array.isArray(found.unreadGroups)) &&
    Array.isArray(found.topics) &&
    found.topics.every(isTopic) &&
    areLosses(found.unreportedLosses ?? [])
  )
}

type IsLost = (topic: string, offsets: LostOffsets) => boolean

export interface LackOptions {
  /** The topics to report on. The default is all. */
  readonly topics?: readonly string[] | undefined
  /** Whether to include the sentences on groups. The default is true. */
  readonly groups?: boolean | undefined
  /**
   * Whether to include the sentence on tombstones that may have been missed. The default is true.
   */
  readonly tombstones?: boolean | undefined
  /**
   * Selects the recorded losses to report. If it is absent, all sentences on missing records are
   * left out.
   */
  readonly isLost?: IsLost | undefined
}

/**
 * Returns one sentence for each kind of thing that a mirror lacks or may lack, and none if it is
 * complete.
 */
export function mirrorLackNotes(state: MirrorState, options: LackOptions = {}): string[] {
  if (state.isComplete === null) {
    return [
      'the mirror has not recorded when it was last complete, or whether it lacks configs, groups or tombstones',
    ]
  }
  const selectedTopics = options.topics && new Set(options.topics)
  const topics = state.topics.filter(({ topic }) => selectedTopics?.has(topic) ?? true)
  const note = (
    applies: (topic: MirroredTopicState) => boolean,
    text: (names: string) => string,
  ): string[] => (topics.some(applies) ? [text(namesOf(topics.filter(applies)))] : [])
  // The general sentence on an unfinished run is needed only if no topic's state gives a reason.
  const isExplained = state.topics.some(({ records }) =>
    ['behind', 'refused', 'held'].includes(records),
  )
  return [
    ...(state.isComplete || isExplained ? [] : ['the last run of the mirror has not finished']),
    ...[
      ...Map.groupBy(topics, (each) =>
        isUnfinished(each) ? undefined : INCOMPLETE_REASONS[each.records],
      ),
    ].flatMap(([reason, own]) => (reason === undefined ? [] : incompleteText(own, reason))),
    ...(options.isLost === undefined ? [] : missingRecordNotes(topics, options.isLost)),
    ...note(
      ({ configs }) => configs === 'unread',
      (names) => `the mirror could not read the configs of ${names}, so they are unknown`,
    ),
    ...note(
      ({ configs }) => configs === 'outdated',
      (names) => `the mirror could no longer read the configs of ${names}, and has earlier ones`,
    ),
    ...note(
      ({ configs }) => configs === 'unknown',
      (names) => `the mirror has not recorded whether it could read the configs of ${names}`,
    ),
    ...note(
      (each) => each.mayLackTombstones === true && options.tombstones !== false,
      tombstonesText,
    ),
    ...note(
      ({ mayLackTombstones }) => mayLackTombstones === null,
      (names) => `the mirror has not always recorded whether it missed tombstones of ${names}`,
    ),
    ...(options.groups === false ? [] : groupNotes(state.unreadGroups)),
  ]
}

/**
 * Returns those sentences of {@link mirrorLackNotes} that concern records which the mirror is known
 * to lack.
 */
export function missingRecordNotes(
  topics: readonly MirroredTopicState[],
  isLost: IsLost,
): string[] {
  const unfinished = topics.filter(isUnfinished)
  // A gap with the timestamp of a range of lost offsets is that loss, which gets its own sentence
  // below.
  const withGaps = topics.filter(
    ({ lastGapTimestamp: ms, lostOffsets = [] }) =>
      ms !== null && !lostOffsets.some(({ timestamp }) => timestamp === ms),
  )
  return [
    ...(unfinished.length === 0 ? [] : [unfinishedText(unfinished)]),
    ...(withGaps.length === 0 ? [] : [gapText(withGaps)]),
    ...topics.flatMap(({ topic, lostOffsets = [] }) =>
      lostOffsets.filter((each) => isLost(topic, each)).map((each) => lostOffsetsText(topic, each)),
    ),
  ]
}

export function unfinishedText(topics: readonly MirroredTopicState[]): string {
  return `no run of the mirror has reached the end of ${namesOf(topics)}`
}

/**
 * Words the note on gaps. It names no cause, because the state does not record whether the mirror
 * came too late or has lost a whole partition.
 */
export function gapText(topics: readonly MirroredTopicState[]): string {
  return `the mirror lacks records of ${namesOf(topics)} that the cluster has deleted`
}

const INCOMPLETE_REASONS: Partial<Record<MirroredTopicState['records'], string>> = {
  behind: 'the last run has not reached the end',
  refused: 'the cluster has refused the last run',
  held: 'the last run has waited for a restore',
  'left-out': 'the last run has chosen other topics',
}

function incompleteText(topics: readonly MirroredTopicState[], reason: string): string {
  const ms = topics.reduce((min, each) => Math.min(min, each.lastCompleteTimestamp ?? -1), Infinity)
  const last = ms < 0 ? '' : `; it was last complete at ${new Date(ms).toISOString()}`
  return `the mirror of ${namesOf(topics)} may be incomplete, because ${reason}${last}`
}

export function lostOffsetsText(
  topic: string,
  { partition, firstOffset, lastOffset }: Omit<LostOffsets, 'timestamp'>,
): string {
  return `the mirror has lost offsets ${firstOffset} to ${lastOffset} of ${topic}-${partition}, and could not copy them again`
}

export function tombstonesText(names: string): string {
  return `the mirror may have missed tombstones of ${names}, so a restore may bring deleted keys back`
}

export function groupNotes(unread: MirrorState['unreadGroups']): string[] {
  if (unread?.length === 0) return []
  const which =
    unread === null
      ? 'all groups'
      : `the ${unread.length === 1 ? 'group' : 'groups'} ${namesText(unread)}`
  return [`the mirror could not read the offsets of ${which}, so they may be old or missing`]
}

function namesOf(topics: readonly MirroredTopicState[]): string {
  return namesText(topics.map(({ topic }) => topic))
}

/**
 * Returns the topic id that marks the backup of a schema registry in a mirror of this cluster. The id depends on the
 * cluster, so that the backup is an ordinary topic to a mirror of a broker that serves it.
 */
export function registryBackupId(clusterId: string): string {
  const hash = createHash('sha256').update(`${SCHEMAS_TOPIC} ${clusterId}`).digest()
  // The leading byte keeps the text from beginning with a hyphen, as in Kafka's ids.
  return formatUuid(hash.fill(0x40, 0, 1).subarray(0, 16))
}

/**
 * Whether a mirror has written its `_schemas-0` itself, from what a registry's API returns, and has
 * not copied it from the cluster.
 */
export function hasRegistryBackup(fs: FileSystem, logDir: string): boolean {
  const clusterId = readMirrorFile(fs, join(logDir, MIRROR_NAME))?.['clusterId']
  if (typeof clusterId !== 'string') return false
  return topicIdIn(fs, join(logDir, SCHEMAS_PARTITION)) === registryBackupId(clusterId)
}
