import { basename, dirname, join, resolve } from 'node:path'
import {
  type FileSystem,
  MIRROR_NAME,
  MIRROR_STATE_NAME,
  REPLACED_TOPICS_FOLDER,
} from '../../storage/index.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { namesText } from './notes.ts'

/** What a mirror lacks of one topic. Times are milliseconds since 1970. */
export interface MirroredTopicState {
  readonly topic: string
  /**
   * How far the last run got. `behind`: not to the end. `refused`: the cluster does not show the topic. `held`: a restore
   * needs the copy as it is. `deleted`: the cluster no longer has it. `left-out`: `--topic` did not choose it.
   */
  readonly records: 'complete' | 'behind' | 'refused' | 'held' | 'deleted' | 'left-out'
  /** When the mirror began to copy the topic. */
  readonly startTimestamp: number | null
  /** When the copy last reached the end of all partitions; null if no run has recorded that. */
  readonly lastCompleteTimestamp: number | null
  /** `outdated`: only an earlier run could read them. `unread`: no run could. `unknown`: no run has recorded it. */
  readonly configs: 'read' | 'outdated' | 'unread' | 'unknown'
  /** How many replicas the topic had in the cluster; absent if no run has recorded that. */
  readonly replicationFactor?: number
  /**
   * The cluster may have removed tombstones before they were copied, and no run has compared the keys since; null if some
   * run has not recorded that.
   */
  readonly mayLackTombstones: boolean | null
  /** The only partitions that may lack tombstones; absent if all or none may. */
  readonly uncheckedPartitions?: readonly number[]
  /** The cluster has compacted records before they were copied, but a run has found that no tombstone is missing. */
  readonly wasCompacted?: true
  /** When the mirror last found that records, or the whole topic, were deleted before it had caught up, or that it had lost some. */
  readonly lastGapTimestamp: number | null
  /** What the mirror has lost from its own files, and could not copy again; absent if there is nothing. */
  readonly lostOffsets?: readonly LostOffsets[]
}

export interface LostOffsets {
  readonly partition: number
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** When the mirror found the loss. */
  readonly timestamp: number
}

/** A loss for which no run has ended with status 3 yet. */
export interface UnreportedLoss {
  readonly topic: string
  readonly message: string
  readonly hint: string
}

/** What a mirror lacks. Null is unknown, as in the mirror of an earlier release. */
export interface MirrorState {
  /** Whether the last run has reached the end of all chosen topics, and could list the groups. */
  readonly isComplete: boolean | null
  /** When that was last so, in milliseconds since 1970. */
  readonly lastCompleteTimestamp: number | null
  /** The groups whose offsets the last run could not read; null if it could not list the groups. */
  readonly unreadGroups: readonly string[] | null
  /** Nothing is known of a topic that is not listed. */
  readonly topics: readonly MirroredTopicState[]
  /** The first such loss of each topic; absent if there is none. */
  readonly unreportedLosses?: readonly UnreportedLoss[]
}

export const UNKNOWN_STATE: MirrorState = {
  isComplete: null,
  lastCompleteTimestamp: null,
  unreadGroups: null,
  topics: [],
}

const MAX_FILE_BYTES = 256 * 1024 * 1024

/** The unchecked fields of one of a mirror's JSON files; undefined if it is missing or damaged. */
export function readMirrorFile(fs: FileSystem, path: string): Record<string, unknown> | undefined {
  const text = ifIntact(() => fs.readFile(path, MAX_FILE_BYTES).toString())
  try {
    return (JSON.parse(text ?? 'null') as Record<string, unknown> | null) ?? undefined
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

/** Undefined unless the log directory is a mirror, or a topic that one has set aside. A damaged file tells nothing. */
export function readMirrorState(fs: FileSystem, root: string): MirrorState | undefined {
  if (!fs.exists(join(root, MIRROR_NAME)) && !isReplacedTopic(root)) return undefined
  const found = readMirrorFile(fs, join(root, MIRROR_STATE_NAME))
  return isState(found) ? { ...found, topics: found.topics.map(withParsedOffsets) } : UNKNOWN_STATE
}

/** The file has offsets as strings, because a JSON number may not hold them. */
function withParsedOffsets(topic: MirroredTopicState): MirroredTopicState {
  const lostOffsets = topic.lostOffsets?.map((each) => ({
    ...each,
    firstOffset: BigInt(each.firstOffset),
    lastOffset: BigInt(each.lastOffset),
  }))
  return lostOffsets === undefined ? topic : { ...topic, lostOffsets }
}

/**
 * Whether a log directory is a mirror that may have the only copy of records, of one topic or of any: it was made with
 * `--keep`, or the cluster has deleted the topic.
 */
export function keepsDeleted(fs: FileSystem, root: string, topic?: string): boolean {
  const state = readMirrorState(fs, root)
  if (state === undefined) return false
  const origin = readMirrorFile(fs, join(root, MIRROR_NAME))
  if (origin === undefined || (origin['keepMs'] ?? 0) !== 0) return true
  return state.topics.some(
    (each) => each.records === 'deleted' && each.topic === (topic ?? each.topic),
  )
}

/** Whether a log directory is a mirror that was made without `--internal`, with it, or is no mirror. */
export function mirrorKindOf(fs: FileSystem, root: string): 'plain' | 'internal' | undefined {
  const origin = readMirrorFile(fs, join(root, MIRROR_NAME))
  return origin && (origin['internal'] === true ? 'internal' : 'plain')
}

/** Whether the mirror began to copy a topic, and has never reached its end. Early releases have recorded neither. */
export function isUnfinished({
  startTimestamp,
  lastCompleteTimestamp,
}: MirroredTopicState): boolean {
  return startTimestamp !== null && lastCompleteTimestamp === null
}

/** Whether a mirror would by its last run have removed the records of a topic that the cluster had deleted at a time. */
export function isPastKeeping(
  fs: FileSystem,
  root: string,
  { lastCompleteTimestamp }: MirroredTopicState,
  deletedMs: number,
): boolean {
  const keepMs = readMirrorFile(fs, join(root, MIRROR_NAME))?.['keepMs']
  return typeof keepMs === 'number' && (lastCompleteTimestamp ?? -Infinity) - deletedMs >= keepMs
}

function isReplacedTopic(root: string): boolean {
  return basename(dirname(dirname(resolve(root)))) === REPLACED_TOPICS_FOLDER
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
  /** All by default. */
  readonly topics?: readonly string[] | undefined
  /** False leaves out the sentences on groups. */
  readonly groups?: boolean | undefined
  /** False leaves out the sentence on tombstones that may have been missed. */
  readonly tombstones?: boolean | undefined
  /** Chooses among the recorded losses. Without it the sentences on lacking records are left out. */
  readonly isLost?: IsLost | undefined
}

/** One sentence for each kind of thing that a mirror lacks or may lack; none if it is whole. */
export function lackNotes(state: MirrorState, options: LackOptions = {}): string[] {
  if (state.isComplete === null) {
    return [
      'the mirror has not recorded when it was last complete, or whether it lacks configs, groups or tombstones',
    ]
  }
  const chosen = options.topics && new Set(options.topics)
  const topics = state.topics.filter(({ topic }) => chosen?.has(topic) ?? true)
  const note = (
    applies: (topic: MirroredTopicState) => boolean,
    text: (names: string) => string,
  ): string[] => (topics.some(applies) ? [text(namesOf(topics.filter(applies)))] : [])
  const isExplained = state.topics.some(({ records }) =>
    ['behind', 'refused', 'held'].includes(records),
  )
  return [
    ...(state.isComplete || isExplained ? [] : ['the last run of the mirror has not finished']),
    ...[
      ...Map.groupBy(topics, (each) => (isUnfinished(each) ? undefined : REASONS[each.records])),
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

/** The sentences of {@link lackNotes} on records that the mirror is known to lack. */
export function missingRecordNotes(
  topics: readonly MirroredTopicState[],
  isLost: IsLost,
): string[] {
  const unfinished = topics.filter(isUnfinished)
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

/** The state does not tell whether the mirror came too late, or has lost a whole partition. */
export function gapText(topics: readonly MirroredTopicState[]): string {
  return `the mirror lacks records of ${namesOf(topics)} that the cluster has deleted`
}

const REASONS: Partial<Record<MirroredTopicState['records'], string>> = {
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
