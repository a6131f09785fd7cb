/**
 * Counts records for `read --count` and for the checks that need only a number. Worker threads may
 * count pieces, which are byte ranges of a partition (read/pieces/pieces.ts).
 */
import { consume, type ConsumeOptions } from './consume.ts'
import { isBatchDamage } from './damage.ts'
import { openSelected } from './last/last-matches.ts'
import type { OutputJob, PieceOutput } from './pieces/piece-cut.ts'
import type { PartitionSource, SourceSelection } from './partition-source.ts'
import { selectedCountOf } from './selection/selected-records.ts'
import { omissionOf } from '../sources/omission.ts'

const COUNT_JOB: OutputJob = { kind: 'count' }

/**
 * Counts the selected records of all sources. A batch whose records are all selected is counted by
 * its header, after its checksum was checked. Damage ends only the count of its own partition, and
 * is reported to `onOmission`.
 */
export async function countSelectedRecords(
  sources: readonly PartitionSource[],
  options: Omit<ConsumeOptions, 'take' | 'takeWindow' | 'follow'> & {
    readonly selection: SourceSelection
    /** The maximum number of records to count in one partition. */
    readonly maxRecords: number
    /** The maximum number of records to count in all partitions together. */
    readonly maxTotal: number
  },
): Promise<number> {
  const { selection, maxTotal, onOmission } = options
  // `count` and `maxRecords` are those of the partition that is being counted.
  let [total, count, maxRecords] = [0, 0, 0]
  const output: PieceOutput = {
    sizing: { scale: 1 },
    job: () => COUNT_JOB,
    // A worker's count is taken only below the limit. The piece that reaches the limit is read
    // here.
    accepts: ({ records }) => count + records < maxRecords,
  }
  for (const source of sources) {
    if (total >= maxTotal) break
    maxRecords = Math.min(options.maxRecords, maxTotal - total)
    count = 0
    const pass = await openSelected(source, { ...selection, output })
    try {
      await consume(pass, source, {
        ...options,
        take: (selected) =>
          (count += selected.count ?? selectedCountOf(selected.records())) < maxRecords,
        takePiece: ({ records }) => (count += records) < maxRecords,
        // A window (many batches at once) is used only with a filter. Otherwise the batch headers
        // give the counts.
        takeWindow:
          selection.filter &&
          ((window) => (count += window.count(maxRecords - count)) < maxRecords),
      })
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      await onOmission(omissionOf(error))
    } finally {
      pass.close()
    }
    total += Math.min(count, maxRecords)
  }
  return total
}
