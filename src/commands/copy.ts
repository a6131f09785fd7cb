import { Args } from '@oclif/core'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { TopicCopyCommand, type TopicCopyResult } from '../cli/base/topic-copy-command.ts'
import type { CommandLine } from '../cli/flags/value-roles.ts'
import { clusterTargetOf } from '../cli/flags/cluster.ts'
import { nowOf } from '../cli/flags/common.ts'
import { copyFlags, fromTopicOf } from '../cli/flags/copy.ts'
import { parseConfig } from '../cli/flags/parse.ts'
import { yieldToEventLoop, withProgress } from '../cli/progress.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { copyPartition, type CopiedPartition } from '../operations/copy/copy-partition.ts'
import { MissingPathError } from '../sources/locate/resolve-path.ts'
import { sizeOfSources, wholeSourcesOf } from '../read/partition-source.ts'
import { copyText } from '../render/copy-text.ts'
import { copyEach } from '../operations/copy/destination-dirs.ts'
import { openCodecPool } from '../records/codec-threads.ts'

export type CopyResult = TopicCopyResult | readonly CopiedPartition[]

export default class Copy extends TopicCopyCommand<CopyResult> {
  static override baseFlags = ReadingCommand.baseFlags
  static override enableJsonFlag = true
  static override summary = 'Copy partitions, or replay chosen records into a topic.'
  static override description = `Copies partitions to a new directory. Offsets, leader epochs, timestamps, producers \
and transaction markers are kept. --config segment.bytes=SIZE changes the size of the segments. SOURCE is a partition \
directory, a .log file or a log directory. DESTINATION is a partition directory, or a directory that receives all the \
partitions. If it has the name of the only log, it is that log's copy. Records below the log start offset are left out.

With --topic, the committed records are instead produced to that topic, in the log directory DESTINATION or in the \
cluster of --bootstrap-server. The partitions are merged by time, and the records get new offsets. Their keys choose \
the partitions, as in "kafkats append". In a used topic with their topic's name and number of partitions they keep \
theirs, unless its keys show that it was spread anew. A new topic in a directory gets as many partitions as the source, \
unless you give --partitions. In a cluster, a new topic gets its source's compaction and retention. Old records and --config are \
treated as by "kafkats import", but a record that the source deletes no later is no loss. "kafkats restore" keeps partitions, configs and group offsets.

Of several topics, only the one with the name of --topic is copied, unless you give --from-topic. The filters and \
ranges of "kafkats read" choose records. Decoders serve the filter only, and the bytes are copied as they are. The \
copy ends where the source ended when it began, so a topic can be replayed into itself; its records then keep their \
partitions.

With --from-bootstrap-server, a missing topic gets the source's number of partitions, and each record keeps its \
partition. Only --from-command-config has the source's login, and neither cluster gets the other's.

If every record keeps its partition in a cluster, as with --partitioner exported, the partitions are not merged, and \
the batches are sent with their codec. A filter, a change of the records, --max-messages, --compression and --batch-size \
encode each record again.

A copy into a directory is all or nothing. If a copy into a cluster ends early, it prints the command that sends the \
rest. The same command would send everything again.`
  static override examples = [
    {
      description: 'Compress a partition.',
      command: '<%= config.bin %> copy data/orders-0 copy --compression zstd',
    },
    {
      description: 'Spread a topic over twelve partitions.',
      command: '<%= config.bin %> copy data/keyed-* copy --topic keyed --partitions 12',
    },
    {
      description: 'Replay chosen records of a dead letter topic, 200 in a second.',
      command:
        "<%= config.bin %> copy --bootstrap-server kafka.example:9092 --from-topic orders.dlq --topic orders --where 'error.code = 5' --throughput 200",
    },
    {
      description: 'Copy a topic from one cluster to another.',
      command:
        '<%= config.bin %> copy --from-bootstrap-server old.example:9092 --bootstrap-server kafka.example:9092 --topic orders',
    },
  ]
  static override strict = false
  static override args = {
    source: Args.string({
      description: 'What to copy, unless it is in the cluster; repeatable.',
      ignoreStdin: true,
    }),
    destination: Args.string({
      description: 'Where to; not with --bootstrap-server.',
      ignoreStdin: true,
    }),
  }
  static override flags = copyFlags

  #hasCluster = false

  protected override sourceCount({ argv, flags }: CommandLine): number {
    // Without a cluster, the last argument is the destination and not a source.
    return argv.length - Number(flags['bootstrap-server'] === undefined)
  }

  /**
   * Adds a hint to the error for a missing path if a cluster is named. Every path is then a source,
   * so the missing one was probably meant as the destination.
   */
  protected override catch(error: Error): Promise<void> {
    const hint =
      'with --bootstrap-server, copy writes to the cluster; "kafkats mirror" copies from one'
    const isMissing = error instanceof MissingPathError
    return super.catch(this.#hasCluster && isMissing ? Object.assign(error, { hint }) : error)
  }

  override async run(): Promise<CopyResult> {
    const { argv, flags, raw } = await this.parse(Copy)
    this.codecPool = openCodecPool(flags.threads)
    const paths = argv as string[]
    const { topic, 'skip-damaged': skipDamaged } = flags
    const cluster = clusterTargetOf(flags)
    this.#hasCluster = cluster !== undefined
    const destination = cluster === undefined ? (paths.pop() ?? '') : ''
    if (paths.length === 0 && (cluster === undefined || fromTopicOf(flags) === undefined)) {
      throw new InvalidArgumentError(
        cluster === undefined
          ? 'name a source and a destination'
          : 'name a source: a directory, or with --from-topic a topic of the cluster',
      )
    }
    if (topic !== undefined)
      return this.copyIntoTopic({ flags, raw, topic, paths, to: cluster ?? destination })
    const sources = wholeSourcesOf(await this.openCopied(paths, flags))
    const reading = { ...this.reading, skipDamaged, yieldToEventLoop }
    const progress = { text: 'Copying', totalBytes: sizeOfSources(sources) }
    let earlierBytes = 0
    const copies = await withProgress(progress, (onProgress) =>
      copyEach(
        sources,
        { path: destination },
        { signal: this.interruption.deferSignals(), onNote: (text) => this.note(text) },
        async (source, listed, to) => {
          const copied = await copyPartition(source.onListing?.(listed) ?? source, to, {
            ...reading,
            config: parseConfig(flags.config ?? []),
            compressionType: flags.compression,
            now: () => nowOf(flags.now),
            onProgress: (doneBytes) => onProgress(earlierBytes + doneBytes),
          })
          earlierBytes += copied.bytesBefore
          return copied
        },
      ),
    )
    this.print(copyText(copies))
    return copies
  }
}
