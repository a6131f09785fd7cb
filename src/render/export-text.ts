import type { ExportResult } from '../operations/export/run.ts'
import { formatBytes, plural } from './format.ts'
import { escapeLine } from '../base/text/escape.ts'

/**
 * Returns the note that an export includes records of aborted or open transactions, or undefined if
 * it includes none.
 *
 * @param records the number of such records, or null if it is unknown
 */
export function uncommittedNote(records: number | null): string | undefined {
  if (records === 0) return undefined
  const leaveOut = '--isolation read_committed leaves them out'
  if (records === null) {
    return `some of the records may be of aborted or open transactions; ${leaveOut}`
  }
  const are = plural(records, 'record is', 'records are')
  return `${are} of aborted or open transactions; ${leaveOut}`
}

/** The human-readable result of an export to a file. */
export function exportText({ file, format, bytes, records, interrupted }: ExportResult): string {
  const count = plural(records, 'record')
  if (interrupted === true) return `Interrupted after ${count}\n`
  if (format === 'parquet' && bytes === 0) return `No new records for ${escapeLine(file)}\n`
  return `${count} to ${escapeLine(file)} (${formatBytes(bytes)})\n`
}
