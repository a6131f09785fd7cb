import { Args, Flags } from '@oclif/core'
import { AppendCommand, type AppendResult } from '../cli/base/append-command.ts'
import {
  appendTargetOf,
  batchFlags,
  folderOptionsOf,
  topicOptionsOf,
  type Destination,
  writeFlags,
} from '../cli/flags/append.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { encodingFlags, encodingsOf, nowOf } from '../cli/flags/common.ts'
import { withProgress } from '../cli/progress.ts'
import {
  formatOfName,
  IMPORT_FORMATS,
  openImport,
  type PartitionChoice,
} from '../operations/append/import.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import { CountingSink } from '../operations/append/sink.ts'
import { notingTimeUnit } from '../operations/append/time-unit.ts'
import { plural } from '../render/format.ts'

export type ImportResult = AppendResult | { readonly dryRun: true; readonly records: number }

export default class Import extends AppendCommand<ImportResult> {
  static override enableJsonFlag = true
  static override summary = 'Append the records of a Parquet, CSV, TSV or JSON file.'
  static override description = `Appends what "kafkats export" wrote, with the same timestamps, keys, values and headers; offsets \
and producers are those of the log that is written. DIR must be named topic-partition; it is \
created, with parents, if missing. In other tables --key-column and --value-column name \
the keys and values; without a column of values each row becomes a JSON value.

If DIR is a log directory, each record goes back to the partition that it was exported from; with --topic \
to the partitions of that topic, by key. For one partition choose the records of an export of several \
with --from-partition, or take all with --merge.

With --bootstrap-server and --topic the records go to a running cluster, each to the partition of \
its key; FILE is then the only argument. If an append is refused, what was accepted before stays \
and is reported, and the exit status is 1.`
  static override examples = [
    {
      description: 'Count the records that would be appended.',
      command:
        "printf 'key,value\\na,1\\nb,2\\n' | <%= config.bin %> import new/orders-0 --format csv --dry-run",
    },
    {
      description: 'Copy a partition by way of CSV.',
      command:
        '<%= config.bin %> export data/orders-0 --format csv | <%= config.bin %> import new/copy-0 --format csv --compression zstd',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'Partition directory, named topic-partition, or a log directory.',
      ignoreStdin: true,
    }),
    file: Args.string({
      description: 'File of records; - or nothing reads stdin (not Parquet).',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    format: Flags.option({
      summary: 'Read FILE in this format [default: by its name, else ndjson].',
      helpGroup: 'FORMAT',
      options: IMPORT_FORMATS,
    })(),
    'key-column': Flags.string({
      summary: 'Take keys from this column [default: key].',
      helpGroup: 'FORMAT',
      helpValue: 'NAME',
    }),
    'value-column': Flags.string({
      summary: 'Take values from this column [default: value, else the row as JSON].',
      helpGroup: 'FORMAT',
      helpValue: 'NAME',
    }),
    ...encodingFlags,
    'from-partition': Flags.string({
      summary: 'Import only the records that were exported from this partition.',
      helpGroup: 'RANGE',
      helpValue: 'NAME',
      exclusive: ['merge'],
    }),
    merge: Flags.boolean({
      summary: 'Import the records of all exported partitions.',
      helpGroup: 'RANGE',
    }),
    ...batchFlags,
    ...writeFlags,
    'dry-run': Flags.boolean({
      summary: 'Read and check everything, append nothing.',
      helpGroup: 'SAFETY',
    }),
    ...clusterFlags,
  }

  override async run(): Promise<ImportResult> {
    const { args, flags } = await this.parse(Import)
    const target = appendTargetOf(args, flags, { acceptsRoot: true })
    const input = await openImport(target.file, {
      format: flags.format ?? formatOfName(target.file),
      encodings: encodingsOf(flags),
      columns: { key: flags['key-column'], value: flags['value-column'] },
      now: () => nowOf(flags.now),
      partitions: choiceOf(flags, target),
    })
    const options = { text: 'Importing', totalBytes: input.sizeInBytes }
    const counted = flags['dry-run'] ? new CountingSink() : undefined
    const outcome = await withProgress(options, async (onProgress) => {
      const feed = notingTimeUnit(input.feed(onProgress), (text) => this.note(text))
      if (counted !== undefined) {
        await feed(counted)
        return undefined
      }
      const partitioner = await partitionerOf(flags.partitioner ?? 'murmur2')
      if (target.kind === 'cluster') {
        const { appendToTopic } = await import('../client/append.ts')
        return appendToTopic(
          target.cluster,
          topicOptionsOf(flags, target.cluster, partitioner),
          feed,
        )
      }
      return this.appendTo(target, flags, partitioner, folderOptionsOf('import', flags), feed)
    })
    if (outcome !== undefined) return this.report(outcome)
    const records = counted?.records ?? 0
    this.print(`${plural(records, 'record')} would be appended\n`)
    return { dryRun: true, records }
  }
}

/** Keys determine the partition of a topic's records, so its partitions may come together. */
function choiceOf(
  flags: { readonly 'from-partition'?: string | undefined; readonly merge: boolean },
  target: Destination,
): PartitionChoice {
  const name = flags['from-partition']
  if (name !== undefined) return { take: 'one', name }
  if (flags.merge || (target.kind === 'root' && target.topic === undefined)) return { take: 'all' }
  const isOfTopic =
    target.kind === 'root' || (target.kind === 'cluster' && target.cluster.partition === undefined)
  return { take: isOfTopic ? 'one-topic' : 'one-partition' }
}
