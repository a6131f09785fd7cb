import { Args, Flags } from '@oclif/core'
import { AppendCommand, type AppendResult } from '../cli/base/append-command.ts'
import type { ErrorJson } from '../operations/error-json.ts'
import {
  appendTargetOf,
  batchFlags,
  folderOptionsOf,
  topicOptionsOf,
  writeFlags,
} from '../cli/flags/append.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { nowOf } from '../cli/flags/common.ts'
import { importFlags, importOptionsOf } from '../cli/flags/import.ts'
import { withProgress } from '../cli/progress.ts'
import { countRecords, dryRunFileSystem } from '../operations/append/dry-run.ts'
import { recordFeed } from '../operations/append/feed.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import { openImport } from '../operations/input/import.ts'
import { plural } from '../render/format.ts'

export type ImportResult =
  AppendResult | { readonly dryRun: true; readonly records: number } | { readonly error: ErrorJson }

export default class Import extends AppendCommand<ImportResult> {
  static override enableJsonFlag = true
  static override summary = 'Append the records of a Parquet, CSV, TSV or JSON file.'
  static override description = `Appends the records of a file to a partition. DIR must be named topic-partition, \
and is created if it is missing. A file from "kafkats export" keeps its timestamps, keys, values and headers, but \
gets new offsets. The output of "kcat -J", "rpk topic consume" and kafka-console-consumer is read too.

For other tables, --key-column and --value-column name the keys and values. Without a column of values, each row \
becomes a JSON value. The charset, delimiter, title rows and gzip are detected, and a note reports every guess and \
every column that is left out.

If DIR is a log directory, each record returns to the partition that it was exported from, or with --topic goes to \
that topic by its key. To import an export of several partitions into one, choose one with --from-partition or take \
all with --merge.

With --bootstrap-server and --topic, the records are sent to a running cluster, and FILE is the only argument. If a \
batch is rejected, earlier batches are kept and reported, and the exit status is 1.`
  static override examples = [
    {
      description: 'Count the records that would be appended.',
      command:
        "printf 'key,value\\na,1\\nb,2\\n' | <%= config.bin %> import new/orders-0 --format csv --dry-run",
    },
    {
      description: 'Import a table without a header, each row as a JSON value.',
      command:
        "printf '7;Ada\\n8;Bob\\n' | <%= config.bin %> import new/customers-0 --columns id,name --key-column id",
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
    ...importFlags,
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
    const partitioner = await partitionerOf(flags.partitioner ?? 'murmur2')
    const onNote = (text: string): void => this.note(text)
    const input = await openImport(target.file, { ...importOptionsOf(flags, target), onNote })
    const options = { text: 'Importing', totalBytes: input.sizeInBytes }
    const outcome = await withProgress(options, async (onProgress) => {
      const feed = recordFeed(input.groups, {
        signal: this.interruption.signal,
        now: () => nowOf(flags.now),
        onProgress: () => onProgress(input.doneBytes()),
        onNote,
      })
      if (target.kind !== 'cluster') {
        const fs = flags['dry-run'] ? dryRunFileSystem() : undefined
        return this.appendTo(
          target,
          flags,
          partitioner,
          { ...folderOptionsOf('import', flags), fs },
          feed,
        )
      }
      if (flags['dry-run']) {
        this.note('a dry run checks only the input; it does not ask the cluster')
        return countRecords(feed)
      }
      const { appendToTopic } = await import('../operations/cluster/append.ts')
      const topicOptions = topicOptionsOf(flags, target.cluster, partitioner)
      return appendToTopic(target.cluster, topicOptions, feed)
    }).finally(input.close)
    if (typeof outcome === 'number') return this.#reportDryRun(outcome)
    if (!flags['dry-run']) return this.report(outcome)
    if (outcome.failure !== undefined) return { error: this.reportFailure(outcome.failure) }
    return this.#reportDryRun(
      [outcome.totals].flat().reduce((sum, { records }) => sum + records, 0),
    )
  }

  #reportDryRun(records: number): ImportResult {
    this.print(`${plural(records, 'record')} would be appended\n`)
    return { dryRun: true, records }
  }
}
