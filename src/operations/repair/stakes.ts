/** What the plan of a repair needs consent for. */
import type { Absence } from '../../sources/locate/losses/absence.ts'
import type { WriterLosses } from '../../sources/locate/losses/writer-losses.ts'
import { heldBySnapshot } from '../../sources/start-checks/metadata-files.ts'
import { ensureLossAccepted, type LoadFinding, lostRecords } from '../../storage/index.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import type { RoutineContext } from './routine.ts'

/** What the user has agreed to in advance. */
export interface Consent {
  /** Remove the valid records that follow damage, and give up lost offsets. */
  readonly acceptLoss?: boolean | undefined
  /** Remove those records, but still refuse a log that has lost offsets. */
  readonly acceptsCut?: boolean | undefined
}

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
}

/** What a plan takes from a log beyond what its user has named. */
export function unnamedLosses(
  { before, after, logEndOffset }: Pick<RoutineContext, 'before' | 'after' | 'logEndOffset'>,
  { dir }: RepairTarget,
  { loaded, isWanted, names, logStartOffset, logStartOffsetBefore }: Removal,
  losses: WriterLosses | undefined,
): Pick<RepairResult, 'recordsRemoved' | 'lost'> {
  if (loaded === undefined) return {}
  const held = heldBySnapshot(after, dir) ?? 0n
  const records = isWanted === true ? undefined : lostRecords(before, loaded, held).records
  const isCut = records === 0 && loaded.some(({ isLoss }) => isLoss)
  // A start that had no intact segment to pass has only reached the loss.
  const isPassed = ({ from, to }: Absence): boolean =>
    to < logStartOffset || (to === logStartOffset && from > (logStartOffsetBefore ?? to))
  const lost = losses?.atStake(
    isCut ? logEndOffset : undefined,
    (each) => !isPassed(each) && each.to > held && names?.(each) !== true,
  )
  return {
    ...(records !== undefined && { recordsRemoved: records }),
    ...(lost !== undefined && lost.length > 0 && { lost }),
  }
}

/** Throws LossNotAcceptedError unless the options accept all that the plans put at stake. */
export function ensureAccepted(
  plans: readonly Pick<RepairResult, 'partition' | 'recordsRemoved' | 'lost'>[],
  { acceptLoss, acceptsCut }: Consent,
): void {
  const stakes = plans.map(({ partition: dir, recordsRemoved = 0, lost }) => ({
    dir,
    records: acceptsCut === true ? 0 : recordsRemoved,
    lost,
  }))
  ensureLossAccepted(stakes, acceptLoss)
}
