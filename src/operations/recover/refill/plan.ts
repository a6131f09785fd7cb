/**
 * Plans the refill of one partition for `recover --from`. It finds the holes of the damaged log,
 * which are the places where batches are damaged or missing, and chooses batches from other copies
 * of the partition to fill them.
 *
 * A hole has the offsets `from` to `to` and the damaged bytes `position` to `end`. Its `Fill` has
 * the `runs` of batches to copy, the offsets that are still `lacking`, and those that the source
 * has `omitted` on purpose. A `PlacedBatch` is an intact batch with its position in its log.
 */
import { basename, dirname, join } from 'node:path'
import { firstAbove } from '../../../base/collections/binary-search.ts'
import { MAX_INT64 } from '../../../base/bytes/limits.ts'
import { OFFSETS_TOPIC } from '../../../kafka/internal-topics/internal-topics.ts'
import {
  checkpointedName,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type FileSystem,
  MIRROR_NAME,
  parsePartitionDir,
  updateCheckpoint,
} from '../../../storage/index.ts'
import { OffsetSet } from '../../repair/offset-set.ts'
import type { RepairOptions } from '../../repair/run-repair.ts'
import { batchRunOf } from './hole-layout.ts'
import { identityProblem } from './history.ts'
import { type Fill, HoleFiller } from './hole-filler.ts'
import { type Hole, holesOf, needsFilling } from './holes.ts'
import { haveSameRecords, type PlacedBatch, type LogCopy } from './log-copy.ts'
import { type LoneBatch, LogSurvey } from './survey.ts'
import type { OffsetRange } from '../../offset-range.ts'

/**
 * The repairs that other copies can make to a damaged log, and the damage that they cannot repair.
 */
export interface RefillPlan {
  /** The replacements for the damaged and missing parts, in the order of the log. */
  readonly fills: readonly Fill[]
  /** The lost offsets that no other log can supply. */
  readonly lacking: readonly OffsetRange[]
  /** The batches with a wrong leader epoch of which no other log has a correct copy. */
  readonly falseEpochs: readonly PlacedBatch[]
  /**
   * The gaps between segments that stay although another log has batches there, because their
   * offsets may have been removed on purpose.
   */
  readonly spared: readonly Hole[]
  /** The reasons why other logs were not used, one sentence for each. */
  readonly problems: readonly string[]
  /**
   * Whether every other log belongs to another partition, or has a different history where it is
   * needed.
   */
  readonly isUnrelated: boolean
  readonly hasTransactions: boolean
  /** Writes the side files that must be in place before the new segments are. */
  readonly prepare: (fs: FileSystem) => void
}

/**
 * Plans the refill of `log` from the logs that the user named. It reads the whole log, and the
 * others around its holes. Nothing is changed.
 */
export function planRefill(
  log: LogCopy,
  named: readonly LogCopy[],
  options: RepairOptions,
): RefillPlan {
  const given = named.filter((other) => !isMirrorsOwn(log, other))
  const others = given.filter((other) => identityProblem(log, other) === undefined)
  let survey = new LogSurvey(log)
  // A lone batch adjoins no other, so only another log can show that its offsets are wrong. The log
  // is then surveyed again, with such batches as damage.
  const misplaced = survey.loneBatches.filter((lone) => isMisplaced(lone, others))
  if (misplaced.length > 0)
    survey = new LogSurvey(
      log,
      misplaced.map(({ batch }) => batch),
    )
  const examined = { log, expectedLog: log.expectedLog, survey, options }
  const holes = holesOf(examined).filter(
    (hole) => !isCutInBatch(hole, others) && !isOnlyDoubted(hole, others),
  )
  const filler = new HoleFiller(examined, others, holes.filter(needsFilling))
  const holeFills = holes.filter(needsFilling).map((hole) => {
    const fill = filler.fill(hole)
    // The rest of the segment holds markers that an earlier repair put in place of lost ones. The
    // original batches replace those too.
    const replacesMarkers = hole.hasPlaceholders === true && fill.runs.length > 0
    return replacesMarkers ? { ...fill, end: log.sizeOf(hole.segment) } : fill
  })
  const lacking = OffsetSet.of(holeFills.flatMap((fill) => fill.lacking)).ranges()
  const falseEpochs: PlacedBatch[] = []
  // A batch with a doubtful leader epoch is replaced if another log has the same batch with a
  // different, plausible epoch.
  for (const batch of survey.doubtedEpochs) {
    const fill = withOthersEpoch(batch, others)
    if (fill === undefined && batch.hasFalseEpoch) falseEpochs.push(batch)
    if (fill?.runs.some(({ first }) => first.epoch !== batch.epoch) === true) holeFills.push(fill)
  }
  // A torn tail needs no fill, because recovery truncates it in place, unless its segment is
  // rewritten anyway.
  const rewrittenSegments = new Set(
    holeFills
      .filter(({ runs, isTail }) => runs.length > 0 || !isTail)
      .map(({ segment }) => segment),
  )
  const fills = holeFills.filter(
    ({ segment, position, end, runs, omitted }) =>
      runs.length > 0 ||
      omitted !== undefined ||
      (end > position && rewrittenSegments.has(segment)),
  )
  const copiesNothing = lacking.length > 0 && fills.every(({ runs }) => runs.length === 0)
  const isIntact = holeFills.length === 0 && falseEpochs.length === 0
  return {
    fills: fills.sort((a, b) => Number(a.segment - b.segment) || a.position - b.position),
    lacking,
    falseEpochs,
    spared: holes.filter(
      (hole) => !needsFilling(hole) && others.some((other) => firstBatchIn(other, hole)),
    ),
    problems: given.flatMap((other) => {
      const problem = identityProblem(log, other) ?? filler.problems.get(other)
      return problem === undefined ? [] : `${other.displayPath} ${problem}`
    }),
    // A mirror may have an earlier topic of the same name, which is an error only if the log needs
    // a repair.
    isUnrelated:
      given.some((other) => !isIntact || !isInMirror(other)) &&
      others.every((other) => copiesNothing && filler.diverged.has(other)),
    hasTransactions: survey.hasTransactions,
    prepare: (fs) => rewindCleaner(fs, log, fills),
  }
}

function isInMirror({ fs, dir }: LogCopy): boolean {
  return fs.exists(join(dirname(dir), MIRROR_NAME))
}

/**
 * Whether `other` is a mirror's own `__consumer_offsets`. Without `--internal`, a mirror writes
 * that log itself, so it is no copy of the cluster's.
 */
function isMirrorsOwn(log: LogCopy, other: LogCopy): boolean {
  const { topic } = parsePartitionDir(basename(other.dir)) ?? {}
  return topic === OFFSETS_TOPIC && other.topicId !== log.topicId && isInMirror(other)
}

/** Lowers the cleaner's checkpoint if a fill brings batches that are less compacted. */
function rewindCleaner(fs: FileSystem, { dir }: LogCopy, fills: readonly Fill[]): void {
  const [offset] = fills.flatMap(({ cleanedTo }) => cleanedTo ?? [])
  if (offset === undefined) return
  updateCheckpoint(
    fs,
    join(dirname(dir), CLEANER_OFFSET_CHECKPOINT_NAME),
    checkpointedName(basename(dir)),
    () => offset,
  )
}

function firstBatchIn(
  log: LogCopy,
  { from, to }: Pick<Hole, 'from' | 'to'>,
): PlacedBatch | undefined {
  const [first] = log.batches(from, to)
  return first
}

/**
 * Whether a hole can be ignored, because it is not known to be a loss and no source has batches in
 * it. Such offsets are filled if a source has them, but no source is required to.
 */
function isOnlyDoubted(hole: Hole, others: readonly LogCopy[]): boolean {
  if (hole.absence?.fate !== 'unknown' || hole.end > hole.position) return false
  return others.every((other) => firstBatchIn(other, hole) === undefined)
}

/**
 * Whether a hole at the log end is only the trace of a truncation inside a batch. A broker then
 * removes the whole batch, but still closes the log at the offset that it was given.
 */
function isCutInBatch(hole: Hole, others: readonly LogCopy[]): boolean {
  if (hole.where !== 'log-end' || hole.end > hole.position) return false
  const ends = others.flatMap((other) => firstBatchIn(other, hole)?.endOffset ?? [])
  return ends.length > 0 && ends.every((end) => end > hole.to)
}

/**
 * Whether a batch has a wrong base offset: another log has the same batch at other offsets, and no
 * log has it at the offsets that it claims.
 */
function isMisplaced({ batch, from }: LoneBatch, others: readonly LogCopy[]): boolean {
  const claimed = others.map((other) =>
    firstBatchIn(other, { from: batch.baseOffset, to: batch.endOffset }),
  )
  const isTwin = (other: PlacedBatch | undefined): boolean =>
    other?.baseOffset === batch.baseOffset && (other.isRewritten || haveSameRecords(batch, other))
  if (claimed.some(isTwin)) return false
  const segmentEnd = firstAbove(batch.replica.bases, batch.segment) ?? MAX_INT64
  return others.some((other) => {
    for (const each of other.batches(from, segmentEnd))
      if (haveSameRecords(batch, each)) return true
    return false
  })
}

/**
 * Returns a fill that replaces a batch by the same batch from a log in which its leader epoch is
 * plausible, or undefined if no log has one.
 */
function withOthersEpoch(batch: PlacedBatch, others: readonly LogCopy[]): Fill | undefined {
  const { segment, position, size, baseOffset, endOffset } = batch
  for (const other of others) {
    for (const twin of other.batches(baseOffset, endOffset)) {
      if (
        twin.baseOffset !== baseOffset ||
        !haveSameRecords(batch, twin) ||
        !other.hasPlausibleEpoch(twin)
      )
        continue
      return {
        segment,
        position,
        end: position + size,
        isTail: false,
        runs: [batchRunOf(twin, segment)],
        lacking: [],
      }
    }
  }
  return undefined
}
