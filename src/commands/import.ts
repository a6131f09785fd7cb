import { Args, Flags } from '@oclif/core'
import { AppendCommand, type AppendCommandResult } from '../cli/base/append-command.ts'
import type { ErrorJson } from '../sources/error-json.ts'
import {
  appendFlags,
  appendTargetOf,
  batchFlags,
  dirOptionsOf,
  writeFlags,
} from '../cli/flags/append.ts'
import { clusterFlags, clusterTargetOf } from '../cli/flags/cluster.ts'
import { nowOf, threadsFlag } from '../cli/flags/common.ts'
import { importFlags, importOptionsOf, newLogOf } from '../cli/flags/import.ts'
import { schemaEncodingOf, schemaFlags } from '../cli/flags/schema.ts'
import { printText } from '../cli/terminal.ts'
import { allowsLargeRows } from '../formats/input/limits.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import { type ImportDryRun, type ImportRequest, runImport } from '../operations/import/run.ts'
import { plural } from '../render/format.ts'
import { previewText } from '../render/import-text.ts'
import { openCodecPool } from '../records/codec-threads.ts'

export type ImportResult = AppendCommandResult | ImportDryRun | { readonly error: ErrorJson }

export default class Import extends AppendCommand<ImportResult> {
  static override enableJsonFlag = true
  static override summary = 'Append the records of a Parquet, CSV, TSV or JSON file.'
  static override description = `Appends the records of a file to a partition. DIR is \
created if it is missing. A file from "kafkats export" keeps its timestamps, keys, values and headers, but \
gets new offsets. The output of "kcat -J", "rpk topic consume", "kcl consume -f json" and kafka-console-consumer is read too.

For other tables, --key-column and --value-column name the keys and values. Without a column of values, each row \
becomes a JSON value. The delimiter, title rows, gzip and zstd are detected, and a note names every column that is left out. \
--dry-run shows what was decided.

--value-subject or --value-schema encodes values as Avro, Protobuf or JSON Schema, and converts each cell by the type \
of its field.

Several files are read in turn. A directory stands for the files below it, and a name such as region=eu, as Spark \
and Hive write it, adds a column.

If DIR is a log directory, each record returns to the partition that it was exported from. With --topic it does so if \
the topic has the same name and all partitions of the rows, unless its keys show that it was spread anew. Otherwise \
its key decides, as in "kafkats append", and the import is refused if an old value of a key would come last. Of an \
export of several topics, --topic takes only the one with that name.

A new or empty DIR that is not named topic-partition becomes a log directory with --topic, or if the first record \
names its topic and partition. Otherwise it becomes one log.

With --bootstrap-server and --topic, the records are sent to a running cluster, and DIR is left out. --config \
then sets configs of the topic, and is refused if it could remove records that the topic has.

If retention would soon delete the records, a topic that the command creates in a cluster has it turned off. In any \
other topic, an old record must follow a recent one, unless you give --accept-loss or --new-timestamps. In a log \
directory, that holds for the limits in its metadata log.

If a record of a file is invalid or is rejected, nothing is appended, and the exit status is 1. Of a pipe, the earlier \
batches are kept and reported. If the import of a file into a directory is killed, run the same command again.`
  static override examples = [
    {
      description: 'Show the records that would be appended.',
      command:
        "printf 'key,value\\na,1\\nb,2\\n' | <%= config.bin %> import new/orders-0 --dry-run",
    },
    {
      description: 'Import a table without a header, each row as a JSON value.',
      command:
        "printf '7;Ada\\n8;Bob\\n' | <%= config.bin %> import new/customers-0 --columns id,name --key-column id",
    },
    {
      description: 'Copy a partition by way of CSV.',
      command:
        '<%= config.bin %> export data/orders-0 --format csv | <%= config.bin %> import new/copy-0 --compression zstd',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'Partition directory, or a log directory.',
      ignoreStdin: true,
    }),
    file: Args.string({
      description: 'Files or directories of records; - or nothing reads stdin.',
      ignoreStdin: true,
    }),
  }
  static override strict = false
  static override flags = {
    ...importFlags,
    ...schemaFlags,
    ...batchFlags,
    'new-timestamps': appendFlags['new-timestamps'],
    throughput: appendFlags.throughput,
    ...writeFlags,
    'dry-run': Flags.boolean({
      summary: 'Check everything and show the first records, but append nothing.',
      helpGroup: 'SAFETY',
    }),
    threads: threadsFlag,
    ...clusterFlags,
  }

  override async run(): Promise<ImportResult> {
    const { argv, flags, metadata } = await this.parse(Import)
    this.codecPool = openCodecPool(flags.threads)
    const [dir, ...inputs] = argv.map(String)
    const isToDirectory = dir !== undefined && clusterTargetOf(flags) === undefined
    const journalKey = isToDirectory
      ? this.rollBackEarlierRun('import', dir, inputs, flags)
      : undefined
    const target = appendTargetOf(argv.map(String), flags, { acceptsLogDir: true })
    const writing = dirOptionsOf('import', flags)
    const partitioner =
      flags.partitioner === undefined ? undefined : await partitionerOf(flags.partitioner)
    const encoding = await schemaEncodingOf(flags, target, this.context.onNote)
    const request: ImportRequest = {
      target,
      paths: target.paths,
      isTyped: this.announceTerminalInput(target.paths[0]),
      reading: {
        ...importOptionsOf(flags, target),
        schemas: encoding?.schemas,
        hasLargeRows: allowsLargeRows(writing.config),
      },
      onOpened: (decisions) => this.#noteUnusedFormatFlags(decisions),
      records: { encoding, now: () => nowOf(flags.now), newTimestamps: flags['new-timestamps'] },
      throughput: flags.throughput,
      partitioner,
      mergesIntoOne:
        flags.merge && (target.kind === 'partition-dir' || flags.partition !== undefined),
      partitions: flags.partitions,
      writing,
      journalKey,
      newDir: newLogOf(target),
      followLinks: flags['follow-links'],
      mayCompress: metadata.flags['compression']?.setFromDefault === true,
      isDryRun: flags['dry-run'],
    }
    const outcome = await runImport(request, this.context)
    if ('dryRun' in outcome) return this.#reportDryRun(outcome)
    return flags['dry-run'] ? { error: this.reportFailure(outcome.failure) } : this.report(outcome)
  }

  /** Names the flags that do nothing for the format of a single file. Several files can differ. */
  #noteUnusedFormatFlags({ format, files }: ImportDryRun['layout']): void {
    if (files !== 1) return
    this.noteUnused([format === 'parquet' ? 'charset' : 'time-of-day'], `on ${format}`)
    this.noteUnused([format === 'console' ? 'timestamp-unit' : 'tabs-in-values'], `on ${format}`)
  }

  #reportDryRun(result: ImportDryRun): ImportResult {
    // The preview goes to stderr, because scripts read the count from stdout.
    if (!this.jsonEnabled() && result.firstRecords.length > 0)
      printText('stderr', previewText(result, this.width), this.color)
    this.print(`${plural(result.records, 'record')} would be appended\n`)
    return result
  }
}
