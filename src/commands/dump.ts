import { Args, Flags } from '@oclif/core'
import { DumpCommand } from '../cli/base/dump-command.ts'
import { encodingFlags, encodingsOf, kafkaVersionFlag, sizeFlag } from '../cli/flags/common.ts'
import { decoderFlag, internalChoiceOf } from '../cli/flags/decoder.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { dumpSource } from '../operations/dump/run.ts'
import { kafkaFormat } from '../render/dump/kafka.ts'
import { ndjsonFormat } from '../render/dump/ndjson.ts'
import { textDumpFormat } from '../render/dump/text.ts'
import { dumpRulesOf } from '../storage/index.ts'
import { batchRangeFlags, emptyRangeNote } from '../cli/flags/range.ts'
import { decoderFlags, decodingOptionsOf } from '../cli/flags/value-decoder.ts'
import { loadDecoders } from '../formats/decode/decoding.ts'

const FORMATS = { text: textDumpFormat, kafka: kafkaFormat, ndjson: ndjsonFormat } as const

export default class Dump extends DumpCommand {
  static override summary = 'Print the content of a log, index, snapshot or checkpoint.'
  static override description = `Prints every batch of a log, every entry of an index, and every producer of a \
snapshot. A file may be renamed or gzipped, and - is standard input. For a directory, all of Kafka's files in it are \
printed, also those that end in .deleted, .cleaned or .swap. With a range, only the batches that overlap it are \
printed, each of them whole. The command is read-only.

If a log is damaged, the command prints everything before the damage, reports the error and exits with 3. \
--skip-damaged continues after the damage. Together with --print-data-log it also prints the readable records of a \
damaged, uncompressed batch, marked as UNPROVEN. --format kafka prints what kafka-dump-log.sh prints, which \
continues after a wrong checksum (isvalid: false).

Records of Kafka's internal topics are decoded according to the name of their directory; for a file elsewhere, give \
--decoder. A record of an unknown type is printed as bytes. --value-decoder, --key-decoder and --header-decoder \
decode other records as "kafkats read" does, and imply --print-data-log.`
  static override examples = [
    {
      description: 'Print the batches of a segment.',
      command: '<%= config.bin %> dump data/orders-0/00000000000000000000.log',
    },
    {
      description: 'Print the batch that has offset 450, with its records.',
      command:
        '<%= config.bin %> dump data/orders-0 --offset 450 --until-offset 451 --print-data-log',
    },
    {
      description: 'Print batches and records as kafka-dump-log.sh does.',
      command:
        '<%= config.bin %> dump data/payments-0/00000000000000000000.log --format kafka --print-data-log',
    },
    {
      description: 'Print the committed offsets and members of groups.',
      command:
        '<%= config.bin %> dump data/__consumer_offsets-0/00000000000000000000.log --print-data-log',
    },
    {
      description: 'Print each batch with its records as a line of JSON.',
      command:
        '<%= config.bin %> dump data/orders-0/00000000000000000000.log --format ndjson --deep-iteration',
    },
    {
      description: 'Print what is left of a damaged partition.',
      command: '<%= config.bin %> dump data/orders-0 --skip-damaged',
    },
  ]
  static override args = {
    file: Args.string({
      description: 'One or more files of a partition, or directories.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override strict = false
  static override flags = {
    format: Flags.option({
      summary: 'Print in this format.',
      options: ['text', 'kafka', 'ndjson'] as const,
      default: 'text' as const,
    })(),
    'deep-iteration': Flags.boolean({ summary: 'Print the records of each batch too.' }),
    'print-data-log': Flags.boolean({
      summary: 'Print keys and values of records; implies --deep-iteration.',
    }),
    'skip-record-metadata': Flags.boolean({
      summary: 'Leave out the offset, time, sizes and headers of each record.',
    }),
    'max-bytes': sizeFlag({ summary: 'Print only batches in the first SIZE bytes of each log.' }),
    'skip-damaged': Flags.boolean({ summary: 'Continue after damage, at the next valid batch.' }),
    ...batchRangeFlags,
    ...decoderFlags,
    decoder: decoderFlag,
    'kafka-version': kafkaVersionFlag,
    ...topicFlags,
    ...encodingFlags,
  }

  override async run(): Promise<void> {
    const { argv, flags } = await this.parse(Dump)
    const source = await this.open(argv, flags, { skipsDamage: flags['skip-damaged'] === true })
    const empty = emptyRangeNote(flags)
    if (empty !== undefined) this.note(empty)
    const range = {
      startAt: flags.offset,
      endOffset: flags['until-offset'],
      startTimestamp: flags.timestamp,
      endTimestamp: flags['until-timestamp'],
    }
    const decodingOptions = decodingOptionsOf(flags)
    const decoders = await loadDecoders(decodingOptions, (text) => this.note(text))
    // Naming a decoder implies --print-data-log, as it does in kafka-dump-log.sh.
    const printData =
      flags['print-data-log'] || decoders !== undefined || !['auto', 'none'].includes(flags.decoder)
    const deep = flags['deep-iteration'] || printData
    const { 'kafka-version': version } = flags
    const options = {
      deep,
      printData,
      skipsRecordMetadata: flags['skip-record-metadata'],
      encodings: encodingsOf(flags),
      asKafka: flags.format === 'kafka',
      release: version === undefined ? undefined : dumpRulesOf(version),
      skipDamaged: flags['skip-damaged'],
      maxBytes: flags['max-bytes'],
      checkIndexes: flags.format === 'kafka',
      decoder:
        // A decoder for keys or values replaces the automatic decoding of Kafka's internal topics.
        (decodingOptions.keyDecoder ?? decodingOptions.valueDecoder) !== undefined &&
        flags.decoder === 'auto'
          ? 'none'
          : internalChoiceOf(flags.decoder),
      decodersOf: decoders,
      range: Object.values(range).some((end) => end !== undefined) ? range : undefined,
      separator: flags.format === 'text' ? '\n' : '',
    }
    await this.printDump(dumpSource(source, FORMATS[flags.format], options), flags.format)
  }
}
