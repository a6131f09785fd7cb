import { Args, Flags } from '@oclif/core'
import { RootCommand } from '../cli/base/root-command.ts'
import { controllerFlags, credentialsOf } from '../cli/flags/cluster.ts'
import { parseHostPort } from '../text/host-port.ts'
import { InvalidArgumentError } from '../errors.ts'
import {
  type ClusterMetadata,
  metadataOfRoot,
  type MetadataSummary,
  summaryOfMetadata,
} from '../operations/summary/metadata.ts'
import { metadataText } from '../render/summary/metadata.ts'

export default class Metadata extends RootCommand<MetadataSummary> {
  static override enableJsonFlag = true
  static override summary =
    'Show the nodes and partitions of a cluster, as its controllers know them.'
  static override description = `Lists controllers, brokers, and each partition with its leader, leader epoch, replicas and the \
replicas in sync, from the metadata log of a log directory. The root of any Kafka broker or controller has \
one: it shows the whole cluster as that node last knew it, also if no node runs any more.

--bootstrap-controller reads the metadata log of a running cluster from its controllers instead, up to the last \
record that is committed. The command is read-only.`
  static override examples = [
    {
      description: 'What a stopped broker knew.',
      command: '<%= config.bin %> metadata data',
    },
    {
      description: 'What the controllers of a running cluster know.',
      command: '<%= config.bin %> metadata --bootstrap-controller kafka.example:9093',
    },
  ]
  static override args = {
    root: Args.string({ description: 'A log directory.', ignoreStdin: true }),
  }
  static override flags = {
    internal: Flags.boolean({ summary: "List Kafka's own topics too." }),
    ...controllerFlags,
  }

  override async run(): Promise<MetadataSummary> {
    const { args, flags } = await this.parse(Metadata)
    const { 'bootstrap-controller': controllers, internal } = flags
    if ((args.root === undefined) === (controllers === undefined)) {
      throw new InvalidArgumentError('give either a log directory or --bootstrap-controller')
    }
    const metadata =
      args.root === undefined
        ? await fromControllers(controllers ?? '', credentialsOf(flags))
        : metadataOfRoot(this.nodeAt([args.root]))
    const { newerRecords } = metadata
    if (!newerRecords.isEmpty) {
      this.note(
        `a newer Kafka wrote metadata records that are left out: ${newerRecords.toString()}`,
      )
    }
    const summary = summaryOfMetadata(metadata, { internal })
    const { width, color } = this
    this.print(metadataText(summary, { width, color }))
    return summary
  }
}

async function fromControllers(
  addresses: string,
  credentials: ReturnType<typeof credentialsOf>,
): Promise<ClusterMetadata> {
  const controllers = addresses.split(',').map(parseHostPort)
  const { MetadataObserver } = await import('../client/metadata-observer.ts')
  const observer = await MetadataObserver.open({ controllers, ...credentials })
  const { clusterId, leaderId, log } = observer
  await observer.close()
  const { committed: end, state, newerRecords } = log
  return { clusterId, leaderId, end, state, newerRecords }
}
