import { withOperationProgress } from '../cli/progress.ts'
import { SegmentsCommand } from '../cli/base/segments-command.ts'
import { listSegments, type PartitionSegments } from '../operations/summary/segments.ts'
import type { SegmentStats } from '../operations/summary/segment-stats.ts'
import { segmentsOverview } from '../render/summary/partition-overviews.ts'
import { segmentsText } from '../render/summary/segments.ts'

export default class Segments extends SegmentsCommand<readonly SegmentStats[], PartitionSegments> {
  static override summary = 'List segments with offsets, sizes, times and codecs.'
  static override description = `Reads the headers of all batches, and counts the entries of the offset, time and \
transaction indexes. The ratio after a codec is the uncompressed size divided by the compressed size, measured on \
the segment's first 32 MiB. A damaged log is read up to the damage, and the exit status is 3. The command is \
read-only.

For a log directory or several paths, it prints a line for each partition that is not empty.`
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
    const { argv, flags } = await this.parse(Segments)
    const source = await this.open(argv, flags)
    const found = await withOperationProgress('Reading', (progress) =>
      listSegments(source, progress),
    )
    const { tableWidth: width, color } = this
    return this.finish(found, {
      text: (each) => segmentsText(each.segments, width),
      overview: (all) =>
        segmentsOverview(
          all.map(({ partition, segments: result }) => ({ partition, result })),
          { width, color },
        ),
      single: (each) => each.segments,
    })
  }
}
