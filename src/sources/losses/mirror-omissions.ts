/**
 * Reports what the mirrors in a source lack, for the survey that precedes a command's work
 * (sources/locate/survey.ts). A mirror is a log directory in which `kafkats mirror` keeps a copy of
 * a cluster. The results are notes, or omissions, which mark the answer as incomplete and fail the
 * command (sources/omission.ts).
 */
import { highest } from '../../base/collections/highest.ts'
import { CorruptBatchError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  gapText,
  isPastKeepTime,
  isUnfinished,
  type MirroredTopicState,
  missingRecordNotes,
  unfinishedText,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import { offsetOfFileName, partitionDirName } from '../../storage/index.ts'
import { type Omission, omissionOf } from '../omission.ts'
import { segmentEndOf } from '../scan/segment-probes.ts'
import {
  elsewhereOmissions,
  type ReadScope,
  type RequestedRange,
} from '../locate/skipped/elsewhere-omissions.ts'
import { absenceText } from './absence.ts'
import { OmittedOffsets, mirrorStateOf, mirroredTopicAt, stillLostIn } from './mirror-gaps.ts'
import type { PartitionPath } from '../locate/resolve-path.ts'

/** The partitions of one topic of a mirror. */
interface MirroredPaths {
  readonly state: MirroredTopicState
  readonly logDir: string
  readonly paths: readonly [PartitionPath, ...PartitionPath[]]
}

function mirroredAmong(partitions: readonly PartitionPath[]): MirroredPaths[] {
  const inMirrors = partitions.filter((each) => mirrorStateOf(each) !== undefined)
  const byTopic = Map.groupBy(inMirrors, ({ logDir, topic }) => `${logDir}/${topic}`)
  return [...byTopic.values()].flatMap((own) => {
    const [first, ...others] = own.filter((each) => mirroredTopicAt(each) !== undefined)
    const state = first && mirroredTopicAt(first)
    return first && state ? { state, logDir: first.logDir ?? '', paths: [first, ...others] } : []
  })
}

/**
 * Words the notes on all the records that mirrors lack of these partitions, for a command that
 * describes or changes their files.
 */
export function mirrorGapNotes(partitions: readonly PartitionPath[]): string[] {
  const byLogDir = Map.groupBy(mirroredAmong(partitions), ({ logDir }) => logDir)
  return [...byLogDir].flatMap(([logDir, own]) => {
    const paths = own.flatMap(({ paths }) => paths)
    const names = new Set(paths.map(({ name }) => name))
    return missingRecordNotes(
      own.map(({ state }) => state),
      (topic, lost) =>
        names.has(partitionDirName(topic, lost.partition)) &&
        paths.slice(0, 1).every(({ fs }) => stillLostIn(fs, logDir)(topic, lost)),
    )
  })
}

/**
 * Returns one omission for the topics that a mirror has never copied to their end. A topic does not
 * count if the range that is read ends within the copied part.
 */
export function unfinishedTopics(
  partitions: readonly PartitionPath[],
  reading: ReadScope,
): Omission[] {
  const states = mirroredAmong(partitions)
    .filter(({ state }) => isUnfinished(state))
    .filter(({ paths }) => paths.some((each) => reachesEnd(each, reading.range ?? {})))
    .map(({ state }) => state)
  if (states.length === 0) return []
  const hint = states.every(({ records }) => records === 'deleted')
    ? 'the cluster has deleted the rest'
    : 'let "kafkats mirror" finish, or choose other topics'
  return elsewhereOmissions([unfinishedText(states)], hint, reading)
}

function reachesEnd({ fs, dir, logNames }: PartitionPath, range: RequestedRange): boolean {
  const { startAt, endOffset } = range
  if (endOffset === undefined || startAt === 'latest') return true
  const base = offsetOfFileName(logNames.at(-1) ?? '') ?? 0n
  return endOffset > highest(base, segmentEndOf(fs, dir, base)?.nextOffset)
}

/**
 * Returns an omission if the mirror may have missed tombstones of a partition, and has not yet
 * compared its keys with the cluster's. It applies only to a table of the latest value for each
 * key, because the individual records are still correct.
 */
export function missedTombstones(path: PartitionPath): Omission[] {
  const { mayLackTombstones, uncheckedPartitions } = mirroredTopicAt(path) ?? {}
  if (mayLackTombstones !== true || uncheckedPartitions?.includes(path.partition) === false)
    return []
  const error = new CorruptBatchError(
    `the mirror may have missed tombstones of ${path.name}, so the table may have deleted keys`,
    {
      file: path.displayPath,
      kafkaError: undefined,
      hint: 'if the cluster still has the topic, read the mirror after its next run',
    },
  )
  return [omissionOf(error, 'lost')]
}

/**
 * Returns an omission for each gap of a mirror in the range, for a command that copies logs without
 * reading their records.
 */
export function gapOmissions(
  partitions: readonly PartitionPath[],
  { range = {}, otherwise }: ReadScope,
): Omission[] {
  const { startAt, endOffset: to, endTimestamp } = range
  if (startAt === 'latest') return []
  const from = typeof startAt === 'bigint' ? startAt : undefined
  return partitions
    .filter((path) => path.hasLog && mirrorStateOf(path) !== undefined)
    .flatMap((path) =>
      (ifIntact(() => new OmittedOffsets(path).within({ from, to, endTimestamp })) ?? [])
        .filter(({ evidence }) => evidence === 'mirror')
        .map((absence) => {
          const details = {
            file: path.displayPath,
            kafkaError: undefined,
            hint: otherwise || undefined,
          }
          const error = new CorruptBatchError(absenceText(absence, path.displayPath), details)
          return omissionOf(error, 'lost')
        }),
    )
}

/**
 * Words a note on the gaps for which the mirror's state has only a time and no offsets, and which
 * the logs may not show either. The cluster has deleted either the topic while the mirror was
 * behind, or the records before the first one that the mirror got. It is only a note, because
 * nothing proves that the answer lacks them.
 */
export function unplacedGapNotes(partitions: readonly PartitionPath[]): string[] {
  const states = mirroredAmong(partitions)
    .filter(({ state, logDir, paths }) => {
      const { records, lastGapTimestamp: ms } = state
      if (ms === null || isUnfinished(state)) return false
      if (state.lostOffsets?.some(({ timestamp }) => timestamp === ms) === true) return false
      if (records === 'deleted' || records === 'held') return true
      const startsAboveZero = paths.some(
        ({ logNames }) => offsetOfFileName(logNames[0] ?? '') !== 0n,
      )
      return startsAboveZero && !isPastKeepTime(paths[0].fs, logDir, state, ms)
    })
    .map(({ state }) => state)
  return states.length === 0 ? [] : [gapText(states)]
}
