import { basename, resolve } from 'node:path'
import { runWalk, startProgress } from '../cli/progress.ts'
import { SegmentsCommand } from '../cli/base/segments-command.ts'
import { KafkatsError } from '../errors.ts'
import { findSegments } from '../operations/locate/segment-files.ts'
import { segmentStats, type SegmentStats } from '../operations/summary/segment-stats.ts'
import { segmentsOverview } from '../render/summary/root.ts'
import { segmentsText } from '../render/summary/segments.ts'
import { diskFileSystem } from '../storage/index.ts'

export interface PartitionSegments {
  readonly partition: string
  readonly segments: readonly SegmentStats[]
}

export default class Segments extends SegmentsCommand<readonly SegmentStats[], PartitionSegments> {
  static override summary = 'List segments with offsets, sizes, times and codecs.'
  static override description = `Reads the headers of all batches, and counts the entries of the offset, time and \
transaction indexes. The ratio after a codec is the uncompressed size divided by the compressed size, measured on \
the segment's first 32 MiB. A damaged log is read up to the damage, and the exit status is 3. The command is \
read-only.

For a log directory or several paths, it prints a line for each partition that is not empty.

With --json, the result is a list of segments. For a log directory or several paths, it is a list with one \
{partition, segments} for each partition.`
  static override examples = [
    {
      description: 'List the segments of a partition.',
      command: '<%= config.bin %> segments data/orders-0',
    },
    {
      description: 'Show all partitions of a log directory as JSON.',
      command: '<%= config.bin %> segments data --json',
    },
  ]

  override async run(): Promise<readonly SegmentStats[] | readonly PartitionSegments[]> {
    const { argv } = await this.parse(Segments)
    const errors: KafkatsError[] = []
    const { segments, isList } = this.segmentsOf(
      argv as string[],
      (path) => findSegments(diskFileSystem, path, errors),
      ({ log }) => diskFileSystem.exists(log),
    )
    const sizeOf = (path: string): number => diskFileSystem.stat(path)?.size ?? 0
    const totalBytes = segments.reduce((sum, { log }) => sum + sizeOf(log), 0)
    const progress = await startProgress({ text: 'Reading', totalBytes })
    const byFolder = new Map<string, SegmentStats[]>()
    let done = 0
    try {
      for (const segment of segments) {
        const walk = segmentStats(diskFileSystem, segment)
        try {
          const { stats, error } = await runWalk(walk, progress, done)
          byFolder.set(segment.folder, [...(byFolder.get(segment.folder) ?? []), stats])
          if (error !== undefined) errors.push(error)
        } catch (error) {
          // One segment that cannot be read costs its own row.
          if (!(error instanceof KafkatsError)) throw error
          errors.push(error)
        }
        done += sizeOf(segment.log)
      }
    } finally {
      progress.stop()
    }
    const named = [...byFolder].map(([folder, stats]) => ({
      partition: basename(resolve(folder)),
      segments: stats,
    }))
    const { width, color } = this
    return this.finish(named, {
      isList,
      errors,
      text: (each) => segmentsText(each.segments),
      overview: (all) =>
        segmentsOverview(
          all.map(({ partition, segments: result }) => ({ partition, result })),
          { width, color },
        ),
      single: (each) => each.segments,
    })
  }
}
