/** Makes the omissions for records that a read needs of a bucket, or of files that it passes over. */
import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { REMOTE_HINT, remoteNotes } from '../../internal-topics/placement/notes.ts'
import { remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'
import { offsetOfFileName, parsePartitionFolder } from '../../storage/index.ts'
import { type Omission, omissionOf } from '../omission.ts'
import { readOnlyContext } from '../scan/partition-walk.ts'
import { searchTime } from '../scan/time-search.ts'
import { findGzipped, gunzipHint } from '../losses/gzipped-segments.ts'
import { passedOverNotes, type TakingCommand } from './passed-over-note.ts'
import { findPassedOver, type PassedOver } from './passed-over.ts'
import { isRepairBackup } from './repair-backup.ts'
import { type PartitionPath, type ResolvedPath, shownOn } from './resolve-path.ts'
import { partitionsAt, type Source } from './source.ts'
import { findUnreadOffsets, holdsUnreadLog, unreadLogsIn } from './unread-records.ts'

/** The records that are read of each partition; all by default. */
export interface ReadRange {
  readonly startAt?: bigint | 'earliest' | 'latest' | undefined
  readonly startTimestamp?: bigint | undefined
  readonly endOffset?: bigint | undefined
  readonly endTimestamp?: bigint | undefined
}

/** What a command reads of its source. */
export interface Reading {
  /** The partitions that are read; the chosen ones by default. */
  readonly read?: readonly PartitionPath[]
  /** Logs in the named directories that the command takes by itself. */
  readonly taken?: readonly PartitionPath[]
  readonly range?: ReadRange | undefined
  /** How the user tells the command that the part will do. It ends the hint. */
  readonly otherwise?: string
  /** The command takes the topic and the partition of each log from its name. */
  readonly needsPartitionNames?: boolean
}

/** The omissions of a range of one partition, for a reader that learns its range only after the survey. */
export function omissionsInRange(
  source: Source,
  partition: PartitionPath,
  range: ReadRange,
): Omission[] {
  const unread = source.passedOver.filter(
    (each) => each.around?.dir === partition.dir && isInRange(each, range),
  )
  return [...remoteOmissions([partition], { range }), ...unreadOmissions(source, unread, {})]
}

/** What is passed over, and has records of the answer. A directory that is not named like a partition is of no chosen topic. */
export function unreadIn(
  source: Source,
  { read, taken = [], range = {} }: Reading,
): readonly PassedOver[] {
  const { fs, topics, named, chooses } = source
  const passedOver = [...source.passedOver, ...findPassedOver({ fs, paths: [], named: [] }, taken)]
  if (passedOver.length === 0) return []
  const dirs = new Set([...(read ?? wholeIn(source.best())), ...taken].map(({ dir }) => dir))
  const roots = named
    .filter((found) => found.kind === 'data-root')
    .map((root) => ({ ...root, partitions: [...root.partitions, ...taken] }))
  return passedOver.filter((each) => {
    const { path, kind, around } = each
    if (around !== undefined) return dirs.has(around.dir) && isInRange(each, range)
    const partition = kind === 'unreadable' ? parsePartitionFolder(basename(path)) : undefined
    // The metadata log tells more of a partition that it knows.
    if (partition !== undefined && roots.some(({ node }) => node.absenceOf(partition))) return false
    const isChosen = partition === undefined ? topics === undefined : chooses(partition)
    return (
      isChosen && !taken.some(({ dir }) => dir === resolve(path)) && holdsUnreadLog(each, roots)
    )
  })
}

function isInRange(
  file: PassedOver,
  { startAt = 'earliest', startTimestamp, endOffset }: ReadRange,
): boolean {
  const { from, to } = findUnreadOffsets(file) ?? {}
  if (file.around === undefined || from === undefined || from >= (endOffset ?? from + 1n))
    return false
  if (to === undefined) return true
  if (startAt !== 'earliest') return startAt !== 'latest' && startAt < to
  return startsBefore(file.around, to, startTimestamp)
}

export function unreadOmissions(
  source: Source,
  unread: readonly PassedOver[],
  options: Reading,
  command?: TakingCommand,
): Omission[] {
  const { fs } = source
  const [first] = unread
  if (first === undefined) return []
  const { around, path } = first
  const hint = source.mounts?.links.includes(path)
    ? 'create the archive with "tar -h"'
    : around === undefined
      ? directoryHint(source, first, options)
      : segmentHint(around, findUnreadOffsets(first)?.from ?? 0n)
  return elsewhere(passedOverNotes(fs, unread, command), hint, options, shownOn(fs, path))
}

/** How a command gets the records from an offset on, which are in a file that it has passed over in a partition. */
function segmentHint(around: PartitionPath, from: bigint): string {
  if (isRepairBackup(around))
    return `"kafkats copy ${shellQuoted(around.shown)} TOPIC-0" makes a partition of all records in this backup`
  const gzipped = findGzipped(around, { from, to: from + 1n })
  return gzipped === undefined
    ? `give the segment Kafka's name and form again, or move it out of ${around.shown}`
    : gunzipHint(around.shown, gzipped)
}

/** How a command gets the logs of a directory that it has passed over. */
function directoryHint(
  { fs, named }: Source,
  { path, kind }: PassedOver,
  { needsPartitionNames = false }: Reading,
): string {
  if (kind === 'unreadable') return 'make it readable, or choose with --topic'
  const roots = named.filter((found) => found.kind === 'data-root')
  const taken = new Set(named.flatMap(partitionsAt).map(({ name }) => name))
  const logs = needsPartitionNames ? unreadLogsIn(fs, path, roots) : []
  const misnamed = logs.find(({ name, partition }) => partition < 0 || taken.has(name))
  if (misnamed === undefined) return 'name it too, or choose with --topic'
  const isInRoot = roots.some(({ dir }) => dir === dirname(misnamed.dir))
  return `choose with --topic, or rename ${misnamed.shown} to TOPIC-0 with the name of a new topic${isInRoot ? '' : ', and name it too'}`
}

/** The omission of the offsets in a range that are only in a bucket which was not given; none if there are no such offsets. */
export function remoteOmissions(
  partitions: readonly PartitionPath[],
  options: Reading,
): Omission[] {
  const tiered = partitions.filter((each) => needsRemote(each, options.range ?? {}))
  return elsewhere(remoteNotes(tiered, 'are left out'), REMOTE_HINT, options)
}

/** A reader itself refuses to start at an offset that is not on the disk. */
function needsRemote(
  partition: PartitionPath,
  { startAt = 'earliest', startTimestamp }: ReadRange,
): boolean {
  if (startAt !== 'earliest') return false
  const { origin, node, dir, logNames } = partition
  const tiering = remoteOffsetsOf(node, dir, offsetOfFileName(logNames[0] ?? ''))
  // What a given bucket lacks is reported as damage where its segments are joined.
  if (tiering === undefined || origin.remotePart !== undefined) return false
  return startsBefore(partition, tiering.localLogStartOffset, startTimestamp)
}

/** Whether a read from a time on begins before the record at an offset. */
function startsBefore(
  { fs, dir }: PartitionPath,
  startOffset: bigint,
  timestamp: bigint | undefined,
): boolean {
  if (timestamp === undefined) return true
  const first = ifIntact(() => searchTime(readOnlyContext(fs, dir), 0n, { startOffset }).found)
  return first === undefined || timestamp < first.timestamp
}

/** One omission for all sentences; none without a sentence. */
export function elsewhere(
  texts: readonly string[],
  hint: string,
  { otherwise = '--skip-damaged takes only what is here' }: Reading,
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

/** A segment that is named by itself lacks nothing. */
export function wholeIn(named: readonly ResolvedPath[]): readonly PartitionPath[] {
  return named.filter(({ kind }) => kind !== 'file').flatMap(partitionsAt)
}
