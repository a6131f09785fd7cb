import { Args, Flags } from '@oclif/core'
import { AppendCommand, type AppendResult } from '../cli/base/append-command.ts'
import type { ErrorJson } from '../sources/error-json.ts'
import {
  appendFlags,
  appendTargetOf,
  batchFlags,
  folderOptionsOf,
  topicOptionsOf,
  writeFlags,
} from '../cli/flags/append.ts'
import { clusterFlags, clusterTargetOf } from '../cli/flags/cluster.ts'
import { nowOf, threadsFlag } from '../cli/flags/common.ts'
import { importFlags, importOptionsOf, newLogOf } from '../cli/flags/import.ts'
import { schemaEncodingOf, schemaFlags } from '../cli/flags/schema.ts'
import { withProgress } from '../cli/progress.ts'
import { printText } from '../cli/terminal.ts'
import { countRecords } from '../operations/append/dry-run.ts'
import { exportedPartitionCount } from '../operations/append/default-partitions.ts'
import { type FeedOptions, recordFeed } from '../operations/append/feed.ts'
import { pacedFeed } from '../operations/append/paced-feed.ts'
import { PartitionChooser } from '../operations/append/partition-chooser.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import type { FeedPreview } from '../operations/append/sink.ts'
import { limitOf } from '../operations/append/throughput.ts'
import { type ImportInput, openImport } from '../formats/input/import.ts'
import { allowsLargeRows } from '../formats/input/limits.ts'
import { type PreviewRecord, withPreview } from '../formats/input/preview.ts'
import { destinationOf } from '../sources/locate/destination.ts'
import { plural } from '../render/format.ts'
import { type ImportDryRun, previewText } from '../render/import-text.ts'
import { openCodecPool } from '../records/codec-threads.ts'

export type ImportResult = AppendResult | ImportDryRun | { readonly error: ErrorJson }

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
    const whole = isToDirectory ? this.beginAgain('import', dir, inputs, flags) : undefined
    const target = appendTargetOf(argv.map(String), flags, { acceptsRoot: true })
    const folderOptions = folderOptionsOf('import', flags)
    const named =
      flags.partitioner === undefined ? undefined : await partitionerOf(flags.partitioner)
    const onNote = (text: string): void => this.note(text)
    const { paths } = target
    const bySchema = await schemaEncodingOf(flags, target, onNote)
    const isTyped = this.announceTerminalInput(paths[0])
    const reading = {
      ...importOptionsOf(flags, target),
      schemas: bySchema?.schemas,
      hasLargeRows: allowsLargeRows(folderOptions.config),
    }
    const input = await openImport(paths, { ...reading, onNote })
    const feeding = {
      encoding: bySchema,
      signal: this.interruption.signal,
      now: () => nowOf(flags.now),
      newTimestamps: flags['new-timestamps'],
    }
    const isFile = input.sizeInBytes !== undefined
    const preview = isFile ? previewOf(input, feeding) : undefined
    const chooser = new PartitionChooser({
      named, // The order of a key's values shows only in their own times.
      preview: previewOf(input, { ...feeding, newTimestamps: false }),
      isPipe: !isFile,
      onNote,
    })
    const { format, files } = input.decisions
    if (files === 1)
      this.noteUnused([format === 'parquet' ? 'charset' : 'time-of-day'], `on ${format}`)
    if (files === 1)
      this.noteUnused([format === 'console' ? 'timestamp-unit' : 'tabs-in-values'], `on ${format}`)
    const firstRecords: PreviewRecord[] = []
    const groups = flags['dry-run'] ? withPreview(input.groups, firstRecords) : input.groups
    const limit = flags['dry-run'] ? undefined : limitOf(flags.throughput, feeding.signal)
    const options = { text: 'Importing', totalBytes: input.sizeInBytes, isHidden: isTyped }
    const outcome = await withProgress(options, async (onProgress) => {
      const isOnePartition = target.kind === 'folder' || flags.partition !== undefined
      if (flags.merge && isOnePartition) await chooser.checkOnePartition()
      const records = await recordFeed(groups, {
        ...feeding,
        onProgress: () => onProgress(input.doneBytes()),
        onNote,
      })
      const feed = pacedFeed(records, limit, feeding.now)
      if (target.kind !== 'cluster') {
        const disk = flags['dry-run'] ? this.inMemory() : undefined
        const log = input.isWithoutTopic ? newLogOf(target) : undefined
        const followLinks = flags['follow-links']
        const to =
          log === undefined
            ? target
            : ({ kind: 'folder', dir: destinationOf(log, { followLinks }) } as const)
        const file = preview && { preview, sizeInBytes: input.sizeInBytes ?? 0 }
        const writing = {
          ...disk,
          file,
          whole: isFile ? whole : undefined,
          isLive: !isFile,
          judgesSize: isFile,
        }
        const defaultPartitions = preview && (() => exportedPartitionCount(preview))
        return this.appendTo(
          to,
          { ...flags, defaultPartitions },
          chooser,
          { ...folderOptions, ...writing },
          feed,
        )
      }
      if (flags['dry-run']) {
        this.note('a dry run checks only the input; it does not ask the cluster')
        return countRecords(feed)
      }
      const { copyToCluster } = await import('../operations/cluster/append.ts')
      const topicOptions = {
        ...topicOptionsOf(flags, target.cluster, chooser),
        partitions: flags.partitions,
        configs: folderOptions.config,
        mayCompress: metadata.flags['compression']?.setFromDefault === true,
        preview,
        now: () => nowOf(flags.now),
        onNote,
      }
      return copyToCluster(target.cluster, topicOptions, this.interruptible(feed))
    }).finally(input.close)
    const shown = firstRecords.map((it) =>
      feeding.newTimestamps ? { ...it, timestamp: null } : it,
    )
    const found = { layout: input.decisions, firstRecords: shown }
    if (typeof outcome === 'number')
      return this.#reportDryRun({ dryRun: true, records: outcome, ...found })
    if (!flags['dry-run']) return this.report(outcome)
    if (outcome.failure !== undefined) return { error: this.reportFailure(outcome.failure) }
    const records = [outcome.totals].flat().reduce((sum, totals) => sum + totals.records, 0)
    return this.#reportDryRun({ dryRun: true, records, ...found })
  }

  #reportDryRun(result: ImportDryRun): ImportResult {
    // Scripts read the count from stdout.
    if (!this.jsonEnabled() && result.firstRecords.length > 0)
      printText('stderr', previewText(result, this.width), this.color)
    this.print(`${plural(result.records, 'record')} would be appended\n`)
    return result
  }
}

function previewOf(
  input: ImportInput,
  feeding: Omit<FeedOptions, 'onNote' | 'onProgress'>,
): FeedPreview {
  const nothing = (): undefined => undefined
  return () => recordFeed(input.readAgain(), { ...feeding, onNote: nothing, onProgress: nothing })
}
