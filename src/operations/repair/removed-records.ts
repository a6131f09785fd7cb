/**
 * Works out which offsets `truncate` or `retain` removes from a log, and how many records they
 * hold, for the result of the repair.
 */
import { join } from 'node:path'
import { isDataError } from '../../base/machine-failure.ts'
import { type FileSystem, logFileName, segmentBases } from '../../storage/index.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import type { RemovedRecords, RepairResult } from './result.ts'
import { logPlace } from '../../sources/locate/log-place.ts'

/**
 * The largest total size of segments whose records are counted. Removing segments takes no time,
 * and an operator whose disk is full should not have to wait until they have been read.
 */
const MAX_COUNTED_BYTES = 1024 ** 3

export interface LogStartAndEnd {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

/**
 * Returns the offsets that a log loses at its start, or otherwise at its end, without a record
 * count. Returns undefined if it loses none.
 */
export function removedOffsets(
  before: LogStartAndEnd,
  after: LogStartAndEnd,
): RemovedRecords | undefined {
  const losesEnd = after.logStartOffset <= before.logStartOffset
  const start =
    losesEnd && after.logEndOffset > before.logStartOffset
      ? after.logEndOffset
      : before.logStartOffset
  const end = losesEnd ? before.logEndOffset : after.logStartOffset
  if (end <= start) return undefined
  return { firstOffset: start, lastOffset: end - 1n, records: null }
}

/**
 * Returns the planned result with the number of records that it removes. Call it before the repair,
 * while the records are still on the disk.
 */
export function withRecordCount(fs: FileSystem, dir: string, plan: RepairResult): RepairResult {
  const { removed } = plan
  if (removed === undefined) return plan
  const records = countRecords(fs, dir, removed.firstOffset, removed.lastOffset + 1n)
  return { ...plan, removed: { ...removed, records } }
}

/**
 * Counts the records from `startOffset` up to `endOffset`, which is excluded. Returns null if they
 * are damaged or too large to read.
 */
function countRecords(
  fs: FileSystem,
  dir: string,
  startOffset: bigint,
  endOffset: bigint,
): number | null {
  const bytes = segmentBases(fs, dir)
    .filter((base) => base >= startOffset && base < endOffset)
    .reduce((sum, base) => sum + (fs.stat(join(dir, logFileName(base)))?.size ?? 0), 0)
  if (bytes > MAX_COUNTED_BYTES) return null
  let pass: ReturnType<ListingReader['read']> | undefined
  try {
    pass = new ListingReader(logPlace({ fs, dir })).read({ startOffset, endOffset })
    let count = 0
    for (
      let event = pass.next();
      event !== undefined && event.kind !== 'tail';
      event = pass.next()
    ) {
      // A gap that a mirror has filled with placeholders has no records. Any other event that is
      // not a batch makes the count unknown.
      if (event.kind === 'gap' && event.isFilled === true) continue
      if (event.kind !== 'batch') return null
      count += event.count ?? [...event.records()].length
    }
    return count
  } catch (error) {
    if (isDataError(error)) return null
    throw error
  } finally {
    pass?.close()
  }
}
