/**
 * The work of the `stats` command: decodes every record of the named segments, with worker threads
 * for large logs, and sums them up by partition.
 */
import type { KafkatsError } from '../../base/errors.ts'
import { allowedThreads } from '../../base/platform/thread-budget.ts'
import type { Source } from '../../sources/locate/source.ts'
import { besideWorkers, countedAfter, type OperationOptions } from '../../sources/operation.ts'
import type { FileSystem } from '../../storage/index.ts'
import {
  segmentEndOffset,
  segmentsOfSource,
  type SegmentsSum,
  type SegmentSummaries,
  type SizedSegment,
  sumEachPartition,
} from '../summary/named-segments.ts'
import { SumsAhead } from './sums-ahead.ts'
import { type PartitionStats, segmentSums, StatsSums, type SummedStats } from './sums.ts'

/**
 * The total size of logs from which threads are used. Below it, starting them costs more than it
 * saves.
 */
const THREADS_FROM_BYTES = 64 * 1024 * 1024

export interface StatsOptions extends OperationOptions {
  readonly threads?: number | undefined
  /** Whether to count distinct and frequent keys. The default is true. */
  readonly countsKeys?: boolean
}

/** Returns the statistics of each partition of a source. */
export async function statsOf(
  source: Source,
  options: StatsOptions,
  all = segmentsOfSource(source),
): Promise<SegmentSummaries<PartitionStats>> {
  const { countsKeys = true } = options
  const isLarge = all.totalBytes >= THREADS_FROM_BYTES
  const wantsThreads = source.allowsThreads && (isLarge || options.threads !== undefined)
  const threads = wantsThreads ? allowedThreads('stats', options.threads) : 1
  const logs = [...new Set(all.named.flatMap(({ segments }) => segments.map(({ log }) => log)))]
  const ahead = threads > 1 ? new SumsAhead({ logs, countsKeys }, threads) : undefined
  try {
    const walkOptions = ahead === undefined ? options : besideWorkers(options, ahead.tasks)
    // `planned` is undefined when a partition is read again because it has changed. The workers'
    // sums are then not used.
    const { results, ...rest } = await sumEachPartition(
      source,
      all,
      walkOptions,
      (fs, segments, planned) =>
        sumPartition(fs, segments, new StatsSums(countsKeys), planned && ahead),
    )
    return { ...rest, results: results.map(({ result, ...name }) => ({ ...name, ...result })) }
  } finally {
    await ahead?.close()
  }
}

/**
 * Sums up a partition's segments in their order, on which the frequent keys depend. The sums of
 * each segment come from a worker, or else it is read here.
 */
function* sumPartition(
  fs: FileSystem,
  segments: readonly SizedSegment[],
  sums: StatsSums,
  ahead: SumsAhead | undefined,
): Generator<number, SegmentsSum<SummedStats>, void> {
  const errors: KafkatsError[] = []
  const ends = new Map<bigint, bigint>()
  let bytes = 0
  for (const segment of new Map(segments.map((each) => [each.log, each])).values()) {
    const state = ahead && (yield* countedAfter(bytes, ahead.sumsOf(fs, segment.log)))
    let error: KafkatsError | undefined
    if (state !== undefined) sums.merge(state)
    else error = yield* countedAfter(bytes, segmentSums(fs, segment.log, sums))
    if (error !== undefined) errors.push(error)
    else ends.set(segment.baseOffset, segmentEndOffset(segment, sums.lastOffset))
    yield (bytes += segment.size)
  }
  return { result: sums.result(), errors, ends }
}
