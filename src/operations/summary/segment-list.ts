import { dirname, resolve } from 'node:path'
import { KafkatsError } from '../../base/errors.ts'
import { findSegments, type SegmentFiles } from '../../sources/locate/segment-files.ts'
import type { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions, walkToEnd } from '../../sources/operation.ts'
import { segmentStats, type SegmentStats } from './segment-stats.ts'
import { type RowName, rowNamer } from './row-names.ts'

/** A result for each partition, of the segments that a source names. */
export interface SegmentSummaries<R> {
  readonly results: readonly R[]
  /** A log directory or several paths were named, however many partitions they hold. */
  readonly isList: boolean
  /** What could not be read; the results hold the rest. */
  readonly errors: readonly KafkatsError[]
}

export interface PartitionSegments extends RowName {
  readonly segments: readonly SegmentStats[]
}

export interface SizedSegment extends SegmentFiles {
  /** Of the log, in bytes. */
  readonly size: number
}

/** Index files whose log is gone are not segments. Notes what is left out. */
export function segmentsOfSource(source: Source): {
  readonly segments: readonly SizedSegment[]
  readonly isList: boolean
  readonly errors: KafkatsError[]
} {
  const { fs, paths, logPaths } = source
  const errors: KafkatsError[] = []
  const found = logPaths.flatMap((path) => findSegments(fs, path, errors))
  source.noteLeftOut()
  // A link that leads to a partition elsewhere gives a list too, and programs rely on the shape.
  const named = resolve(paths[0] ?? '')
  const isElsewhere = ({ folder }: SegmentFiles): boolean =>
    ![named, dirname(named)].includes(resolve(folder))
  const isList = source.isList || (source.topic === undefined && found.some(isElsewhere))
  const segments = found.flatMap((each) => {
    const size = fs.stat(each.log)?.size
    return size === undefined ? [] : { ...each, size }
  })
  return { segments, isList, errors }
}

/** Where the intact segments end that a summary has walked, by absolute directory. */
export class WalkedEnds extends Map<string, Map<bigint, bigint>> {
  add({ folder, baseOffset }: SegmentFiles, lastOffset: bigint | null): void {
    const ends = this.get(resolve(folder)) ?? new Map<bigint, bigint>()
    this.set(
      resolve(folder),
      ends.set(baseOffset, lastOffset === null ? baseOffset : lastOffset + 1n),
    )
  }
}

/** A row for each segment, from the headers of its batches. */
export async function listSegments(
  source: Source,
  options: OperationOptions,
): Promise<SegmentSummaries<PartitionSegments>> {
  const { segments, isList, errors } = segmentsOfSource(source)
  const totalBytes = segments.reduce((sum, { size }) => sum + size, 0)
  const byFolder = new Map<string, SegmentStats[]>()
  const ends = new WalkedEnds()
  let done = 0
  for (const segment of segments) {
    try {
      const walk = countedAfter(done, segmentStats(source.fs, segment))
      const { stats, error } = await walkToEnd(walk, { ...options, totalBytes })
      const rows = byFolder.get(segment.folder) ?? []
      rows.push(stats)
      byFolder.set(segment.folder, rows)
      if (error !== undefined) errors.push(error)
      else ends.add(segment, stats.lastOffset)
    } catch (error) {
      // One segment that cannot be read costs its own row.
      if (!(error instanceof KafkatsError)) throw error
      errors.push(error)
    }
    done += segment.size
  }
  source.checkChosenLogs(ends)
  const nameOf = rowNamer(source, [...byFolder.keys()])
  const results = [...byFolder].map(([folder, rows]) => ({
    ...nameOf(folder),
    segments: rows,
  }))
  return { results, isList, errors }
}
