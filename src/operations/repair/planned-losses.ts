/**
 * Decides for which losses a repair needs the user's consent (`--accept-loss`). The repair has been
 * run in a trial, which keeps all changes in memory (storage/opening/trial.ts). Consent is needed
 * for valid records that recovery would remove, for lost offsets whose evidence the repair would
 * destroy, and for records that a mirror is meant to keep.
 */
import type { Absence } from '../../sources/losses/absence.ts'
import type { WriterLosses } from '../../sources/losses/writer-losses.ts'
import { snapshotCoveredOffset } from '../../sources/start-checks/metadata-files.ts'
import {
  type Consent,
  ensureLossAccepted,
  type LoadFinding,
  type Trial,
  type TrialResult,
} from '../../storage/index.ts'
import type { RepairResult, RepairTarget } from './result.ts'

/** The facts that a repair reports about the records it removes. */
export interface Removal {
  /** The log start offset after the repair. */
  readonly logStartOffset: bigint
  /**
   * The log start offset before the repair. A repair that shortens the log on purpose gives it, so
   * that the result can say which records are removed.
   */
  readonly logStartOffsetBefore?: bigint
  /**
   * The findings of opening the log for writing. It is absent if the repair may not change any
   * `.log` file.
   */
  readonly loaded?: readonly LoadFinding[]
  /**
   * Whether the user asked for the removal of everything that recovery removes while it opens the
   * log.
   */
  readonly isWanted?: boolean
  /**
   * Whether the user has asked for the removal of this range of lost offsets. A range that the log
   * start has passed needs no consent in any case.
   */
  readonly isRequested?: (absence: Absence) => boolean
  /**
   * Whether the repair removes records that a mirror is meant to keep. See
   * {@link RepairResult.takesKeptRecords}.
   */
  readonly takesKept?: boolean
}

/** The fields of a result that describe losses for which the user has not asked. */
type UnrequestedLosses = Pick<RepairResult, 'recordsRemoved' | 'lost' | 'takesKeptRecords'>

/**
 * Returns what a repair takes from a log beyond what the user has asked for, both as the result of
 * the trial and as fields for the repair's result.
 */
export function judgePlan(
  trial: Trial,
  { dir, displayPath }: RepairTarget,
  { loaded, isWanted, isRequested, logStartOffset, logStartOffsetBefore, takesKept }: Removal,
  losses: WriterLosses | undefined,
): TrialResult & { readonly unrequested: UnrequestedLosses } {
  const snapshotEndOffset = loaded && snapshotCoveredOffset(trial.fs, dir)
  // A cut is recovery's removal of the end of a log. It needs no consent if the user asked for it,
  // or if the repair changes no `.log` file.
  const isCutWanted = loaded === undefined || isWanted === true
  // A log start that moves exactly to the end of a loss has passed it only if it also passed intact
  // offsets on the way.
  const isPassed = ({ from, to }: Absence): boolean =>
    to < logStartOffset || (to === logStartOffset && from > (logStartOffsetBefore ?? to))
  // A range of lost offsets (an `Absence`) needs no consent if the log start has passed it, a KRaft
  // snapshot covers it, or the user has asked for its removal.
  const needsConsent = (each: Absence): boolean =>
    !isPassed(each) && each.to > (snapshotEndOffset ?? 0n) && isRequested?.(each) !== true
  const { logs, plannedLosses } = trial.judge({
    snapshotEndOffset,
    isCutWanted,
    lostOffsets: ([log]) => [
      { dir, lost: loaded && losses?.needingConsent(isCutWanted ? undefined : log, needsConsent) },
    ],
  })
  const lost = plannedLosses.flatMap((loss) => loss.lost ?? [])
  const unrequested = {
    ...(!isCutWanted && { recordsRemoved: logs[0]?.records ?? 0 }),
    ...(lost.length > 0 && { lost }),
    ...(takesKept === true && { takesKeptRecords: true as const }),
  }
  const mirrorLosses = takesKept === true ? [{ dir, records: 0, takesKeptRecords: true }] : []
  return {
    logs,
    plannedLosses: [...plannedLosses, ...mirrorLosses].map((loss) => ({
      ...loss,
      dir: displayPath,
    })),
    unrequested,
  }
}

/** Throws LossNotAcceptedError unless the user has accepted all losses of these plans. */
export function ensureAccepted(
  plans: readonly (UnrequestedLosses & Pick<RepairResult, 'partition'>)[],
  consent: Consent,
): void {
  const plannedLosses = plans.map(
    ({ partition: dir, recordsRemoved: records = 0, lost, takesKeptRecords }) => ({
      dir,
      records,
      lost,
      takesKeptRecords,
    }),
  )
  ensureLossAccepted(plannedLosses, consent)
}
