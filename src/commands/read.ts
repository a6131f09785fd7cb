import { Flags } from '@oclif/core'
import { RecordsCommand } from '../cli/base/records-command.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { encodingFlags, threadsFlag } from '../cli/flags/common.ts'
import { decoderFlag, internalChoiceOf } from '../cli/flags/decoder.ts'
import { decoderFlags, decodingOptionsOf } from '../cli/flags/value-decoder.ts'
import { filterFlags, recordArgs } from '../cli/flags/filter.ts'
import { rangeFlags } from '../cli/flags/range.ts'
import { transactionNotes } from '../cli/kcat-notes.ts'
import { yieldToEventLoop } from '../cli/progress.ts'
import { isStdoutPiped } from '../cli/read-progress.ts'
import { RecordPrinter } from '../cli/record-printer.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { countRecords } from '../sources/read/count.ts'
import { withDecoder } from '../sources/read/decoder-choice.ts'
import { mergedSource } from '../sources/read/merge.ts'
import type { PartitionName } from '../sources/read/record-pass.ts'
import type { RecordSource } from '../sources/read/record-source.ts'
import { watchedSource } from '../sources/read/watched-source.ts'
import { partitionFormat, type PrintJob, RECORD_FORMATS } from '../render/record-format.ts'
import { replicaFlags, severalTopicFlags } from '../cli/flags/topic.ts'
import { openCodecPool } from '../records/codec-threads.ts'
import { decoderNotes } from '../sources/read/internal-hint.ts'
import type { Omission } from '../sources/omission.ts'

export default class Read extends RecordsCommand {
  static override summary = 'Print the records of a partition.'
  static override description = `Prints the committed records in offset order, from the log start offset to the log \
end. The command is read-only, and a broker may be running. With --bootstrap-server and --topic, it reads from a \
running cluster.

The text output has one line per record, with its offset, time, key, value and [header=value]. A null is shown as \
∅, and control characters are escaped. Records of Kafka's internal topics are decoded, unless you give --decoder \
none.

Checksums are checked before records are printed. At a damaged batch the command reports the error and exits with \
3; --skip-damaged continues and reports what it left out. An incomplete last batch counts as damage unless it is \
being written.

An expression in --topic matches whole names, and leaves out the internal topics. With an expression or several names, \
--follow also reads the topics and partitions that appear later.

--timestamp and --until-timestamp select records by time, even if timestamps are out of order. Several partitions \
are printed one after the other, with internal topics last. --merge puts their records in one order, and --follow \
merges them by time.

The flags of kcat and Kafka's tools work too: -b, -t, -p, -o, -c, -e, -J, -f TEMPLATE, --json, --from-beginning, \
--files. docs/other-tools.md lists where the results differ.`
  static override examples = [
    {
      description: 'Print all records of a partition.',
      command: '<%= config.bin %> read data/orders-0',
    },
    {
      description: 'Find the records of a key in all partitions of a topic.',
      command: '<%= config.bin %> read data --topic payments --key customer-38',
    },
    {
      description: 'Print what is left of a damaged log.',
      command: '<%= config.bin %> read data/orders-0 --skip-damaged',
    },
    {
      description: 'Print the last records of several topics in the order of their times.',
      command:
        "<%= config.bin %> read data --topic payments --topic 'orders-.*' --merge time --last 10",
    },
  ]
  static override args = recordArgs
  static override strict = false
  static override flags = {
    ...filterFlags,
    ...rangeFlags,
    follow: Flags.boolean({
      char: 'f',
      summary: 'Continue with what is appended, until interrupted.',
      helpGroup: 'RANGE',
    }),
    format: Flags.option({
      summary: 'Print in this format [default: text, or template with --template].',
      helpGroup: 'FORMAT',
      options: RECORD_FORMATS,
    })(),
    template: Flags.string({
      summary:
        'Print records like this, with the tokens of kcat: %o %T %k %s %h %t %p %K %S %R %%, and %I for the time in ISO 8601.',
      helpGroup: 'FORMAT',
      helpValue: "'%o %k %s\\n'",
    }),
    count: Flags.boolean({
      summary: 'Print only how many records there are.',
      helpGroup: 'FORMAT',
      exclusive: ['follow', 'format', 'template'],
    }),
    decoder: decoderFlag,
    ...decoderFlags,
    ...encodingFlags,
    threads: threadsFlag,
    ...clusterFlags,
    ...severalTopicFlags,
    ...replicaFlags,
  }

  override async run(): Promise<void> {
    const { argv, flags } = await this.parse(Read)
    this.codecPool = openCodecPool(flags.threads)
    const named = await this.openTopics(argv, flags, {
      skipsDamage: flags['skip-damaged'] === true,
      // A search by time needs the manifests of all earlier segments anyway.
      readsLittle:
        (flags['max-records'] ?? flags.last) !== undefined && flags.timestamp === undefined,
    })
    if (flags.follow && named.mounts !== undefined) {
      throw new InvalidArgumentError(
        '--follow does not see what is added to a bucket or an archive, nor to a stream or a renamed file',
        { hint: 'read that without --follow, and then follow the directory of the broker' },
      )
    }
    const request = await this.requestOf(named, { argv, flags })
    const { target } = request
    const { encodings, selection } = request.options
    const format = flags.format ?? (flags.template === undefined ? 'text' : 'template')
    if (target !== undefined && format === 'batches') {
      throw new InvalidArgumentError('--format batches shows files, which a cluster does not')
    }
    const isFiltered =
      flags['latest-per-key'] ||
      (selection.filter ?? flags.timestamp ?? flags['until-timestamp']) !== undefined
    const decoder = internalChoiceOf(flags.decoder)
    const job: PrintJob = {
      kind: 'print',
      format,
      template: flags.template,
      encodings,
      decoder,
      isFiltered,
      isLabelled: format !== 'text' && named.isList,
    }
    // An invalid template is refused before anything is opened.
    partitionFormat(job, { name: '', topic: '', partition: 0 })
    const options = {
      ...request.options,
      // A number cannot show which records are undecided.
      selection: { ...selection, showsUndecided: !flags.count },
      onOmission: (omission: Omission): void => {
        if (omission.error !== undefined) this.stoppingError(omission.error)
        this.omissions.onOmission(omission)
      },
    }
    // On a terminal, records that keep coming show progress themselves, and a line without its end would be drawn over.
    const hasRoom = process.stdout.isTTY
      ? isFiltered && /(\\n|\n)$/.test(flags.template ?? '\n')
      : !isStdoutPiped()
    const progress = {
      text: flags.count ? 'Counting' : 'Reading',
      isHidden: flags.follow || !(flags.count || hasRoom),
    }
    const noteBatch = transactionNotes(this.otherTools)
    const records = await this.openRecords(
      { ...request, options },
      {
        decoders: decodingOptionsOf(flags),
        progress,
        printedWith: (topic) => withDecoder(encodings, decoder, topic).decoder,
        watched: noteBatch && ((stored) => stored.map((it) => watchedSource(it, noteBatch))),
      },
    )
    try {
      if (flags.decoder === 'auto' && !flags.count)
        for (const text of decoderNotes(records.sources)) this.note(text)
      const { sources, changes } = records
      // The layout must not depend on how many topics an expression finds.
      const isSeveral = named.topics?.isSeveral === true && named.isList
      const isOne = sources.length <= 1 && !isSeveral
      const order = flags.merge ?? (flags.follow ? 'time' : undefined)
      const isMerged = !isOne && order !== undefined
      const mayGrow = flags.follow && changes !== undefined && named.isList
      const added = (): readonly RecordSource[] => changes?.added() ?? []
      const inOrder =
        isMerged || mayGrow ? [mergedSource(sources, order ?? 'time', added)] : sources
      if (flags.count) {
        this.print(`${await countRecords(inOrder, { ...options, yieldToEventLoop })}\n`)
      } else if (isMerged && format === 'batches') {
        throw new InvalidArgumentError('--format batches shows one partition after the other')
      } else {
        const headings = !isOne && !isMerged && format === 'text'
        const isLabelled = ({ name }: PartitionName): boolean =>
          format === 'text' ? isMerged || (mayGrow && name !== sources[0]?.name) : job.isLabelled
        const printer = new RecordPrinter({
          ...options,
          content: format === 'text' ? 'text' : format === 'template' ? 'raw' : 'data',
          headings,
          job,
          wait: changes && ((ms) => changes.wait(ms)),
          formatOf: (source) => partitionFormat({ ...job, isLabelled: isLabelled(source) }, source),
        })
        await printer.print(inOrder)
      }
      await records.noteFindings()
    } finally {
      await records.close()
    }
  }
}
