import { StorageIoError } from '../../base/errors.ts'
import type { AppendTotals, Log } from '../../storage/index.ts'

/** Removes the records of an append from a log that is still open, and returns the totals of what stays. A failing disk keeps them. */
export function takeBack(log: Log, totals: AppendTotals): AppendTotals {
  if (totals.firstOffset === null || !log.isOpen) return totals
  try {
    log.truncateTo(totals.firstOffset)
  } catch (error) {
    if (error instanceof StorageIoError) return totals
    throw error
  }
  const nothing = { records: 0, batches: 0, bytes: 0, segmentsRolled: 0 }
  return {
    ...totals,
    ...nothing,
    firstOffset: null,
    lastOffset: null,
    logEndOffset: log.logEndOffset,
  }
}
