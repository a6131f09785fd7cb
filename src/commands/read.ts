import { Flags } from '@oclif/core'
import { RecordsCommand } from '../cli/base/records-command.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { encodingFlags, threadsFlag } from '../cli/flags/common.ts'
import { decoderFlag } from '../cli/flags/decoder.ts'
import { decoderFlags, decodingOptionsOf } from '../cli/flags/value-decoder.ts'
import { filterFlags, recordArgs } from '../cli/flags/filter.ts'
import { rangeFlags } from '../cli/flags/range.ts'
import { replicaFlags, severalTopicFlags } from '../cli/flags/topic.ts'
import { transactionNotes } from '../cli/kcat-notes.ts'
import { printJobOf, printRecords, readProgressOf } from '../cli/read-output.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { type ReadOutput, runRead } from '../operations/read/run.ts'
import { openCodecPool } from '../records/codec-threads.ts'
import { RECORD_FORMATS } from '../render/record-format.ts'
import type { Omission } from '../sources/omission.ts'
import { withDecoder } from '../read/print/decoder-choice.ts'
import { watchedSource } from '../read/watched-source.ts'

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
      description: 'Print a topic of a running cluster.',
      command: '<%= config.bin %> read --bootstrap-server kafka.example:9092 --topic orders',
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
    group: Flags.string({
      summary: 'Begin at the offsets that this group has committed, without joining or committing.',
      description: `Where the group has no offset, reading begins at the log start. An offset outside a log is replaced \
by the log's start or end. Each case gets a note. A group that does not exist is an error.`,
      helpGroup: 'RANGE',
      helpValue: 'ID',
      exclusive: ['offset', 'timestamp', 'last'],
    }),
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
        'Print records like this, with the tokens of kcat: %o %T %k %s %h %t %p %K %S %R %%, %I for the time in ISO 8601, and %h{NAME} for one header.',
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
    const source = await this.openTopics(argv, flags, {
      skipsDamage: flags['skip-damaged'] === true,
      // A search by time needs the manifests of all earlier segments in a bucket anyway.
      readsLittle:
        (flags['max-records'] ?? flags.last) !== undefined && flags.timestamp === undefined,
    })
    if (flags.follow && source.mounts !== undefined) {
      throw new InvalidArgumentError(
        '--follow does not see what is added to a bucket or an archive, nor to a stream or a renamed file',
        { hint: 'read that without --follow, and then follow the directory of the broker' },
      )
    }
    const request = await this.requestOf(source, { argv, flags })
    const job = printJobOf(flags, request)
    const options = {
      ...request.options,
      // A count cannot show which records belong to a transaction whose outcome is unknown.
      selection: { ...request.options.selection, showsUndecided: !flags.count },
      onOmission: (omission: Omission) => this.#onOmission(omission),
    }

    const start =
      flags.group === undefined
        ? undefined
        : await (
            await import('../operations/read/group-start.ts')
          ).GroupStart.of(request, flags.group, options.onNote)
    const noteBatch = transactionNotes(this.otherTools)
    const records = await this.openRecords(
      { ...request, options },
      {
        decoders: decodingOptionsOf(flags),
        progress: readProgressOf(flags, job),
        printedWith: (topic) => withDecoder(job.encodings, job.decoder, topic).decoder,
        isResumed: start !== undefined,
        watched: (stored) =>
          stored
            .map((it) => start?.withinLog(it) ?? it)
            .map((it) => (noteBatch ? watchedSource(it, noteBatch) : it)),
      },
    )
    const output: ReadOutput = flags.count
      ? { onCount: (count) => this.print(`${count}\n`) }
      : { print: (partitions) => printRecords(partitions, job, options) }
    const order = {
      isList: source.isList,
      hasSeveralTopics: source.topics?.isSeveral === true,
      merge: flags.merge,
    }
    const notesDecoders = flags.decoder === 'auto' && !flags.count
    await runRead(start?.begin(records) ?? records, { ...options, ...order, notesDecoders }, output)
  }

  /** Reports a part that the answer lacks, with the hint of `--skip-damaged` if it is damaged. */
  #onOmission(omission: Omission): void {
    if (omission.error !== undefined) this.stoppingError(omission.error)
    this.omissions.onOmission(omission)
  }
}
