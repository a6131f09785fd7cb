import { Flags } from '@oclif/core'
import { topicFlags } from '../cli/flags/topic.ts'
import { withOperationProgress } from '../cli/progress.ts'
import { SegmentsCommand } from '../cli/base/segments-command.ts'
import { statsOf } from '../operations/summary/stats-run.ts'
import type { PartitionStats } from '../operations/summary/stats.ts'
import { statsText } from '../render/summary/stats.ts'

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
    ...topicFlags,
  }

  override async run(): Promise<PartitionStats | readonly PartitionStats[]> {
    const { argv, flags } = await this.parse(Stats)
    const source = await this.open(argv, flags)
    const found = await withOperationProgress('Reading', (progress) =>
      statsOf(source, { ...progress, threads: flags.threads }),
    )
    const text = (each: PartitionStats): string => statsText(each, { width: this.tableWidth })
    return this.finish(found, { text, single: (result) => result })
  }
}
