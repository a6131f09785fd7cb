import { basename } from 'node:path'
import { KafkatsError } from '../../base/errors.ts'
import type { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions } from '../../sources/operation.ts'
import { segmentStats, type SegmentStats } from './segment-stats.ts'
import type { RowName } from './row-names.ts'
import type { FileSystem } from '../../storage/index.ts'
import {
  segmentEndOffset,
  segmentsOfSource,
  type SegmentsSum,
  type SegmentSummaries,
  type SizedSegment,
  sumEachPartition,
} from './named-segments.ts'

export interface PartitionSegments extends RowName {
  readonly segments: readonly SegmentStats[]
}

/**
 * The work of the `segments` command: returns a row for each segment, from the headers of its
 * batches.
 */
export async function listSegments(
  source: Source,
  options: OperationOptions,
): Promise<SegmentSummaries<PartitionSegments>> {
  const { results, ...rest } = await sumEachPartition(
    source,
    segmentsOfSource(source),
    options,
    (fs, segments) => rowsOf(source, fs, segments),
  )
  return {
    ...rest,
    results: results.flatMap(({ result: segments, ...name }) =>
      segments.length === 0 ? [] : { ...name, segments },
    ),
  }
}

function* rowsOf(
  source: Source,
  fs: FileSystem,
  segments: readonly SizedSegment[],
): Generator<number, SegmentsSum<SegmentStats[]>, void> {
  const rows: SegmentStats[] = []
  const errors: KafkatsError[] = []
  const ends = new Map<bigint, bigint>()
  let done = 0
  for (const segment of segments) {
    try {
      const { stats, error } = yield* countedAfter(done, segmentStats(fs, segment))
      rows.push({ ...stats, file: basename(source.toDisplayText(segment.log)) })
      if (error !== undefined) errors.push(error)
      else ends.set(segment.baseOffset, segmentEndOffset(segment, stats.lastOffset))
    } catch (error) {
      // A segment that cannot be read loses only its own row.
      if (!(error instanceof KafkatsError)) throw error
      errors.push(error)
    }
    yield (done += segment.size)
  }
  return { result: rows, errors, ends }
}
