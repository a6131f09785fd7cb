/**
 * Creates the omissions with the cause `elsewhere`. An omission is a part of the source that the
 * answer lacks (sources/omission.ts). These omissions are for records that exist but are not read:
 * they are in tiered storage that was not given, or in a file or directory that the command skips
 * (sources/locate/skipped/skipped-entries.ts).
 */
import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { REMOTE_HINT, remoteNotes } from '../../../kafka/internal-topics/placement/notes.ts'
import { remoteOffsetsOf } from '../../../kafka/internal-topics/placement/tiering.ts'
import { offsetOfFileName, parsePartitionDir } from '../../../storage/index.ts'
import { type Omission, omissionOf } from '../../omission.ts'
import { readOnlyContext } from '../../scan/partition-walk.ts'
import { searchTime } from '../../scan/time-search.ts'
import { findGzipped, gunzipHint } from '../../losses/gzipped-segments.ts'
import { skippedEntryNotes, type ProposedCommand } from './skipped-entry-notes.ts'
import { findSkippedEntries, type SkippedEntry } from './skipped-entries.ts'
import { isRepairBackup } from '../partition/repair-backup.ts'
import { type PartitionPath, type ResolvedPath, toDisplayText } from '../resolve-path.ts'
import { partitionsAt, type Source } from '../source.ts'
import { findUnreadOffsets, holdsUnreadLog, unreadLogsIn } from './unread-records.ts'

/**
 * The range of records that a command reads from each partition. All records are read by default.
 */
export interface RequestedRange {
  readonly startAt?: bigint | 'earliest' | 'latest' | undefined
  readonly startTimestamp?: bigint | undefined
  readonly endOffset?: bigint | undefined
  readonly endTimestamp?: bigint | undefined
}

/** Describes which part of its source a command reads. */
export interface ReadScope {
  /** The partitions that are read. The default is all partitions that the source has chosen. */
  readonly read?: readonly PartitionPath[]
  /**
   * Additional logs in the named directories that the command finds and reads on its own, and that
   * therefore do not count as skipped.
   */
  readonly taken?: readonly PartitionPath[]
  readonly range?: RequestedRange | undefined
  /**
   * The last part of the hint, which says how the user can accept a partial answer. The default
   * proposes `--skip-damaged`.
   */
  readonly otherwise?: string
  /**
   * Whether the command takes the topic and the partition number of each log from the name of its
   * directory.
   */
  readonly needsPartitionNames?: boolean
}

/**
 * Returns the omissions within a range of one partition, for a reader that learns its range only
 * after the source was surveyed (sources/locate/survey.ts).
 */
export function omissionsInRange(
  source: Source,
  partition: PartitionPath,
  range: RequestedRange,
): Omission[] {
  const unread = source.skippedEntries.filter(
    (each) => each.parentPartition?.dir === partition.dir && isInRange(each, range),
  )
  return [...remoteOmissions([partition], { range }), ...unreadOmissions(source, unread, {})]
}

/**
 * Returns the skipped files and directories that have records which belong in the answer. A
 * directory that is not named like a partition counts only if no topic is chosen.
 */
export function skippedWithRecords(
  source: Source,
  { read, taken = [], range = {} }: ReadScope,
): readonly SkippedEntry[] {
  const { fs, topics, named, chooses } = source
  const skipped = [
    ...source.skippedEntries,
    ...findSkippedEntries({ fs, paths: [], named: [] }, taken),
  ]
  if (skipped.length === 0) return []
  const dirs = new Set(
    [...(read ?? wholePartitionsIn(source.best())), ...taken].map(({ dir }) => dir),
  )
  const logDirs = named
    .filter((found) => found.kind === 'data-root')
    .map((logDir) => ({ ...logDir, partitions: [...logDir.partitions, ...taken] }))
  return skipped.filter((each) => {
    const { path, kind, parentPartition } = each
    if (parentPartition !== undefined)
      return dirs.has(parentPartition.dir) && isInRange(each, range)
    const partition = kind === 'unreadable' ? parsePartitionDir(basename(path)) : undefined
    // A partition that the metadata log knows is reported as an absent partition instead, with more
    // detail.
    if (partition !== undefined && logDirs.some(({ node }) => node.absenceOf(partition)))
      return false
    const isChosen = partition === undefined ? topics === undefined : chooses(partition)
    return (
      isChosen && !taken.some(({ dir }) => dir === resolve(path)) && holdsUnreadLog(each, logDirs)
    )
  })
}

function isInRange(
  file: SkippedEntry,
  { startAt = 'earliest', startTimestamp, endOffset }: RequestedRange,
): boolean {
  const { from, to } = findUnreadOffsets(file) ?? {}
  if (file.parentPartition === undefined || from === undefined || from >= (endOffset ?? from + 1n))
    return false
  if (to === undefined) return true
  if (startAt !== 'earliest') return startAt !== 'latest' && startAt < to
  return startsBefore(file.parentPartition, to, startTimestamp)
}

/**
 * Returns one omission for all the skipped entries in `unread`, with a hint for the first of them.
 * Returns none if `unread` is empty.
 */
export function unreadOmissions(
  source: Source,
  unread: readonly SkippedEntry[],
  options: ReadScope,
  command?: ProposedCommand,
): Omission[] {
  const { fs } = source
  const [first] = unread
  if (first === undefined) return []
  const { parentPartition, path } = first
  const hint = source.mounts?.links.includes(path)
    ? 'create the archive with "tar -h"'
    : parentPartition === undefined
      ? directoryHint(source, first, options)
      : segmentHint(parentPartition, findUnreadOffsets(first)?.from ?? 0n)
  return elsewhereOmissions(
    skippedEntryNotes(fs, unread, command),
    hint,
    options,
    toDisplayText(fs, path),
  )
}

/**
 * Words the hint on how to read the records from the offset `from` on, which are in a skipped file
 * of a partition directory.
 */
function segmentHint(parentPartition: PartitionPath, from: bigint): string {
  if (isRepairBackup(parentPartition))
    return `"kafkats copy ${shellQuoted(parentPartition.displayPath)} TOPIC-0" makes a partition of all records in this backup`
  const gzipped = findGzipped(parentPartition, { from, to: from + 1n })
  return gzipped === undefined
    ? `give the segment Kafka's name and form again, or move it out of ${parentPartition.displayPath}`
    : gunzipHint(parentPartition.displayPath, gzipped)
}

/** Words the hint on how to read the logs in a skipped directory. */
function directoryHint(
  { fs, named }: Source,
  { path, kind }: SkippedEntry,
  { needsPartitionNames = false }: ReadScope,
): string {
  if (kind === 'unreadable') return 'make it readable, or choose with --topic'
  const logDirs = named.filter((found) => found.kind === 'data-root')
  const taken = new Set(named.flatMap(partitionsAt).map(({ name }) => name))
  const logs = needsPartitionNames ? unreadLogsIn(fs, path, logDirs) : []
  const misnamed = logs.find(({ name, partition }) => partition < 0 || taken.has(name))
  if (misnamed === undefined) return 'name it too, or choose with --topic'
  const isInLogDir = logDirs.some(({ dir }) => dir === dirname(misnamed.dir))
  return `choose with --topic, or rename ${misnamed.displayPath} to TOPIC-0 with the name of a new topic${isInLogDir ? '' : ', and name it too'}`
}

/**
 * Returns one omission for the offsets in the range that are only in tiered storage, whose bucket
 * was not given. Returns none if there are no such offsets.
 */
export function remoteOmissions(
  partitions: readonly PartitionPath[],
  options: ReadScope,
): Omission[] {
  const tiered = partitions.filter((each) => needsRemote(each, options.range ?? {}))
  return elsewhereOmissions(remoteNotes(tiered, 'are left out'), REMOTE_HINT, options)
}

/**
 * Whether the range begins before the first local offset of a tiered partition. An explicit start
 * offset is not checked here, because the reader itself refuses to start at an offset that is not
 * on the disk.
 */
function needsRemote(
  partition: PartitionPath,
  { startAt = 'earliest', startTimestamp }: RequestedRange,
): boolean {
  if (startAt !== 'earliest') return false
  const { origin, node, dir, logNames } = partition
  const tiering = remoteOffsetsOf(node, dir, offsetOfFileName(logNames[0] ?? ''))
  // If the bucket was given, the offsets that it lacks are reported as damage when its segments are
  // joined to the local ones.
  if (tiering === undefined || origin.remotePart !== undefined) return false
  return startsBefore(partition, tiering.localLogStartOffset, startTimestamp)
}

/**
 * Whether a read from `timestamp` on begins before the record at `startOffset`. Without a
 * timestamp, the read begins at the log start, and the result is true.
 */
function startsBefore(
  { fs, dir }: PartitionPath,
  startOffset: bigint,
  timestamp: bigint | undefined,
): boolean {
  if (timestamp === undefined) return true
  const first = ifIntact(() => searchTime(readOnlyContext(fs, dir), 0n, { startOffset }).found)
  return first === undefined || timestamp < first.timestamp
}

/**
 * Combines the sentences in `texts` into one omission with the cause `elsewhere`. Returns none if
 * there are no sentences.
 */
export function elsewhereOmissions(
  texts: readonly string[],
  hint: string,
  { otherwise = '--skip-damaged takes only what is here' }: ReadScope,
  file?: string,
): Omission[] {
  if (texts.length === 0) return []
  const message = `the source is incomplete: ${texts.join('; ')}`
  return [
    omissionOf(
      new InvalidArgumentError(message, {
        file,
        hint: [hint, otherwise].filter(Boolean).join('; '),
      }),
      'elsewhere',
    ),
  ]
}

/**
 * Returns the partitions that are named as a whole. Files are left out, because a segment that is
 * named by itself lacks nothing.
 */
export function wholePartitionsIn(named: readonly ResolvedPath[]): readonly PartitionPath[] {
  return named.filter(({ kind }) => kind !== 'file').flatMap(partitionsAt)
}
