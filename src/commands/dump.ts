import { dirname, resolve } from 'node:path'
import { Args, Flags } from '@oclif/core'
import { type CommandLine, type Reading, recordReading } from '../cli/base/path-mounts.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { encodingFlags, encodingsOf, kafkaVersionFlag, sizeFlag } from '../cli/flags/common.ts'
import { decoderFlag } from '../cli/flags/decoder.ts'
import { Output } from '../cli/output.ts'
import { yieldToEventLoop } from '../cli/progress.ts'
import { dumpPieces, topicOf, type FileDumpOptions } from '../operations/dump/file.ts'
import { withDecoder } from '../operations/read/decoder-choice.ts'
import { kafkaFormat } from '../render/dump/kafka.ts'
import { ndjsonFormat } from '../render/dump/ndjson.ts'
import { textFormat } from '../render/dump/text.ts'
import { dumpTargets, type DumpTarget } from '../operations/locate/file-target.ts'
import { dataRootOf, diskFileSystem, dumpRulesOf, hasLiveWriter } from '../storage/index.ts'

const FORMATS = { text: textFormat, kafka: kafkaFormat, ndjson: ndjsonFormat } as const

export default class Dump extends ReadingCommand {
  static override summary = 'Print the content of a log, index, snapshot or checkpoint.'
  static override description = `Prints every batch of a log with its header, every entry of an index, every producer of a \
snapshot. The name of a file determines its kind; what compaction or deletion left (.deleted, \
.cleaned, .swap) is read like other files. A directory stands for all such files in it. The command is \
read-only.

If a log is damaged, everything before the damage is printed, then the error, and the exit status is \
3; --skip-damaged continues after it. With --print-data-log it also prints the records of a damaged batch that \
can still be read, as UNPROVEN, if the batch is not compressed, and marks those whose offsets cannot be right. --format kafka prints what kafka-dump-log.sh prints, which shows \
a batch with a wrong checksum (isvalid: false) and continues, and compares an index with its log.

Records of Kafka's internal topics are decoded: committed offsets, groups, transactions, metadata, share \
groups and remote segments. The name of the directory decides, or --decoder for a file elsewhere. A record of \
a type that a newer Kafka writes is printed as bytes.`
  static override examples = [
    {
      description: 'The batches of a segment.',
      command: '<%= config.bin %> dump data/orders-0/00000000000000000000.log',
    },
    {
      description: "As Kafka's own tool prints it, records included.",
      command:
        '<%= config.bin %> dump data/payments-0/00000000000000000000.log --format kafka --print-data-log',
    },
    {
      description: 'What groups committed, and their members.',
      command:
        '<%= config.bin %> dump data/__consumer_offsets-0/00000000000000000000.log --print-data-log',
    },
    {
      description: 'Records as JSON, a batch a line.',
      command:
        '<%= config.bin %> dump data/orders-0/00000000000000000000.log --format ndjson --deep-iteration',
    },
    {
      description: 'What is left of a damaged partition.',
      command: '<%= config.bin %> dump data/orders-0 --skip-damaged',
    },
  ]
  static override args = {
    file: Args.string({
      description: 'A file of a partition directory, or a directory; more may follow.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override strict = false
  static override flags = {
    format: Flags.option({
      summary: 'Format of the output.',
      options: ['text', 'kafka', 'ndjson'] as const,
      default: 'text' as const,
    })(),
    'deep-iteration': Flags.boolean({ summary: 'Print the records of each batch too.' }),
    'print-data-log': Flags.boolean({
      summary: 'Print keys and values of records; implies --deep-iteration.',
    }),
    'max-bytes': sizeFlag({ summary: 'Print only batches in the first SIZE bytes of each log.' }),
    'skip-damaged': Flags.boolean({ summary: 'Continue after damage, at the next valid batch.' }),
    decoder: decoderFlag,
    'kafka-version': kafkaVersionFlag,
    ...encodingFlags,
  }

  #output = new Output('text')

  protected override readingOf(line: CommandLine): Reading {
    return recordReading(line)
  }

  override async run(): Promise<void> {
    const { argv, flags } = await this.parse(Dump)
    if (flags.format !== 'text') this.#output = new Output('data')
    // A decoder that is named asks for what it decodes, as it does in Kafka's tool.
    const printData = flags['print-data-log'] || !['auto', 'none'].includes(flags.decoder)
    const deep = flags['deep-iteration'] || printData
    const { 'kafka-version': version } = flags
    const options = {
      deep,
      printData,
      encodings: encodingsOf(flags),
      asKafka: flags.format === 'kafka',
      release: version === undefined ? undefined : dumpRulesOf(version),
      skipDamaged: flags['skip-damaged'],
      maxBytes: flags['max-bytes'],
      checkIndexes: flags.format === 'kafka',
    }
    let isFirst = true
    for (const path of argv as string[]) {
      for (const target of await this.#attempt(() => dumpTargets(diskFileSystem, path))) {
        if (this.#output.closed) return
        if (!isFirst && flags.format === 'text') await this.#output.write('\n')
        isFirst = false
        const folder = dirname(resolve(target.path))
        const root = dataRootOf(diskFileSystem, folder)
        const written = hasLiveWriter(diskFileSystem, folder, root)
        const encodings = withDecoder(options.encodings, flags.decoder, topicOf(target))
        const shown = { ...target, path: this.shown(target.path) }
        await this.#dump(shown, flags.format, { ...options, encodings, isBeingWritten: written })
      }
    }
    await this.#output.end()
  }

  async #dump(
    target: DumpTarget,
    format: keyof typeof FORMATS,
    options: FileDumpOptions,
  ): Promise<void> {
    try {
      for (const piece of dumpPieces(diskFileSystem, target, FORMATS[format], options)) {
        if (piece.kind === 'problem') await this.#report(piece.error)
        else await this.#output.write(piece.text)
        await yieldToEventLoop()
        if (this.#output.closed) return
      }
    } catch (error) {
      await this.#report(error)
    }
  }

  async #attempt(list: () => DumpTarget[]): Promise<DumpTarget[]> {
    try {
      return list()
    } catch (error) {
      await this.#report(error)
      return []
    }
  }

  /** After what was printed so far. */
  async #report(error: unknown): Promise<void> {
    await this.#output.flush()
    this.reportError(error)
  }
}
