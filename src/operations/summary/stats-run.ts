import { availableParallelism } from 'node:os'
import type { Source } from '../../sources/locate/source.ts'
import { countedAfter, type OperationOptions, walkToEnd } from '../../sources/operation.ts'
import { segmentsOfSource, type SegmentSummaries, WalkedEnds } from './segment-list.ts'
import { sumInThreads } from './stats-threads.ts'
import { type PartitionStats, segmentSums, StatsSums } from './stats.ts'
import { rowNamer } from './row-names.ts'

/** For fewer bytes of logs, starting threads costs more than it saves. */
const THREADS_FROM_BYTES = 64 * 1024 * 1024

/** Decodes every record of a source, and sums them up by partition. */
export async function statsOf(
  source: Source,
  options: OperationOptions & { readonly threads?: number | undefined },
): Promise<SegmentSummaries<PartitionStats>> {
  const { segments, isList, errors } = segmentsOfSource(source)
  const left = new Map(segments.map((each) => [each.log, each]))
  const totalBytes = [...left.values()].reduce((sum, { size }) => sum + size, 0)
  const { threads = totalBytes < THREADS_FROM_BYTES ? 1 : availableParallelism() } = options
  const partitions = new Map(segments.map(({ folder }) => [folder, new StatsSums()]))
  const ends = new WalkedEnds()
  let done = 0
  // Threads take the undamaged logs. The order in which their sums arrive makes no difference.
  if (threads > 1 && source.allowsThreads) {
    await sumInThreads([...left.keys()], {
      threads,
      onLog: (path, state) => {
        const segment = left.get(path)
        if (state === undefined || segment === undefined) return
        partitions.get(segment.folder)?.merge(state)
        ends.add(segment, state.lastOffset)
        left.delete(path)
        done += segment.size
      },
      onProgress: (doneBytes) => options.onProgress?.({ doneBytes, totalBytes }),
    })
  }
  for (const segment of left.values()) {
    const sums = partitions.get(segment.folder) ?? new StatsSums()
    const walk = segmentSums(source.fs, segment.log, sums)
    const error = await walkToEnd(countedAfter(done, walk), { ...options, totalBytes })
    if (error !== undefined) errors.push(error)
    else ends.add(segment, sums.lastOffset)
    done += segment.size
  }
  source.checkChosenLogs(ends)
  const nameOf = rowNamer(source, [...partitions.keys()])
  const results = [...partitions].map(([folder, sums]) => {
    const name = nameOf(folder)
    return { ...name, ...sums.result(name.partition) }
  })
  return { results, isList, errors }
}
