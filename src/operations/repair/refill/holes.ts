/** Lists the places of a log that a repair may have to fill. */
import { highest } from '../../../base/collections/highest.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { LOG_SUFFIX, offsetsOfFiles } from '../../../storage/index.ts'
import type { Absence } from '../../../sources/losses/absence.ts'
import type { FormerLog } from '../../../sources/locate/former-log.ts'
import { MissingOffsets } from '../../../sources/losses/missing-offsets.ts'
import { backupFoldersOf, readManifest } from '../../../sources/locate/backup-manifests.ts'
import type { RepairOptions } from '../run.ts'
import type { Replica } from './replica.ts'
import type { Gap, Survey } from './survey.ts'

/** A gap, and what is known of it. At the log end, `to` is the offset that the log is proven to have reached. */
export interface Hole extends Readonly<Gap> {
  /** What may have removed offsets here on purpose. */
  readonly removal: 'erase' | 'compaction' | 'possible-compaction' | undefined
  /** Batches are missing beyond the damaged bytes, unless those hold all its offsets. */
  readonly isLoss: boolean
  /** The verdict on its offsets, unless it lies inside a segment. */
  readonly absence: Absence | undefined
  /** If the hole is the whole of a lost directory: the log whose segments and history it gets. */
  readonly model?: Replica
}

/** A log, and all that was found out about it. */
export interface Examined {
  readonly log: Replica
  readonly former: FormerLog
  readonly survey: Survey
  readonly options: Pick<RepairOptions, 'fs' | 'config'>
}

/** Whether a hole is to be filled. The others may be the work of compaction or `erase`. */
export function isDamage({ isLoss, position, end }: Hole): boolean {
  return isLoss || end > position
}

const REMOVALS = { certain: 'compaction', possible: 'possible-compaction' } as const

export function holesOf(examined: Examined): Hole[] {
  const { log, former, survey, options } = examined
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
    if (end <= position && to <= highest(from, former.logStartOffset)) return []
    const isActive = where === 'log-end' && from >= (former.cleanedTo ?? 0n)
    const compaction = isActive ? undefined : missing.compactionAt({ from, to })
    const isErased = erased.some((base) => base >= segment && base < to)
    // Filling offsets whose fate is unknown does harm only where compaction may have removed them.
    const isSpared =
      absence?.where === 'between' &&
      (absence.fate === 'removed' || (absence.fate === 'unknown' && compaction !== undefined))
    const removal = isErased ? 'erase' : compaction && REMOVALS[compaction]
    return [{ ...gap, to, removal, isLoss: where !== 'inside' && !isSpared, absence }]
  })
}

/** The gap before the first segment, or in place of all. It begins with the lost segment that held the log start offset. */
function gapAtStart({ log, former, survey }: Examined, start: Absence | undefined): Gap[] {
  const { logStartOffset, lostBases } = former
  const isEmpty = log.bases.length === 0
  const [listed, indexed] = [log.epochs[0]?.startOffset, lostBases[0]]
  const first = isEmpty ? (listed ?? indexed) : start?.from
  if (first === undefined) return []
  const kept = highest(first, logStartOffset)
  const from = lostBases.findLast((base) => base <= kept) ?? kept
  const bytes = { segment: from, position: 0, end: 0, isTail: false }
  const range = { from, to: start?.to ?? from, where: isEmpty ? 'log-end' : 'segment-end' } as const
  return [{ ...bytes, ...range, before: undefined, after: survey.first }]
}

/** The base offsets of the segments that `erase` has rewritten, as far as its backups still exist. */
export function erasedBases({ fs, dir }: Replica): readonly bigint[] {
  const files = backupFoldersOf(fs, dir)
    .map(({ path }) => ifIntact(() => readManifest(fs, path)))
    .flatMap((backup) => (backup?.command === 'erase' ? backup.files : []))
  return offsetsOfFiles(
    files.map(({ file }) => file),
    LOG_SUFFIX,
  )
}
