import { Args, Flags } from '@oclif/core'
import { RootCommand } from '../cli/base/root-command.ts'
import { topics } from '../operations/library/topics.ts'
import type { TopicSummary } from '../operations/summary/topics.ts'
import { topicsText } from '../render/summary/topics.ts'

export default class Topics extends RootCommand<readonly TopicSummary[]> {
  static override summary = 'List the topics of a log directory, with sizes and settings.'
  static override description = `A row for each topic: partitions, records, bytes, segments, the latest leader epoch, and the \
times of its first and last batch. Settings are those that were set and differ from Kafka's \
defaults; they and the number of partitions in the cluster come from the metadata log of the root, if it has one.

Records are counted by the headers of all batches, from the log start on and without control records. --fast reads no logs and leaves them out. The \
command is read-only.

Name all log directories of a node that has several. Partitions that the metadata log has and these directories lack \
are named on stderr, and so are stray ones. Of a topic with tiered storage, records and bytes are the local ones, and the offsets \
that are only in remote storage are counted apart.`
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
  static override strict = false
  static override args = {
    root: Args.string({
      description: 'A log directory; the other log directories of the node may follow.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    internal: Flags.boolean({ summary: "List Kafka's own topics too." }),
    fast: Flags.boolean({ summary: 'Do not count records.' }),
  }

  override async run(): Promise<readonly TopicSummary[]> {
    const { argv, flags } = await this.parse(Topics)
    const { fast, internal } = flags
    const { width, color } = this
    let leftOut = 0
    const onLeftOut = (count: number): void => void (leftOut = count)
    return this.printSummary(
      (options) => topics(argv as string[], { ...options, fast, internal, onLeftOut }),
      (found) => topicsText(found, { leftOut, width, color }),
    )
  }
}
