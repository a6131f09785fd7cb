import type { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions } from '../../sources/operation.ts'
import {
  endOf,
  segmentsOfSource,
  type SegmentsSum,
  type SegmentSummaries,
  type SizedSegment,
  sumEach,
} from './named-segments.ts'
import { sumInThreads } from './stats-threads.ts'
import { type PartitionStats, segmentSums, StatsSums } from './stats.ts'
import type { FileSystem } from '../../storage/index.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { usableThreads } from '../../base/platform/cores.ts'

/** For fewer bytes of logs, starting threads costs more than it saves. */
const THREADS_FROM_BYTES = 64 * 1024 * 1024

/** Decodes every record of a source, and sums them up by partition. */
export async function statsOf(
  source: Source,
  options: OperationOptions & { readonly threads?: number | undefined },
  all = segmentsOfSource(source),
): Promise<SegmentSummaries<PartitionStats>> {
  const { totalBytes } = all
  const isLarge = totalBytes >= THREADS_FROM_BYTES
  const threads = isLarge || options.threads !== undefined ? usableThreads(options.threads) : 1
  const begun = new Map(all.named.map((each) => [each, newSummed()]))
  // Threads take the undamaged logs. The order in which their sums arrive makes no difference.
  if (threads > 1 && source.allowsThreads) {
    const logs = new Map(
      all.named.flatMap((named) =>
        named.segments.map((segment) => [segment.log, { named, segment }]),
      ),
    )
    await sumInThreads([...logs.keys()], {
      threads,
      onLog: (path, state) => {
        const { named, segment } = logs.get(path) ?? {}
        if (state === undefined || named === undefined || segment === undefined) return
        // The listing notices here if the thread may have read another file of that name.
        named.partition.fs.stat(path)
        begun.get(named)?.sums.merge(state)
        begun.get(named)?.done.set(segment.baseOffset, endOf(segment, state.lastOffset))
      },
      onProgress: (doneBytes) => options.onProgress?.({ doneBytes, totalBytes }),
    })
  }
  const { results, ...rest } = await sumEach(source, all, options, (fs, segments, planned) =>
    sumRest(fs, segments, (planned && begun.get(planned)) ?? newSummed()),
  )
  return {
    ...rest,
    results: results.map(({ result, ...name }) => ({ ...name, ...result.result(name.partition) })),
  }
}

interface Summed {
  readonly sums: StatsSums
  /** Where the segments end that are in the sums already. */
  readonly done: Map<bigint, bigint>
}

function newSummed(): Summed {
  return { sums: new StatsSums(), done: new Map() }
}

function* sumRest(
  fs: FileSystem,
  segments: readonly SizedSegment[],
  { sums, done }: Summed,
): Generator<number, SegmentsSum<StatsSums>, void> {
  const errors: KafkatsError[] = []
  const left = segments.filter(({ baseOffset }) => !done.has(baseOffset))
  const bytesOf = (some: readonly SizedSegment[]): number =>
    some.reduce((sum, { size }) => sum + size, 0)
  let bytes = bytesOf(segments) - bytesOf(left)
  for (const segment of new Map(left.map((each) => [each.log, each])).values()) {
    const error = yield* countedAfter(bytes, segmentSums(fs, segment.log, sums))
    if (error !== undefined) errors.push(error)
    else done.set(segment.baseOffset, endOf(segment, sums.lastOffset))
    yield (bytes += segment.size)
  }
  return { result: sums, errors, ends: done }
}
