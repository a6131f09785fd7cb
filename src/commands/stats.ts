import { Flags } from '@oclif/core'
import { topicFlags } from '../cli/flags/topic.ts'
import { withOperationProgress } from '../cli/progress.ts'
import { SegmentsCommand } from '../cli/base/segments-command.ts'
import { uncountedLogs } from '../operations/stats/uncounted-logs.ts'
import { statsOf } from '../operations/stats/run.ts'
import type { PartitionStats } from '../operations/stats/sums.ts'
import { type TopicStats, topicStatsOf } from '../operations/stats/by-topic.ts'
import { statsText } from '../render/summary/stats.ts'
import { uncountedDirNotes, topicStatsText } from '../render/summary/topic-stats.ts'

/**
 * With more partitions than this, the summaries fill several screens, so a note suggests `--by
 * topic`.
 */
const FEW_PARTITIONS = 3

export default class Stats extends SegmentsCommand<
  PartitionStats | readonly TopicStats[],
  PartitionStats
> {
  static override summary = 'Summarize sizes, codecs, keys, producers and times.'
  static override description = `Decodes every record and summarizes the sizes of batches, records, keys and values. \
It also shows what each codec saves, the most frequent keys, the numbers of distinct keys and producers, and the \
time span. Above 50,000 distinct keys, their number is an estimate with an error of about 1%. A damaged log is \
summarized up to the damage, and the exit status is 3. The command is read-only.

--by topic prints one row for each topic, and counts one replica of each partition. Its bytes are those of the .log \
files. The last two columns are the mean size of a batch, and the share of record headers in the uncompressed \
records. Notes name the stray, future and deleted partitions with their bytes.`
  static override examples = [
    {
      description: 'Summarize one partition.',
      command: '<%= config.bin %> stats data/orders-0',
    },
    {
      description: 'Find the topics that fill a disk.',
      command: '<%= config.bin %> stats data --by topic',
    },
    {
      description: 'Show all partitions of a log directory as JSON.',
      command: '<%= config.bin %> stats data --json',
    },
  ]
  static override flags = {
    by: Flags.option({
      summary: 'Print one row for each topic, the largest first.',
      options: ['topic'] as const,
    })(),
    threads: Flags.integer({
      summary:
        'Use N threads [default: what the cores and the free memory allow for 64 MiB or more, otherwise 1].',
      helpValue: 'N',
      min: 1,
      max: 256,
    }),
    ...topicFlags,
  }

  override async run(): Promise<
    PartitionStats | readonly PartitionStats[] | readonly TopicStats[]
  > {
    const { argv, flags } = await this.parse(Stats)
    const source = await this.open(argv, flags, { allReplicas: flags.by === undefined })
    if (flags.by === 'topic') {
      for (const text of uncountedDirNotes(uncountedLogs(source))) source.note(text)
      const { results, errors } = await withOperationProgress('Reading', (progress) =>
        topicStatsOf(source, { ...progress, threads: flags.threads }),
      )
      this.print(topicStatsText(results, { width: this.tableWidth }))
      for (const error of errors) this.reportError(error)
      return results
    }
    const found = await withOperationProgress('Reading', (progress) =>
      statsOf(source, { ...progress, threads: flags.threads }),
    )
    const text = (each: PartitionStats): string => statsText(each, { width: this.tableWidth })
    const result = this.finish(found, { text, single: (only) => only })
    if (found.results.length > FEW_PARTITIONS && !this.jsonEnabled())
      this.note('--by topic prints one row for each topic')
    return result
  }
}
