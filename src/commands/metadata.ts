import { Args, Flags } from '@oclif/core'
import { LogDirCommand } from '../cli/base/log-dir-command.ts'
import { connectionOf, controllerFlags } from '../cli/flags/cluster.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import {
  type ClusterMetadata,
  type MetadataParts,
  type MetadataSummary,
  summaryOfMetadata,
  withChosenPartitions,
} from '../operations/summary/metadata.ts'
import { metadataText } from '../render/summary/metadata.ts'
import { storedMetadata } from '../operations/summary/stored-metadata.ts'
import { isFileOnDisk, isInStore } from '../sources/mount/store-paths.ts'

export default class Metadata extends LogDirCommand<MetadataSummary> {
  static override enableJsonFlag = true
  static override summary =
    'Show the nodes and partitions of a cluster, as its controllers know them.'
  static override description = `Lists the controllers, the brokers, and each partition's leader, leader epoch, \
replicas and in-sync replicas. It reads the metadata log, which the log directory of every broker and controller \
has. It therefore shows the whole cluster as that node last knew it, even if nothing is running. For a cluster of several \
nodes it adds the voters, and ranks the named copies of the metadata log by last epoch and end offset. One snapshot \
file shows the cluster as it was when the snapshot was taken, and the segments from offset 0 on show it as it was \
at their end.

--acls and --configs list the ACLs and the brokers' dynamic configs instead. Passwords, keys and configs that Kafka \
does not know are listed without their values. With --topic, only the ACLs that apply to that topic are listed.

--bootstrap-controller reads the committed metadata log from the controllers of a running cluster instead. \
--bootstrap-server asks its brokers, which do not report listener names or broker epochs. The command is read-only.`
  static override examples = [
    {
      description: 'Show what a stopped broker knew.',
      command: '<%= config.bin %> metadata data',
    },
    {
      description: "List the ACLs and the brokers' configs.",
      command: '<%= config.bin %> metadata data --acls --configs',
    },
    {
      description: 'Ask the controllers of a running cluster.',
      command: '<%= config.bin %> metadata --bootstrap-controller kafka.example:9093',
    },
  ]
  static override strict = false
  static override args = {
    root: Args.string({
      description: 'Log directories, or __cluster_metadata-0, its first segments or a snapshot.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    internal: Flags.boolean({ summary: "List Kafka's internal topics too." }),
    acls: Flags.boolean({ summary: 'List the ACLs.' }),
    configs: Flags.boolean({ summary: "List the brokers' dynamic configs, without secrets." }),
    ...topicFlags,
    ...controllerFlags,
  }

  override async run(): Promise<MetadataSummary<never> | MetadataSummary> {
    const { argv, flags } = await this.parse(Metadata)
    // If the arguments are files of the metadata log, --topic filters only the result, and must not
    // choose among those files.
    const areFiles = argv.map(String).every((path) => isFileOnDisk(path) && !isInStore(path))
    const source = await this.open(
      argv,
      flags,
      areFiles ? { topic: undefined, partition: undefined } : {},
    )
    const { 'bootstrap-controller': controllers, 'bootstrap-server': brokers } = flags
    const internal = flags.internal || flags.topic !== undefined
    const parts = { internal, acls: flags.acls, configs: flags.configs }
    if ((argv.length === 0) === ((controllers ?? brokers) === undefined)) {
      throw new InvalidArgumentError(
        'give either a log directory or --bootstrap-controller or --bootstrap-server',
      )
    }
    let summary: MetadataSummary
    if (argv.length > 0) summary = this.#summaryOf(storedMetadata(source), parts)
    else if (controllers !== undefined) {
      const { metadataOfControllers } = await import('../operations/cluster/summary/controllers.ts')
      const connection = connectionOf(controllers, flags, 'bootstrap-controller')
      summary = this.#summaryOf(await metadataOfControllers(connection), parts)
    } else {
      const { metadataOfCluster } = await import('../operations/cluster/summary/metadata.ts')
      summary = await metadataOfCluster(connectionOf(brokers ?? '', flags), parts)
    }
    summary = withChosenPartitions(summary, flags)
    const { tableWidth: width, color } = this
    this.print(metadataText(summary, { width, color }))
    return summary
  }

  #summaryOf(metadata: ClusterMetadata, parts: MetadataParts): MetadataSummary {
    const { newerRecords } = metadata
    if (!newerRecords.isEmpty) {
      this.note(
        `a newer Kafka wrote metadata records that are left out: ${newerRecords.toString()}`,
      )
    }
    return summaryOfMetadata(metadata, parts)
  }
}
