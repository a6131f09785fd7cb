/**
 * Lists the holes of a log for `recover --from`. A hole is a place where batches are damaged or may
 * be missing: damaged bytes in a segment, or absent offsets between segments or at either end of
 * the log. Each hole comes with what is known about its cause, because offsets that compaction or
 * `erase` removed must not be filled.
 */
import { highest } from '../../../base/collections/highest.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { LOG_SUFFIX, offsetsOfFiles } from '../../../storage/index.ts'
import type { Absence } from '../../../sources/losses/absence.ts'
import type { ExpectedLog } from '../../../sources/locate/partition/expected-log.ts'
import { MissingOffsets } from '../../../sources/losses/missing-offsets.ts'
import {
  backupDirsOf,
  readBackupManifest,
} from '../../../sources/locate/partition/backup-manifests.ts'
import type { RepairOptions } from '../../repair/run-repair.ts'
import type { LogCopy } from './log-copy.ts'
import type { Gap, LogSurvey } from './survey.ts'

/**
 * A gap between intact batches, with what is known about its cause. It has the offsets `from` to
 * `to` and the damaged bytes `position` to `end` of `segment`, both without their ends. At the log
 * end, `to` is the offset that the log is proven to have reached.
 */
export interface Hole extends Readonly<Gap> {
  /** The operation that may have removed offsets here on purpose, or undefined if none can have. */
  readonly removal: 'erase' | 'compaction' | 'possible-compaction' | undefined
  /**
   * Whether batches are missing beyond the damaged bytes, unless those bytes turn out to hold all
   * offsets of the hole.
   */
  readonly isLoss: boolean
  /**
   * The verdict on whether the offsets are lost. It is undefined for a hole inside a segment, and
   * if no offset is absent.
   */
  readonly absence: Absence | undefined
  /**
   * The log whose segments and history are copied, if the hole stands for a whole lost partition
   * directory.
   */
  readonly model?: LogCopy
}

/**
 * A log with all that was found out about it: what its side files say that it held, and the gaps
 * that a walk over it found.
 */
export interface ExaminedLog {
  readonly log: LogCopy
  readonly expectedLog: ExpectedLog
  readonly survey: LogSurvey
  readonly options: Pick<RepairOptions, 'fs' | 'config'>
}

/** Whether a hole is to be filled. The other holes may be the work of compaction or `erase`. */
export function needsFilling({ isLoss, position, end }: Hole): boolean {
  return isLoss || end > position
}

const REMOVALS = { certain: 'compaction', possible: 'possible-compaction' } as const

export function holesOf(examined: ExaminedLog): Hole[] {
  const { log, expectedLog, survey, options } = examined
  const { lastRewritten = -1n } = survey
  const missing = new MissingOffsets(log, { config: options.config, lastRewritten })
  const erased = erasedBases(log)
  const start = missing.atStart()
  const absenceAt = (gap: Gap): Absence | undefined => {
    if (gap.where === 'log-end') return missing.atEnd(gap.from, gap.end > gap.position)
    if (gap.where === 'inside') return undefined
    return gap.to === log.bases[0] ? start : missing.between(gap)
  }
  return [...gapAtStart(examined, start), ...survey.gaps].flatMap((gap): Hole[] => {
    const { segment, position, end, from, where } = gap
    const absence = absenceAt(gap)
    const to = where === 'log-end' ? (absence?.to ?? from) : gap.to
    // A gap is no hole if it has no damaged bytes, and no absent offsets at or above the log start
    // offset.
    if (end <= position && to <= highest(from, expectedLog.logStartOffset)) return []
    // The cleaner has not reached the end of the log beyond its checkpoint (`cleanedTo`), so
    // compaction cannot explain a gap there.
    const isActive = where === 'log-end' && from >= (expectedLog.cleanedTo ?? 0n)
    const compaction = isActive ? undefined : missing.compactionAt({ from, to })
    const isErased = erased.some((base) => base >= segment && base < to)
    // A gap between segments is left alone if its offsets were removed on purpose. Filling offsets
    // whose fate is unknown does harm only where compaction may have removed them.
    const isSpared =
      absence?.where === 'between' &&
      (absence.fate === 'removed' || (absence.fate === 'unknown' && compaction !== undefined))
    const removal = isErased ? 'erase' : compaction && REMOVALS[compaction]
    return [{ ...gap, to, removal, isLoss: where !== 'inside' && !isSpared, absence }]
  })
}

/**
 * Returns the gap before the first segment, or for a log without segments the gap that stands for
 * all of them. It begins at the lost segment that held the log start offset.
 */
function gapAtStart({ log, expectedLog, survey }: ExaminedLog, start: Absence | undefined): Gap[] {
  const { logStartOffset, lostBases } = expectedLog
  const isEmpty = log.bases.length === 0
  // A log without segments began at its first leader epoch, or otherwise at the first segment of
  // which only an index is left (`lostBases`).
  const [listed, indexed] = [log.epochs[0]?.startOffset, lostBases[0]]
  const first = isEmpty ? (listed ?? indexed) : start?.from
  if (first === undefined) return []
  const firstUndeletedOffset = highest(first, logStartOffset)
  const from = lostBases.findLast((base) => base <= firstUndeletedOffset) ?? firstUndeletedOffset
  const bytes = { segment: from, position: 0, end: 0, isTail: false }
  const range = { from, to: start?.to ?? from, where: isEmpty ? 'log-end' : 'segment-end' } as const
  return [{ ...bytes, ...range, before: undefined, after: survey.first }]
}

/**
 * Returns the base offsets of the segments that `erase` has rewritten, as far as its backups still
 * exist.
 */
export function erasedBases({ fs, dir }: LogCopy): readonly bigint[] {
  const files = backupDirsOf(fs, dir)
    .map(({ path }) => ifIntact(() => readBackupManifest(fs, path)))
    .flatMap((backup) => (backup?.command === 'erase' ? backup.files : []))
  return offsetsOfFiles(
    files.map(({ file }) => file),
    LOG_SUFFIX,
  )
}
