import { Flags } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { RecordsCommand } from '../cli/base/records-command.ts'
import { clusterFlags } from '../cli/flags/cluster.ts'
import { columnFlags, columnOptionsOf } from '../cli/flags/columns.ts'
import { encodingFlags, threadsFlag } from '../cli/flags/common.ts'
import { pairDecoderFlag } from '../cli/flags/decoder.ts'
import { decoderFlags, decodingOptionsOf } from '../cli/flags/value-decoder.ts'
import { filterFlags, recordArgs } from '../cli/flags/filter.ts'
import { filesOfFlags } from '../cli/flags/named-files.ts'
import { Output } from '../cli/output.ts'
import { outputPathOf } from '../cli/output-path.ts'
import { decoderFiles } from '../formats/decode/decoder-files.ts'
import { yieldToEventLoop, withProgress } from '../cli/progress.ts'
import { isStdoutPiped } from '../cli/read-progress.ts'
import { isWholeRange, rangeFlags } from '../cli/flags/range.ts'
import { InvalidArgumentError, NotAPartitionError } from '../base/errors.ts'
import {
  EXPORT_FORMATS,
  exportToFile,
  exportToStream,
  formatOfOutput,
  type ExportResult,
} from '../operations/export/run.ts'
import { importCommandNote } from '../operations/export/import-hint.ts'
import { sizeOfSources } from '../read/partition-source.ts'
import { exportText, uncommittedNote } from '../render/export-text.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { withSignal } from '../cli/signals.ts'
import { replicaFlags, severalTopicFlags } from '../cli/flags/topic.ts'
import { openCodecPool } from '../records/codec-threads.ts'

/**
 * Adds a hint about `--output` if the path that is not a partition has the extension of an export
 * format. The user has then probably given the file to write as a positional argument.
 */
function withOutputHint(error: Error): Error {
  if (!(error instanceof NotAPartitionError)) return error
  const { file = '' } = error
  if (!EXPORT_FORMATS.some((format) => file.endsWith(`.${format}`))) return error
  return Object.assign(error, { hint: `--output ${shellQuoted(file)} writes to it` })
}

export default class Export extends RecordsCommand<ExportResult | undefined> {
  static override enableJsonFlag = true
  static override summary = 'Write records to a Parquet, CSV, TSV or JSON file.'
  static override description = `Writes the records of a partition, of the users' topics in a log directory, or of \
topics of a running cluster. "kafkats import" appends them again with the same keys, values, headers and timestamps. Without --output, \
or with --output -, the records go to stdout, which does not work for Parquet.

The command writes FILE.partial, and renames it to FILE when it is complete. Even with --force, it never replaces its \
source or a file of a log. It writes straight into a pipe or a device. --resume continues an interrupted CSV, TSV or \
NDJSON export, or adds the new records of every partition to a complete one. With --output DIR/ --format parquet, it adds them \
to the directory as one more file, which has the columns of the earlier ones. It exits with 3 if records were deleted meanwhile, and refuses a replaced topic and other encodings or decoders.

In CSV and TSV, a cell such as =1+1 gets an apostrophe, so that a spreadsheet does not take it for a formula. Its \
encoding is then "escaped", and an import removes the apostrophe.

With --value-as decoded, CSV and TSV have a column for each field, such as value.customer.id, and times in ISO 8601. Such a file \
is for reading: it cannot be resumed, and an import makes a JSON value of each row.

Records of aborted and open transactions are left out; see --isolation. At a damaged batch the command stops, leaves \
FILE.partial, and exits with 3. --skip-damaged continues after the damage.`
  static override examples = [
    {
      description: 'Write a table of all records.',
      command: '<%= config.bin %> export data/orders-0 --output orders.parquet --force',
    },
    {
      description: 'Add a Parquet file with the records that are new since the last run.',
      command: '<%= config.bin %> export data/orders-0 --output orders/ --format parquet --resume',
    },
  ]
  static override args = recordArgs
  static override strict = false
  static override flags = {
    output: Flags.string({ char: 'o', summary: 'Write to FILE; - is stdout.', helpValue: 'FILE' }),
    resume: Flags.boolean({
      summary: 'Add the records that follow those in FILE, or in the Parquet files of DIR/.',
      dependsOn: ['output'],
      exclusive: ['force', 'last', 'max-records', 'max-messages', 'merge'],
    }),
    force: Flags.boolean({ summary: 'Overwrite FILE if it exists.' }),
    ...filterFlags,
    ...rangeFlags,
    'max-records': Flags.integer({
      char: 'n',
      summary: 'Write at most N records of a partition.',
      helpGroup: 'RANGE',
      min: 0,
      helpValue: 'N',
    }),
    ...columnFlags,
    decoder: pairDecoderFlag,
    ...decoderFlags,
    ...encodingFlags,
    threads: threadsFlag,
    ...clusterFlags,
    ...severalTopicFlags,
    ...replicaFlags,
  }

  protected override catch(error: Error): Promise<void> {
    return super.catch(withOutputHint(this.stoppingError(error)))
  }

  #noteAtEnd(uncommittedRecords: number | null, importNote: string | undefined): void {
    for (const text of [uncommittedNote(uncommittedRecords), importNote])
      if (text !== undefined) this.note(text)
  }

  override async run(): Promise<ExportResult | undefined> {
    const { argv, flags } = await this.parse(Export)
    this.codecPool = openCodecPool(flags.threads)
    const source = await this.openTopics(argv, flags, {
      skipsDamage: flags['skip-damaged'] === true,
    })
    const request = await this.requestOf(source, { argv, flags })
    const { resume, force } = flags
    const output = outputPathOf(flags.output, source, [
      ...filesOfFlags(flags, Export.flags, ['output']),
      ...(await decoderFiles(decodingOptionsOf(flags))),
    ])
    const path = output?.path
    if (path === undefined && resume)
      throw new InvalidArgumentError(`--resume needs a file, and "${flags.output}" is stdout`)
    const format =
      flags.format ?? formatOfOutput(flags.output, output === undefined || output.isDirect)
    if (path === undefined && this.jsonEnabled()) {
      throw new InvalidArgumentError(
        '--json and the records cannot share stdout: give --output FILE',
      )
    }
    const columns = columnOptionsOf(flags, format)
    if (format === 'parquet' && (flags.key ?? flags.header) === undefined)
      this.noteUnused(
        Object.keys(encodingFlags),
        'on Parquet; --value-as and --key-as choose its types',
      )
    const options = {
      ...request.options,
      format,
      parquet: columns.parquet,
      fieldColumns: columns.fieldColumns,
      escapeFormulas: flags['escape-formulas'],
      isLabelled: source.isList,
      merge: flags.merge,
      yieldToEventLoop,
    }
    const decoders = decodingOptionsOf({ ...flags, ...columns.decoders })
    const importNote = importCommandNote(
      output?.isDirect === true ? undefined : path,
      options,
      decoders,
    )
    const isHidden = path === undefined && (process.stdout.isTTY || isStdoutPiped())
    // These flags need a first pass that chooses the latest or the last records. The export's own
    // progress line would not see that pass, so the reader's line is shown instead.
    const hasFirstPass = !resume && (flags['latest-per-key'] || flags.last !== undefined)
    const records = await this.openRecords(request, {
      decoders,
      progress: { text: 'Exporting', isHidden: isHidden || !hasFirstPass },
      isParquet: format === 'parquet',
      isResumed: resume && output?.hasFileToResume === true,
    })
    try {
      const { sources, findDeclaredType } = records
      const totalBytes = isWholeRange(flags) && !resume ? sizeOfSources(sources) : undefined
      const progress = { text: 'Exporting', totalBytes, isHidden: isHidden || hasFirstPass }
      let result: ExportResult | undefined
      if (output === undefined) {
        const stdout = new Output('data')
        const write = async (bytes: Uint8Array): Promise<boolean> => {
          await stdout.write(bytes)
          return !stdout.closed
        }
        const exporting = (onProgress?: (doneBytes: number) => void) =>
          exportToStream(sources, { ...options, findDeclaredType, write, onProgress }).finally(() =>
            stdout.end(),
          )
        const { uncommittedRecords } = await withProgress(progress, exporting)
        if (!stdout.closed) this.#noteAtEnd(uncommittedRecords, importNote)
      } else {
        result = await withProgress(progress, (onProgress) => {
          const exporting = (signal?: AbortSignal): Promise<ExportResult> =>
            exportToFile(sources, {
              ...options,
              findDeclaredType,
              output,
              resume,
              force,
              onProgress,
              signal,
            })
          // For a pipe or a device, as for stdout, a signal may end the process at once, because no
          // file is left half written.
          return output.isDirect ? exporting() : withSignal(exporting)
        })
        if (result.interrupted === true) this.setExitStatus(EXIT.failed)
        this.print(exportText(result))
        this.#noteAtEnd(result.uncommittedRecords, importNote)
      }
      await records.noteFindings()
      return result
    } finally {
      await records.close()
    }
  }
}
