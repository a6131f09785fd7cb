/**
 * Decides where each partition continues for `export --resume`. The exported file, or the newest
 * file of a directory, is the only state: each partition continues after its last row there. A
 * label is the name under which the file knows a partition.
 */
import { InvalidArgumentError, OffsetOutOfRangeError } from '../../base/errors.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import {
  derivedSource,
  type PartitionSource,
  type SourceSelection,
} from '../../read/partition-source.ts'
import type { ExportedRow } from './exported-row.ts'
import { UNLABELLED } from './exported-text-rows.ts'
import { requireNoLateCommit } from './late-commits.ts'
import {
  type ResumedPartition,
  type ComparisonOptions,
  type EarlierRows,
  replacedTopicError,
  requireSameEncodings,
  requireSameLogs,
  restartHint,
} from './same-log.ts'

export interface ResumeOptions extends ComparisonOptions {
  /**
   * Whether an earlier run finished, which means that it has also read the partitions that have no
   * rows.
   */
  readonly wasComplete: boolean
}

/**
 * Returns the sources, each changed to start at the first record that the file lacks. Offsets that
 * retention has deleted meanwhile cause a note. If they must have had selected records, they are
 * reported as an omission instead, which marks the export as incomplete (sources/omission.ts).
 *
 * Throws InvalidArgumentError for a file of other partitions or encodings, and the error of
 * {@link replacedTopicError} if the log is not the one that was exported.
 */
export async function resumedSources(
  given: readonly PartitionSource[],
  rows: EarlierRows,
  options: ResumeOptions,
): Promise<readonly PartitionSource[]> {
  const { path, isLabelled, wasComplete, onNote, selection } = options
  const sources = rows.hasLegacyLayout
    ? given.toSorted((a, b) => (a.name < b.name ? -1 : 1))
    : given
  // Several sources have the same name if they are segments of one partition.
  const byLabel = Map.groupBy(sources, ({ name }) => (isLabelled ? name : UNLABELLED))
  const absentLabels = [...rows.last.keys()].filter((label) => !byLabel.has(label))
  if (absentLabels.length > 0) {
    const text = `${path} holds records of ${namesText(absentLabels) || 'one partition'}, which ${absentLabels.length === 1 ? 'is' : 'are'} not among those to export`
    if (absentLabels.length === rows.last.size)
      throw new InvalidArgumentError(text, {
        hint: `name its topic or partition to continue it; ${restartHint(options)}`,
      })
    onNote(text)
  }

  requireSameEncodings(rows, options)

  // A source without an entry starts where the selection says, and `'latest'` means that it has
  // nothing to add.
  const starts = new Map<PartitionSource, bigint | 'latest'>()
  const exported: ResumedPartition[] = []
  // These are the ranges of offsets that have left the log since the last run. A `missed` one must
  // have had selected records, and a `doubtful` one may have.
  const deleted: Record<'missed' | 'doubtful', string[]> = { missed: [], doubtful: [] }
  const { startAt = 'earliest', endOffset } = selection
  const requestedStart = startAt === 'earliest' ? 0n : startAt
  for (const [label, partitionSources] of byLabel) {
    const last = rows.last.get(label)
    const next = last === undefined ? requestedStart : last.offset + 1n
    // A partition without rows starts as in a new export if the user asks for the log's end, or if
    // no earlier run has finished and so may not have reached it.
    if (next === 'latest' || (last === undefined && !wasComplete)) continue
    for (const source of partitionSources) {
      const start = await nearestStart(source, next, options)
      // The source ends before the offset to continue at. For an earlier segment that is normal,
      // but the partition's last source cannot end before a row that was exported.
      if (start < next) {
        if (last !== undefined && source === partitionSources.at(-1)) {
          throw replacedTopicError(
            `${source.name} ends at offset ${start}, but ${path} has its offset ${last.offset}`,
          )
        }
        starts.set(source, 'latest')
        continue
      }
      // The first source that reaches `next` is the one to continue in. If it begins later, the
      // offsets in between are gone.
      const deletedTo = endOffset !== undefined && endOffset < start ? endOffset : start
      if (deletedTo > next) {
        const kind = hadSelected(last, deletedTo, selection) ? 'missed' : 'doubtful'
        deleted[kind].push(`${next} to ${deletedTo - 1n} of ${source.name}`)
      }
      if (last !== undefined) exported.push({ source, label, last })
      if (last !== undefined || startAt !== 'earliest') starts.set(source, start)
      break
    }
  }
  await requireSameLogs(exported, rows, options)
  await requireNoLateCommit(exported, rows, options)
  for (const [kind, spans] of Object.entries(deleted)) {
    if (spans.length === 0) continue
    const lacks = kind === 'missed' ? 'lacks the' : 'may lack'
    const text = `the offsets ${namesText(spans)} are not in the log, and ${path} ${lacks} records that they had; the export continues after them. To miss none, export more often or raise the topic's retention`
    if (kind === 'missed') options.onOmission({ cause: 'lost', text })
    else onNote(text)
  }
  return sources.map((source) => {
    const start = starts.get(source)
    if (start === undefined) return source
    return derivedSource(source, { open: (own) => source.open({ ...own, startAt: start }) })
  })
}

/**
 * Whether the offsets between a partition's last row and `end` must have had records that belong in
 * the file. That is often uncertain, because the file does not show how far an earlier run read
 * beyond that row, or where a partition without rows began.
 */
function hadSelected(
  last: ExportedRow | undefined,
  end: bigint,
  selection: SourceSelection,
): boolean {
  const { filter, startTimestamp, endTimestamp, startAt } = selection
  if (last === undefined || (filter ?? startTimestamp ?? endTimestamp) !== undefined) return false
  if (typeof startAt === 'bigint' && startAt >= end) return false
  // The offset after a transactional record may be only its commit or abort marker.
  const markers = last.isTransactional === true ? 1n : 0n
  return end > last.offset + 1n + markers
}

/** Returns `offset`, clamped to the range from the log start offset to the log end offset. */
async function nearestStart(
  source: PartitionSource,
  offset: bigint,
  { selection: { startAt, corrects } }: ResumeOptions,
): Promise<bigint> {
  try {
    const pass = await source.open({ startAt: offset, startsInFile: true, corrects })
    pass.close()
    return offset
  } catch (error) {
    if (!(error instanceof OffsetOutOfRangeError)) throw error
    const { nearestOffset = offset } = error
    // Records that are only in remote storage still exist, so they are skipped only if `--offset`
    // says so.
    const isPassed =
      nearestOffset >= offset && typeof startAt === 'bigint' && startAt > nearestOffset
    return isPassed ? startAt : nearestOffset
  }
}
