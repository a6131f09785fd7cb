import { Args, Flags } from '@oclif/core'
import { LogDirCommand } from '../cli/base/log-dir-command.ts'
import { connectionInsteadOf, summaryFlags } from '../cli/flags/cluster.ts'
import { severalTopicFlags } from '../cli/flags/topic.ts'
import { listBrokers } from '../operations/summary/topics-by-broker.ts'
import type { BrokerSummary } from '../operations/summary/replica-sizes.ts'
import { type ListedTopic, listTopics, type ReplicatedTopic } from '../operations/summary/topics.ts'
import { TopicSelection } from '../sources/locate/topic-selection.ts'
import { brokersText } from '../render/summary/brokers.ts'
import { topicsText } from '../render/summary/topics.ts'

export default class Topics extends LogDirCommand<
  readonly ListedTopic[] | readonly BrokerSummary[]
> {
  static override summary =
    'List the topics of a log directory or a cluster, with sizes and configs.'
  static override description = `Shows each topic's partitions, records, bytes, segments, latest leader epoch, and \
the times of its first and last batch. It also shows the configs that differ from Kafka's defaults, which come from \
the metadata log. The command is read-only.

Records are counted from the batch headers, without control records and those below the log start offset.

An expression in --topic matches whole names, and leaves out the internal topics.

If the node has several log directories, name them all. Absent and stray partitions are named on stderr. For a \
topic with tiered storage, the records and bytes are the local ones, and the remote offsets are counted separately.

"replicated" and --by broker sum the sizes that kafka-log-dirs.sh reports, which leave out indexes, stray \
partitions and the metadata log. A broker's row includes Kafka's internal topics. A ≥ marks a sum that lacks a \
broker or a log directory. If one of a running cluster fails to answer, --by broker exits with 1.

--bootstrap-server asks the leaders of a running cluster, which do not report segments. The smallest topics, up to \
64 MiB together, are fetched and counted. For the others, the number of offsets is shown with a ~.`
  static override examples = [
    {
      description: 'List the topics of a broker.',
      command: '<%= config.bin %> topics data',
    },
    {
      description: "Include Kafka's internal topics, and print JSON.",
      command: '<%= config.bin %> topics data --internal --json',
    },
    {
      description: 'List the topics of a running cluster.',
      command: '<%= config.bin %> topics --bootstrap-server kafka.example:9092',
    },
    {
      description: 'Show what each broker holds.',
      command: '<%= config.bin %> topics data --by broker',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    root: Args.string({
      description: 'A log directory; others of the node or of its cluster may follow.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    by: Flags.option({
      summary: 'Print one row for each broker, with its replicas and bytes.',
      options: ['broker'] as const,
    })(),
    internal: Flags.boolean({ summary: "List Kafka's internal topics too." }),
    fast: Flags.boolean({ summary: 'Do not count records.' }),
    ...summaryFlags,
    ...severalTopicFlags,
  }

  override async run(): Promise<
    readonly ReplicatedTopic[] | readonly ListedTopic[] | readonly BrokerSummary[]
  > {
    const { argv, flags } = await this.parse(Topics)
    const chosen = flags.topic && (await TopicSelection.of(flags.topic))
    const source = await this.open(argv, { ...flags, topic: undefined }, { topics: chosen })
    const connection = connectionInsteadOf(argv, flags)
    const { fast, internal, partition } = flags
    const choice = { topics: source.topics, partition }
    const { tableWidth: width, color } = this
    if (flags.by === 'broker') {
      return this.printSummary(
        async (observers) => {
          const options = { ...observers, fast, ...choice }
          if (connection === undefined) return listBrokers(source, options)
          const { brokersOfCluster } = await import('../operations/cluster/summary/brokers.ts')
          return brokersOfCluster(connection, options)
        },
        (brokers) => brokersText(brokers, { ...choice, width, color }),
      )
    }
    const { topics } = await this.printSummary(
      async (observers) => {
        const options = { ...observers, fast, internal, ...choice }
        if (connection === undefined) return listTopics(source, options)
        const { topicsOfCluster } = await import('../operations/cluster/summary/topics.ts')
        return topicsOfCluster(connection, options)
      },
      (found) => topicsText(found.topics, { leftOut: found.leftOut, width, color }),
    )
    return topics
  }
}
