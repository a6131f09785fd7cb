import { Args, Flags } from '@oclif/core'
import { AppendCommand, type AppendResult } from '../cli/base/append-command.ts'
import { EXIT } from '../cli/base/base-command.ts'
import { type CommandLine, type Reading, recordReading } from '../cli/base/path-mounts.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { folderOptionsOf, topicOptionsOf, writeFlags } from '../cli/flags/append.ts'
import { clusterFlags, clusterTargetOf } from '../cli/flags/cluster.ts'
import { nowOf, sizeFlag } from '../cli/flags/common.ts'
import { rangeFlags } from '../cli/flags/range.ts'
import { parseConfig } from '../cli/flags/parse.ts'
import { yieldToEventLoop, withProgress } from '../cli/progress.ts'
import { InvalidArgumentError } from '../errors.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import { recordsOf } from '../operations/copy/feed.ts'
import { copyPartition, type CopiedPartition } from '../operations/copy/partition.ts'
import { type RecordSource, sizeOfSources, sourcesOf } from '../operations/read/record-source.ts'
import { COMPRESSION_TYPES } from '../records/compression.ts'
import { copyText } from '../render/copy-text.ts'
import { copyEach } from '../operations/copy/each.ts'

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
cluster of --bootstrap-server. They are partitioned by key, as by Kafka's producer, and get new offsets. Use this \
to change a topic's number of partitions. If SOURCE holds several topics, only the one with that name is copied.`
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
      summary: 'With --topic: fill batches up to SIZE before compression [default: 16KiB].',
      helpGroup: 'BATCHES',
    }),
    'skip-damaged': rangeFlags['skip-damaged'],
    ...writeFlags,
    ...clusterFlags,
  }

  protected override readingOf(line: CommandLine): Reading {
    const hasDestination = line.flags['bootstrap-server'] === undefined
    return { ...recordReading(line), sourceCount: line.argv.length - Number(hasDestination) }
  }

  override async run(): Promise<AppendResult | readonly CopiedPartition[]> {
    const { argv, flags } = await this.parse(Copy)
    const paths = argv as string[]
    const cluster = clusterTargetOf(flags)
    const destination = cluster === undefined ? paths.pop() : undefined
    if (paths.length === 0) throw new InvalidArgumentError('name a source and a destination')
    const sources = sourcesFor(paths, flags.topic)
    this.noteAbsent(paths, { topic: flags.topic === undefined ? undefined : sources[0]?.topic })
    const reading = {
      skipDamaged: flags['skip-damaged'],
      signal: this.interruption.signal,
      yieldToEventLoop,
      onNote: (text: string, isDamage: boolean): void => {
        if (isDamage) this.setExitStatus(EXIT.corrupt)
        this.note(text)
      },
    }
    const progress = { text: 'Copying', totalBytes: sizeOfSources(sources) }
    const { topic, partition } = flags
    if (topic !== undefined) {
      const partitioner = await partitionerOf(flags.partitioner ?? 'murmur2')
      const writing = { ...flags, compression: flags.compression ?? ('none' as const) }
      const outcome = await withProgress(progress, async (onProgress) => {
        const feed = recordsOf(sources, { ...reading, onProgress })
        if (cluster === undefined) {
          if (partition !== undefined) throw new InvalidArgumentError('--partition needs a cluster')
          const target = { kind: 'root', root: destination ?? '', topic } as const
          return this.appendTo(target, flags, partitioner, folderOptionsOf('copy', writing), feed)
        }
        const { appendToTopic } = await import('../client/append.ts')
        return appendToTopic(cluster, topicOptionsOf(writing, cluster, partitioner), feed)
      })
      return this.report(outcome)
    }
    let before = 0
    const copies = await withProgress(progress, (onProgress) =>
      copyEach(
        sources,
        { path: destination ?? '' },
        this.interruption.hold(),
        async (source, to) => {
          const copied = await copyPartition(source, to, {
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

/** Records of one topic may become another, but not those of several. Throws InvalidArgumentError. */
function sourcesFor(paths: readonly string[], topic: string | undefined): readonly RecordSource[] {
  const all = sourcesOf(paths)
  const topics = new Set(all.map((source) => source.topic))
  return topic === undefined || topics.size <= 1 ? all : sourcesOf(paths, { topic })
}
