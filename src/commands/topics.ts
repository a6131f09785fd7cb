import { Args, Flags } from '@oclif/core'
import { RootCommand } from '../cli/base/root-command.ts'
import { connectionInsteadOf, summaryFlags } from '../cli/flags/cluster.ts'
import { topics } from '../operations/library/topics.ts'
import type { ListedTopic } from '../operations/summary/topics.ts'
import { topicsText } from '../render/summary/topics.ts'

export default class Topics extends RootCommand<readonly ListedTopic[]> {
  static override summary =
    'List the topics of a log directory or a cluster, with sizes and settings.'
  static override description = `A row for each topic: partitions, records, bytes, segments, the latest leader epoch, and the \
times of its first and last batch. Settings are those that were set and differ from Kafka's \
defaults; they and the number of partitions in the cluster come from the metadata log of the root, if it has one.

Records are counted by the headers of all batches, from the log start on and without control records. --fast reads no logs and leaves them out. The \
command is read-only.

Name all log directories of a node that has several. Partitions that the metadata log has and these directories lack \
are named on stderr, and so are stray ones. Of a topic with tiered storage, records and bytes are the local ones, and the offsets \
that are only in remote storage are counted apart.

--bootstrap-server asks a running cluster, for the figures of the partitions' leaders. Brokers do not tell segments. The smallest \
topics, up to 64 MiB together, are fetched and counted; of the others the offsets are counted, and marked with ~.`
  static override examples = [
    {
      description: 'The topics of a broker.',
      command: '<%= config.bin %> topics data',
    },
    {
      description: 'With those that Kafka keeps for itself, as JSON.',
      command: '<%= config.bin %> topics data --internal --json',
    },
    {
      description: 'The topics of a running cluster.',
      command: '<%= config.bin %> topics --bootstrap-server kafka.example:9092',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    root: Args.string({
      description: 'A log directory; the other log directories of the node may follow.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    internal: Flags.boolean({ summary: "List Kafka's own topics too." }),
    fast: Flags.boolean({ summary: 'Do not count records.' }),
    ...summaryFlags,
  }

  override async run(): Promise<readonly ListedTopic[]> {
    const { argv, flags } = await this.parse(Topics)
    const connection = connectionInsteadOf(argv, flags)
    const { fast, internal } = flags
    const { width, color } = this
    let leftOut = 0
    const own = { fast, internal, onLeftOut: (count: number): void => void (leftOut = count) }
    return this.printSummary<readonly ListedTopic[]>(
      async (options) =>
        connection === undefined
          ? topics(argv as string[], { ...options, ...own })
          : (await import('../client/summary/topics.ts')).topicsOfCluster(connection, {
              ...options,
              ...own,
            }),
      (found) => topicsText(found, { leftOut, width, color }),
    )
  }
}
