/**
 * The common frame of the commands that sum up segments, `segments` and `stats`. It lists the
 * segments that the user's paths name, and runs a summary over those of each partition.
 */
import { basename } from 'node:path'
import { type KafkatsError, NotAPartitionError } from '../../base/errors.ts'
import {
  findSegments,
  type SegmentPaths,
  segmentPathsIn,
} from '../../sources/locate/files/segment-paths.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { countedAfter, type WalkOptions, walkToEnd } from '../../sources/operation.ts'
import { type RowName, rowNamer } from './row-names.ts'
import {
  type ListedPartition,
  onListing,
  PartitionDeletedError,
  walkOnListing,
} from '../../sources/locate/partition/live-partition.ts'
import { PinnedTopics, WHOLE_LOG } from '../../sources/locate/partition/pinned-topics.ts'
import type { Absence } from '../../sources/losses/absence.ts'
import { MissingOffsets, type SegmentEnds } from '../../sources/losses/missing-offsets.ts'
import {
  type FilePath,
  type PartitionPath,
  resolveEach,
} from '../../sources/locate/resolve-path.ts'
import { collectDataError } from '../../sources/collect-data-error.ts'
import type { FileSystem } from '../../storage/index.ts'
import { reportAbsences } from '../../sources/losses/loss-report.ts'
import { survey } from '../../sources/locate/survey.ts'
import { readOrOmit } from '../../sources/omission.ts'

/** The results of a summary, one for each partition. */
export interface SegmentSummaries<R> {
  readonly results: readonly R[]
  /** Whether a log directory or several paths were named, however many partitions they hold. */
  readonly isList: boolean
  /** The errors for what could not be read. The results cover the rest. */
  readonly errors: readonly KafkatsError[]
}

export interface SizedSegment extends SegmentPaths {
  /** The size of the `.log` file, in bytes. */
  readonly size: number
}

/** The segments of one partition that a source names. */
export interface NamedSegments {
  readonly partition: ListedPartition
  /** The segments as they were when the command began. */
  readonly segments: readonly SizedSegment[]
  /** Whether the partition's directory was named, and not single files. */
  readonly isWhole: boolean
}

export interface SegmentsOfSource extends Pick<SegmentSummaries<never>, 'isList'> {
  readonly named: readonly NamedSegments[]
  readonly totalBytes: number
  readonly errors: KafkatsError[]
}

/**
 * Lists the segments that a source names, by partition, and notes what is left out. An index file
 * whose log is gone is not a segment.
 */
export function segmentsOfSource(source: Source, logTargets = source.logTargets): SegmentsOfSource {
  const { fs } = source
  const errors: KafkatsError[] = []
  const byDir = new Map<string, NamedSegments>()
  // This adds all segments of a partition, or only that of `file`. It returns false if there is no
  // segment.
  const add = (path: PartitionPath, file?: FilePath): boolean => {
    const known = byDir.get(path.displayPath)
    if (known?.isWhole === true) return true
    try {
      const named = file && findSegments(fs, file.displayPath)
      return onListing(known?.partition ?? path, (partition) => {
        const files = named ?? segmentPathsIn(partition.fs, partition.displayPath)
        const segments = [
          ...(named === undefined ? [] : (known?.segments ?? [])),
          ...withSizes(partition.fs, files),
        ]
        byDir.set(path.displayPath, { partition, segments, isWhole: named === undefined })
        return files.length > 0
      })
    } catch (error) {
      if (!(error instanceof PartitionDeletedError && source.isList)) throw error
      byDir.delete(path.displayPath)
      source.note(error.message)
      return true
    }
  }
  for (const found of resolveEach(logTargets, fs)) {
    const isLogDir = found.kind === 'data-root'
    const addOne = (path: PartitionPath): boolean =>
      isLogDir
        ? (collectDataError(errors, () => add(path)) ?? true)
        : add(path, found.kind === 'file' ? found : undefined)
    const empty = partitionsAt(found).filter((path) => !addOne(path))
    // A partition or file that was named must have a segment. A log directory is refused only if
    // none of its partitions has one.
    const [lacking] = !isLogDir ? empty : empty.length === partitionsAt(found).length ? [found] : []
    if (lacking !== undefined)
      throw new NotAPartitionError(`${lacking.displayPath} has no segments`, {
        file: lacking.displayPath,
      })
  }
  survey(source, 'files')
  const named = [...byDir.values()]
  const { isList } = source
  return { named, isList, errors, totalBytes: named.reduce((sum, each) => sum + bytesOf(each), 0) }
}

function withSizes(fs: FileSystem, all: readonly SegmentPaths[]): SizedSegment[] {
  return all.flatMap((each) => {
    const size = fs.stat(each.log)?.size
    return size === undefined ? [] : { ...each, size }
  })
}

function bytesOf({ segments }: NamedSegments): number {
  return segments.reduce((sum, { size }) => sum + size, 0)
}

/** The result of summing up the segments of one partition. */
export interface SegmentsSum<R> {
  readonly result: R
  readonly errors: readonly KafkatsError[]
  /** The end offsets of the intact segments, by base offset. */
  readonly ends: SegmentEnds
}

/**
 * Runs `sum` on the segments of each partition, and reports any offsets that are missing from them.
 * @param sum is called again if a broker changes the partition meanwhile. It gets `planned` only
 * the first time.
 */
export async function sumEachPartition<R>(
  source: Source,
  { named, isList, errors, totalBytes }: SegmentsOfSource,
  options: WalkOptions,
  sum: (
    fs: FileSystem,
    segments: readonly SizedSegment[],
    planned: NamedSegments | undefined,
  ) => Generator<number, SegmentsSum<R>, void>,
): Promise<SegmentSummaries<RowName & { readonly result: R }>> {
  const found = new Map<string, R>()
  const pinned = PinnedTopics.of(named.map(({ partition }) => partition))
  let doneBytes = 0
  try {
    for (const each of named) {
      const { partition, isWhole } = each
      function* sumListing(
        listed: ListedPartition,
      ): Generator<number, SegmentsSum<R> & { count: number; absences: Absence[] }, void> {
        const { fs, displayPath } = listed
        // A different listing means that the partition has changed, so its segments are listed and
        // measured again.
        const isPlanned = listed === partition
        const segments = isPlanned
          ? each.segments
          : withSizes(fs, isWhole ? segmentPathsIn(fs, displayPath) : each.segments)
        const summed = yield* sum(fs, segments, isPlanned ? each : undefined)
        const judge = (): Absence[] => new MissingOffsets(listed).within({}, summed.ends)
        return {
          ...summed,
          count: segments.length,
          absences: (isWhole ? readOrOmit(source.omissions.add, judge) : undefined) ?? [],
        }
      }
      try {
        const logs = new Set(each.segments.map(({ log }) => basename(log)))
        const listed = pinned.begin(partition, (it) =>
          isWhole ? WHOLE_LOG(it) : it.fs.names.filter((name) => logs.has(name)),
        )
        const walk = walkOnListing(listed, sumListing, (it) => it.errors[0]?.message)
        const summed = await walkToEnd(countedAfter(doneBytes, walk), { ...options, totalBytes })
        if (summed.count > 0) found.set(partition.displayPath, summed.result)
        errors.push(...summed.errors)
        reportAbsences(source.omissions, partition, summed.absences)
      } catch (error) {
        if (!isList) throw error
        pinned.reportDeleted(partition, error, source.omissions)
      }
      pinned.release(partition)
      doneBytes += bytesOf(each)
    }
  } finally {
    pinned.close()
  }
  const nameOf = rowNamer(source, [...found.keys()])
  return {
    results: [...found].map(([dir, result]) => ({ ...nameOf(dir), result })),
    isList,
    errors,
  }
}

/**
 * Returns the end offset, exclusive, of a segment whose last batch ends at `lastOffset`, which is
 * null if it has none.
 */
export function segmentEndOffset({ baseOffset }: SegmentPaths, lastOffset: bigint | null): bigint {
  return lastOffset === null ? baseOffset : lastOffset + 1n
}
