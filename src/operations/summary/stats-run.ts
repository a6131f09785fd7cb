import type { KafkatsError } from '../../base/errors.ts'
import { allowedThreads } from '../../base/platform/thread-budget.ts'
import type { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions, type Progress } from '../../sources/operation.ts'
import type { FileSystem } from '../../storage/index.ts'
import {
  endOf,
  type NamedSegments,
  segmentsOfSource,
  type SegmentsSum,
  type SegmentSummaries,
  type SizedSegment,
  sumEach,
} from './named-segments.ts'
import { type PartitionSums, StatsThreads } from './stats-threads.ts'
import { type PartitionStats, segmentSums, StatsSums, type SummedStats } from './stats.ts'

/** For fewer bytes of logs, starting threads costs more than it saves. */
const THREADS_FROM_BYTES = 64 * 1024 * 1024

export interface StatsOptions extends OperationOptions {
  readonly threads?: number | undefined
  /** With false, the result has no distinct or frequent keys. */
  readonly countsKeys?: boolean
}

/** Decodes every record of a source, and sums them up by partition. */
export async function statsOf(
  source: Source,
  options: StatsOptions,
  all = segmentsOfSource(source),
): Promise<SegmentSummaries<PartitionStats>> {
  const { countsKeys = true } = options
  const isLarge = all.totalBytes >= THREADS_FROM_BYTES
  const wantsThreads = source.allowsThreads && (isLarge || options.threads !== undefined)
  const threads = wantsThreads ? allowedThreads('stats', options.threads) : 1
  const ahead = threads > 1 ? new StatsThreads(all.named, { threads, countsKeys }) : undefined
  const onProgress = ({ doneBytes, totalBytes }: Progress): void =>
    options.onProgress?.({ doneBytes: Math.max(doneBytes, ahead?.doneBytes ?? 0), totalBytes })
  function* sum(
    fs: FileSystem,
    segments: readonly SizedSegment[],
    planned: NamedSegments | undefined,
  ): Generator<number, SegmentsSum<SummedStats>, void> {
    const begun = ahead && planned && (yield* taken(ahead, planned))
    return yield* sumRest(
      fs,
      segments,
      begun ?? { sums: new StatsSums(countsKeys), ends: new Map() },
    )
  }
  try {
    const walkOptions = { ...options, onProgress, ready: ahead?.ready }
    const { results, ...rest } = await sumEach(source, all, walkOptions, sum)
    return { ...rest, results: results.map(({ result, ...name }) => ({ ...name, ...result })) }
  } finally {
    await ahead?.close()
  }
}

function* taken(
  ahead: StatsThreads,
  planned: NamedSegments,
): Generator<number, PartitionSums | undefined, void> {
  let begun = ahead.take(planned)
  for (; begun === 'pending'; begun = ahead.take(planned)) yield 0
  // The listing notices here if a worker may have read another file of the same name.
  for (const { log } of planned.segments) planned.partition.fs.stat(log)
  return begun
}

function* sumRest(
  fs: FileSystem,
  segments: readonly SizedSegment[],
  { sums, ends }: PartitionSums,
): Generator<number, SegmentsSum<SummedStats>, void> {
  const errors: KafkatsError[] = []
  if (!(sums instanceof StatsSums)) return { result: sums, errors, ends }
  const left = segments.filter(({ baseOffset }) => !ends.has(baseOffset))
  const bytesOf = (some: readonly SizedSegment[]): number =>
    some.reduce((sum, { size }) => sum + size, 0)
  let bytes = bytesOf(segments) - bytesOf(left)
  for (const segment of new Map(left.map((each) => [each.log, each])).values()) {
    const error = yield* countedAfter(bytes, segmentSums(fs, segment.log, sums))
    if (error !== undefined) errors.push(error)
    else ends.set(segment.baseOffset, endOf(segment, sums.lastOffset))
    yield (bytes += segment.size)
  }
  return { result: sums.result(), errors, ends }
}
