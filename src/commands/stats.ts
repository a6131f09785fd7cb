import { Flags } from '@oclif/core'
import { availableParallelism } from 'node:os'
import { basename, resolve } from 'node:path'
import { runWalk, startProgress, type Progress } from '../cli/progress.ts'
import { SegmentsCommand } from '../cli/base/segments-command.ts'
import type { KafkatsError } from '../errors.ts'
import { findSegments, type SegmentFiles } from '../operations/locate/segment-files.ts'
import { sumInThreads } from '../operations/summary/stats-threads.ts'
import { segmentSums, StatsSums, type PartitionStats } from '../operations/summary/stats.ts'
import { statsText } from '../render/summary/stats.ts'
import { diskFileSystem } from '../storage/index.ts'

/** For fewer bytes of logs, starting threads costs more than it saves. */
const THREADS_FROM_BYTES = 64 * 1024 * 1024

interface Log {
  readonly folder: string
  readonly path: string
  readonly size: number
}

export default class Stats extends SegmentsCommand<PartitionStats, PartitionStats> {
  static override summary = 'Summarize sizes, codecs, keys, producers and times.'
  static override description = `Decodes every record and summarizes the sizes of batches, records, keys and values. \
It also shows what each codec saves, the most frequent keys, the numbers of distinct keys and producers, and the \
time span. Above 50,000 distinct keys, their number is an estimate with an error of about 1%. A damaged log is \
summarized up to the damage, and the exit status is 3. The command is read-only.

--json prints one object for a single partition, and a list for a log directory or several paths.`
  static override examples = [
    {
      description: 'Summarize one partition.',
      command: '<%= config.bin %> stats data/orders-0',
    },
    {
      description: 'Show all partitions of a log directory as JSON.',
      command: '<%= config.bin %> stats data --json',
    },
  ]
  static override flags = {
    threads: Flags.integer({
      summary: 'Use N threads [default: one per core for 64 MiB or more, otherwise 1].',
      helpValue: 'N',
      min: 1,
      max: 256,
    }),
  }

  override async run(): Promise<PartitionStats | readonly PartitionStats[]> {
    const { argv, flags } = await this.parse(Stats)
    const errors: KafkatsError[] = []
    const { segments, isList } = this.segmentsOf(
      argv as string[],
      (path) => findSegments(diskFileSystem, path, errors),
      ({ log }) => diskFileSystem.exists(log),
    )
    const logs = logsOf(segments)
    const totalBytes = logs.reduce((sum, { size }) => sum + size, 0)
    const threads = flags.threads ?? (totalBytes < THREADS_FROM_BYTES ? 1 : availableParallelism())
    const progress = await startProgress({ text: 'Reading', totalBytes })
    const partitions = new Map(logs.map(({ folder }) => [folder, new StatsSums()]))
    try {
      const summed =
        threads === 1 ? new Set<string>() : await inThreads(logs, { threads, progress, partitions })
      let done = 0
      for (const { folder, path, size } of logs) {
        const sums = partitions.get(folder) ?? new StatsSums()
        if (!summed.has(path)) {
          const error = await runWalk(segmentSums(diskFileSystem, path, sums), progress, done)
          if (error !== undefined) errors.push(error)
        }
        done += size
      }
    } finally {
      progress.stop()
    }
    const results = [...partitions].map(([folder, sums]) => sums.result(basename(resolve(folder))))
    const text = (each: PartitionStats): string => statsText(each, { width: this.width })
    return this.finish(results, { isList, errors, text, single: (result) => result })
  }
}

/** The logs in order, each once. */
function logsOf(segments: readonly SegmentFiles[]): readonly Log[] {
  const logs = new Map<string, Log>()
  for (const { folder, log } of segments) {
    logs.set(log, { folder, path: log, size: diskFileSystem.stat(log)?.size ?? 0 })
  }
  return [...logs.values()]
}

/** Sums up the undamaged logs in threads and returns which they are. The order in which sums arrive makes no difference. */
async function inThreads(
  logs: readonly Log[],
  options: {
    readonly threads: number
    readonly progress: Progress
    readonly partitions: ReadonlyMap<string, StatsSums>
  },
): Promise<ReadonlySet<string>> {
  const { threads, progress, partitions } = options
  const folders = new Map(logs.map(({ path, folder }) => [path, folder]))
  const summed = new Set<string>()
  await sumInThreads([...folders.keys()], {
    threads,
    onLog: (path, state) => {
      if (state === undefined) return
      partitions.get(folders.get(path) ?? '')?.merge(state)
      summed.add(path)
    },
    onProgress: (doneBytes) => {
      progress.update(doneBytes)
    },
  })
  return summed
}
