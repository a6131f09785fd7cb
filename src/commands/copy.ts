import { Args, Flags } from '@oclif/core'
import { AppendCommand, type AppendResult, isNoSignal } from '../cli/base/append-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import type { CommandLine } from '../cli/flags/roles.ts'
import { folderOptionsOf, topicOptionsOf, writeFlags } from '../cli/flags/append.ts'
import { clusterTargetOf, connectionFlags } from '../cli/flags/cluster.ts'
import { nowOf, sizeFlag, threadsFlag } from '../cli/flags/common.ts'
import { rangeFlags } from '../cli/flags/range.ts'
import { parseConfig } from '../cli/flags/parse.ts'
import { yieldToEventLoop, withProgress } from '../cli/progress.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import { findCompaction } from '../operations/cluster/source-compaction.ts'
import { recordsOf } from '../operations/copy/feed.ts'
import { copyPartitioner } from '../operations/copy/partitioner.ts'
import { copyPartition, type CopiedPartition } from '../operations/copy/partition.ts'
import { MissingPathError } from '../sources/locate/resolve-path.ts'
import { committedSources } from '../sources/read/left-out-passes.ts'
import { sizeOfSources } from '../sources/read/record-source.ts'
import { COMPRESSION_TYPES } from '../records/compression.ts'
import { copyText } from '../render/copy-text.ts'
import { replicaFlags } from '../cli/flags/topic.ts'
import { copiedSources, copyEach, copyToTopic } from '../operations/copy/each.ts'
import { openCodecPool } from '../records/codec-threads.ts'

export default class Copy extends AppendCommand<AppendResult | readonly CopiedPartition[]> {
  static override baseFlags = ReadingCommand.baseFlags
  static override enableJsonFlag = true
  static override summary = 'Copy partitions, optionally recompressed or repartitioned.'
  static override description = `Copies partitions to a new directory. Offsets, leader epochs, timestamps, producers \
and transaction markers are kept. --compression changes the codec, and --config segment.bytes=SIZE changes the size \
of the segments. SOURCE is a partition directory, a .log file or a log directory. DESTINATION is a partition \
directory, or a directory that receives all the partitions. Records below the log start offset are left out, and a copy that \
fails or is interrupted is removed.

With --topic, the committed records are instead produced to that topic, in the log directory DESTINATION or in the \
cluster of --bootstrap-server. The partitions are merged by time, and the records get new offsets. They are \
partitioned by key, as by Kafka's producer. If the topic has records already, and has their topic's name and number of \
partitions, a key that would change partition is refused without --partitioner. Use this to change a topic's number of partitions; DESTINATION must then be another directory. \
If SOURCE holds several topics, only the one with that name is copied. In a \
cluster, a new topic gets its source's compaction, and old records and --config are treated as by "kafkats import". "kafkats restore" keeps partitions, configs \
and group offsets.`
  static override examples = [
    {
      description: 'Compress a partition.',
      command: '<%= config.bin %> copy data/orders-0 copy --compression zstd',
    },
    {
      description: 'Spread a topic over twelve partitions.',
      command: '<%= config.bin %> copy data/keyed-* copy --topic keyed --partitions 12',
    },
  ]
  static override strict = false
  static override args = {
    source: Args.string({
      description: 'What to copy; repeatable.',
      required: true,
      ignoreStdin: true,
    }),
    destination: Args.string({
      description: 'Where to; not with --bootstrap-server.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    compression: Flags.option({
      summary: 'Compress batches with this codec [default: unchanged, or none with --topic].',
      helpGroup: 'BATCHES',
      options: COMPRESSION_TYPES,
    })(),
    'batch-size': sizeFlag({
      summary:
        'With --topic: fill batches up to SIZE before compression [default: 16KiB; for a cluster up to 480KiB while input waits].',
      helpGroup: 'BATCHES',
    }),
    'skip-damaged': rangeFlags['skip-damaged'],
    ...writeFlags,
    'bootstrap-server': Flags.string({
      summary: 'Write to a topic of this running cluster; "kafkats mirror" copies from one.',
      helpValue: 'HOST:PORT',
      helpGroup: 'CLUSTER',
      dependsOn: ['topic'],
    }),
    topic: Flags.string({
      summary: 'Write the records to this topic. Of several topics, only this one is read.',
      helpValue: 'NAME',
      helpGroup: 'TOPIC',
    }),
    partition: Flags.integer({
      summary: 'Write to this partition of the cluster.',
      helpValue: 'N',
      helpGroup: 'TOPIC',
      min: 0,
      dependsOn: ['topic'],
    }),
    threads: threadsFlag,
    ...connectionFlags,
    ...replicaFlags,
  }

  #hasCluster = false

  protected override sourceCount({ argv, flags }: CommandLine): number {
    return argv.length - Number(flags['bootstrap-server'] === undefined)
  }

  /** With a cluster every path is read, so one that is missing was probably meant as the destination. */
  protected override catch(error: Error): Promise<void> {
    const hint =
      'with --bootstrap-server, copy writes to the cluster; "kafkats mirror" copies from one'
    const isMissing = error instanceof MissingPathError
    return super.catch(this.#hasCluster && isMissing ? Object.assign(error, { hint }) : error)
  }

  override async run(): Promise<AppendResult | readonly CopiedPartition[]> {
    const { argv, flags } = await this.parse(Copy)
    this.codecPool = openCodecPool(flags.threads)
    const paths = argv as string[]
    const cluster = clusterTargetOf(flags)
    this.#hasCluster = cluster !== undefined
    const destination = cluster === undefined ? paths.pop() : undefined
    if (paths.length === 0) throw new InvalidArgumentError('name a source and a destination')
    // Here --topic and --partition name the destination.
    const named = await this.open(
      paths,
      { ...flags, topic: undefined, partition: undefined },
      { skipsDamage: flags['skip-damaged'] === true },
    )
    const sources = copiedSources(named, flags.topic, flags['skip-damaged'])
    const reading = {
      skipDamaged: flags['skip-damaged'],
      signal: this.interruption.signal,
      yieldToEventLoop,
      onNote: (text: string, isDamage: boolean): void => this.tell(text, isDamage),
    }
    const progress = { text: 'Copying', totalBytes: sizeOfSources(sources) }
    const { topic, partition } = flags
    if (topic !== undefined) {
      const committed = await committedSources(sources, reading.skipDamaged)
      const partitioner =
        flags.partitioner === undefined
          ? copyPartitioner(sources)
          : await partitionerOf(flags.partitioner)
      const writing = { ...flags, compression: flags.compression ?? ('none' as const) }
      const outcome = await withProgress(progress, async (onProgress) => {
        const feed = recordsOf(committed, { ...reading, onProgress })
        if (cluster === undefined) {
          if (partition !== undefined) throw new InvalidArgumentError('--partition needs a cluster')
          this.interruption.hold()
          const options = folderOptionsOf('copy', writing)
          return copyToTopic(
            { paths: named.inputPaths, sources },
            { root: destination ?? '', topic, partitions: flags.partitions },
            (root, fs) =>
              this.appendTo(
                { kind: 'root', root, topic },
                flags,
                partitioner,
                { ...options, fs, takesBack: isNoSignal },
                feed,
              ),
          )
        }
        const { copyToCluster } = await import('../operations/cluster/append.ts')
        const options = {
          ...topicOptionsOf(writing, cluster, partitioner),
          configs: parseConfig(flags.config ?? []),
          mayCompress: flags.compression === undefined,
          sourceCompaction: findCompaction(sources),
          preview: () =>
            Promise.resolve(recordsOf(committed, { ...reading, onNote: () => undefined })),
          now: () => nowOf(flags.now),
          onNote: (text: string): void => this.note(text),
        }
        return copyToCluster(cluster, options, this.interruptible(feed))
      })
      if (outcome.failure !== undefined && [outcome.totals].flat().length > 0) {
        this.note(
          'the copy is incomplete; its records stay, and the same command would append them again',
        )
      }
      return this.report(outcome)
    }
    let before = 0
    const copies = await withProgress(progress, (onProgress) =>
      copyEach(
        sources,
        { path: destination ?? '' },
        { signal: this.interruption.hold(), onNote: (text) => this.note(text) },
        async (source, listed, to) => {
          const copied = await copyPartition(source.onListing?.(listed) ?? source, to, {
            ...reading,
            config: parseConfig(flags.config ?? []),
            compressionType: flags.compression,
            now: () => nowOf(flags.now),
            onProgress: (doneBytes) => onProgress(before + doneBytes),
          })
          before += copied.bytesBefore
          return copied
        },
      ),
    )
    this.print(copyText(copies))
    return copies
  }
}
