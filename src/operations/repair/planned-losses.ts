/** What the plan of a repair needs consent for. */
import type { Absence } from '../../sources/losses/absence.ts'
import type { WriterLosses } from '../../sources/losses/writer-losses.ts'
import { heldBySnapshot } from '../../sources/start-checks/metadata-files.ts'
import {
  type Consent,
  ensureLossAccepted,
  type LoadFinding,
  type Trial,
  type TrialResult,
} from '../../storage/index.ts'
import type { RepairResult, RepairTarget } from './result.ts'

/** What some work says of the records that it removes. */
export interface Removal {
  readonly logStartOffset: bigint
  /** Given by work that shortens the log, so that the result says which records go. */
  readonly logStartOffsetBefore?: bigint
  /** What opening the log for writing found; absent if no log may change. */
  readonly loaded?: readonly LoadFinding[]
  /** All that opening the log removes was to go anyway. */
  readonly isWanted?: boolean
  /** Whether the user has named lost offsets for removal. Those that the log start has passed always count. */
  readonly names?: (absence: Absence) => boolean
  /** See {@link RepairResult.takesKeptRecords}. */
  readonly takesKept?: boolean
}

type Unnamed = Pick<RepairResult, 'recordsRemoved' | 'lost' | 'takesKeptRecords'>

/** What a plan takes from a log beyond what its user has named. */
export function judgePlan(
  trial: Trial,
  { dir, shown }: RepairTarget,
  { loaded, isWanted, names, logStartOffset, logStartOffsetBefore, takesKept }: Removal,
  losses: WriterLosses | undefined,
): TrialResult & { readonly unnamed: Unnamed } {
  const heldBelow = loaded && heldBySnapshot(trial.fs, dir)
  const isCutWanted = loaded === undefined || isWanted === true
  // A start that had no intact segment to pass has only reached the loss.
  const isPassed = ({ from, to }: Absence): boolean =>
    to < logStartOffset || (to === logStartOffset && from > (logStartOffsetBefore ?? to))
  const isAsked = (each: Absence): boolean =>
    !isPassed(each) && each.to > (heldBelow ?? 0n) && names?.(each) !== true
  const { logs, plannedLosses } = trial.judge({
    heldBelow,
    isCutWanted,
    lostOffsets: ([log]) => [
      { dir, lost: loaded && losses?.needingConsent(isCutWanted ? undefined : log, isAsked) },
    ],
  })
  const lost = plannedLosses.flatMap((loss) => loss.lost ?? [])
  const unnamed = {
    ...(!isCutWanted && { recordsRemoved: logs[0]?.records ?? 0 }),
    ...(lost.length > 0 && { lost }),
    ...(takesKept === true && { takesKeptRecords: true as const }),
  }
  const kept = takesKept === true ? [{ dir, records: 0, takesKeptRecords: true }] : []
  return {
    logs,
    plannedLosses: [...plannedLosses, ...kept].map((loss) => ({ ...loss, dir: shown })),
    unnamed,
  }
}

/** Throws LossNotAcceptedError unless the options accept all that the plans put at stake. */
export function ensureAccepted(
  plans: readonly (Unnamed & Pick<RepairResult, 'partition'>)[],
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
