import { Args, Flags } from '@oclif/core'
import { RootCommand } from '../cli/base/root-command.ts'
import { runWalk, startProgress } from '../cli/progress.ts'
import { topicsOf, type TopicSummary } from '../operations/summary/topics.ts'
import { topicsText } from '../render/summary/topics.ts'

export default class Topics extends RootCommand<readonly TopicSummary[]> {
  static override summary = 'List the topics of a log directory, with sizes and settings.'
  static override description = `A row for each topic: partitions, records, bytes, segments, the latest leader epoch, and the \
times of its first and last batch. Settings are those that were set and differ from Kafka's \
defaults; they and the number of partitions in the cluster come from the metadata log of the root, if it has one.

Records are counted by the headers of all batches, from the log start on and without control records. --fast reads no logs and leaves them out. The \
command is read-only.`
  static override examples = [
    {
      description: 'The topics of a broker.',
      command: '<%= config.bin %> topics data',
    },
    {
      description: 'With those that Kafka keeps for itself, as JSON.',
      command: '<%= config.bin %> topics data --internal --json',
    },
  ]
  static override enableJsonFlag = true
  static override args = {
    root: Args.string({ description: 'A log directory.', required: true, ignoreStdin: true }),
  }
  static override flags = {
    internal: Flags.boolean({ summary: "List Kafka's own topics too." }),
    fast: Flags.boolean({ summary: 'Do not count records.' }),
  }

  override async run(): Promise<readonly TopicSummary[]> {
    const { args, flags } = await this.parse(Topics)
    const root = this.rootAt(args.root)
    const progress = await startProgress({ text: 'Reading', totalBytes: 0 })
    try {
      const walk = topicsOf(root, { count: !flags.fast, internal: flags.internal })
      const { topics, errors, leftOut } = await runWalk(walk, progress)
      progress.stop()
      const { width, color } = this
      this.print(topicsText(topics, { leftOut, width, color }))
      for (const error of errors) this.reportError(error)
      return topics
    } finally {
      progress.stop()
    }
  }
}
