/**
 * Describes a range of offsets that a log lacks, and words it for the user. The range's `fate` is
 * `lost` if files prove that the log had the records, `removed` if retention or compaction explains
 * it, and `unknown` otherwise. Its `evidence` names the fact that decided this
 * (storage/segments/loss-rules.ts).
 */
import { highest, lowest } from '../../base/collections/highest.ts'
import { CorruptBatchError, type KafkatsError } from '../../base/errors.ts'
import { offsetsAre } from '../finding.ts'
import { type FileSystem, hasMounts, refillHint, type LossVerdict } from '../../storage/index.ts'
import { findGzipped, gunzipHint } from './gzipped-segments.ts'

/** A range of offsets that includes `from` and excludes `to`. */
export interface OffsetSpan {
  readonly from: bigint
  readonly to: bigint
}

/** A range of offsets that no segment of a log has, with the verdict of `MissingOffsets` on it. */
export interface Absence extends OffsetSpan, Omit<LossVerdict, 'evidence'> {
  /**
   * The fact on which the verdict rests. `mirror` comes only from `OmittedOffsets`
   * (sources/losses/mirror-gaps.ts).
   */
  readonly evidence: LossVerdict['evidence'] | 'mirror'
  /**
   * Whether the offsets lie before the first segment, between two segments, or after the last
   * batch.
   */
  readonly where: 'start' | 'between' | 'end'
  /**
   * The file name or pattern to give to `gunzip`, if a segment with these offsets was gzipped in
   * place. See {@link findGzipped}.
   */
  readonly gzipped?: string
}

const REASONS: Readonly<Record<Absence['evidence'], string>> = {
  'log-start': 'the local log begins after them',
  compaction: 'the log is compacted there',
  index: 'an index names them, and no segment has them',
  epochs: 'the leader epochs begin before the first segment, which retention does not leave behind',
  'epochs-alone':
    'the leader epochs begin before the first segment, as they also do with tiered storage',
  policy: 'no segment has them, and the topic is not compacted',
  snapshot: 'no segment has them, and a producer snapshot shows that one began there',
  replica: 'no segment has them, and nothing says that the topic is compacted',
  gap: 'no segment has them, and nothing shows whether compaction has removed them',
  mark: 'no segment has them, and an earlier repair or copy has accepted the gap',
  chosen: 'the named files have a gap there',
  cleaning: 'no segment has them, but a compaction that has not finished may have removed them',
  conflict:
    'no segment has them, and the gaps nearby do not show whether compaction has removed them',
  closed: 'the log had reached them when it was closed or flushed',
  'cut-in-batch': 'the log was closed after them, as it also is after a truncation inside a batch',
  'high-watermark': 'the checkpointed high watermark counts them as committed',
  directory: 'its whole log is gone, though retention may have removed its start before',
  mirror: 'the mirror lacks them, and the cluster has deleted them',
}

const GZIPPED_REASON = 'a segment with them is gzipped, and a broker would not read it'

/** Words an absence, such as `offsets 5 to 9 are lost from orders-0: …`. */
export function absenceText(absence: Absence, name?: string): string {
  const { from, to } = absence
  const what = fateText(absence)
  const reason =
    to - from > 1n ? absenceReasonOf(absence) : absenceReasonOf(absence).replaceAll('them', 'it')
  return `${offsetsAre(from, to - 1n, what)}${name === undefined ? '' : ` from ${name}`}: ${reason}`
}

/** Words the fate of the offsets, such as `possibly lost`. */
export function fateText({ fate, evidence, gzipped }: Absence): string {
  if (evidence === 'chosen' || gzipped !== undefined) return 'absent'
  return fate === 'unknown' ? 'possibly lost' : fate
}

export function absenceReasonOf({
  evidence,
  gzipped,
}: Pick<Absence, 'evidence' | 'gzipped'>): string {
  return gzipped === undefined ? REASONS[evidence] : GZIPPED_REASON
}

/** Returns the absence with `gzipped` set if a gzipped segment has some of its offsets. */
export function withGzipped(log: Parameters<typeof findGzipped>[0], absence: Absence): Absence {
  const gzipped = absence.fate === 'removed' ? undefined : findGzipped(log, absence)
  return gzipped === undefined ? absence : { ...absence, gzipped }
}

/**
 * Words the hint for an absence that can be repaired without a replica, which is so for a gzipped
 * segment. Returns undefined for any other.
 */
export function findOwnHint(
  dir: string,
  { gzipped }: Pick<Absence, 'gzipped'>,
): string | undefined {
  return gzipped === undefined ? undefined : gunzipHint(dir, gzipped)
}

/** Words an absence as a note. A note has no separate hint, so the hint is appended to the text. */
export function absenceNote(absence: Absence, dir: string): string {
  const hint = findOwnHint(dir, absence)
  return absenceText(absence, dir) + (hint === undefined ? '' : `; ${hint}`)
}

/**
 * Returns the part of an absence that a command must report if it reads the offsets from `from` up
 * to `to`, which is excluded. Returns none if the ranges do not overlap, or if the offsets were
 * removed on purpose.
 */
export function reportedPart(
  absence: Absence | undefined,
  { from = 0n, to }: { readonly from?: bigint | undefined; readonly to?: bigint | undefined } = {},
): Absence[] {
  if (absence === undefined || absence.fate === 'removed') return []
  const first = highest(absence.from, from)
  const end = lowest(absence.to, to)
  return first < end ? [{ ...absence, from: first, to: end }] : []
}

/** A partition directory as the user wrote it, and its file system. */
interface DisplayedLog {
  readonly displayPath: string
  readonly fs: FileSystem
}

/**
 * Creates the error for lost offsets. The hint on repairing them is left out for a bucket or an
 * archive, where nothing can be repaired, and for offsets that a mirror has missed.
 */
export function absenceError({ displayPath, fs }: DisplayedLog, absence: Absence): KafkatsError {
  const hint = findOwnHint(displayPath, absence)
  return new CorruptBatchError(absenceText(absence, displayPath), {
    file: displayPath,
    kafkaError: undefined,
    ...(!hasMounts(fs) &&
      absence.evidence !== 'mirror' &&
      (hint === undefined ? refillHint([displayPath]) : { hint })),
  })
}
