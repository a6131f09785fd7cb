/**
 * The entry point of the `export` command's work. It chooses the format, opens the destination,
 * which is a file, a directory of Parquet files or a stream, and commits or discards it at the end.
 * operations/export/write-records.ts reads and writes the records.
 */
import { existsSync } from 'node:fs'
import { unlessAborted } from '../../base/concurrency/unless-aborted.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { type ReadStop, ReadStops } from '../../read/transactions/committed-records.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import { WrongRecordsError } from '../../read/wrong-records-error.ts'
import type { OutputFile, OutputPath } from '../../formats/output/output-path.ts'
import { PartialFile } from '../../formats/output/partial-file.ts'
import { type ColumnKinds, isDecodedKind } from '../../formats/export/column-kinds.ts'
import { columnNotes } from '../../formats/export/column-notes.ts'
import type { Delimiter } from '../../formats/export/csv-cells.ts'
import { csvTableWriter } from '../../formats/export/csv-table.ts'
import { csvHeader, type CsvExportOptions } from '../../formats/export/csv.ts'
import { exportTyped, type TableOutput, type TypedSelection } from './type-passes.ts'
import { parquetFormat } from './parquet-format.ts'
import type { ParquetOptions } from '../../formats/export/parquet.ts'
import { ExportedTextRows } from './exported-text-rows.ts'
import { resumedSources } from './resume.ts'
import { type TextJob, textWriterFor } from '../../formats/export/text-writers.ts'
import { writeRecords, type ExportedPartition, type ExportOutcome } from './write-records.ts'
import { GzipOutput } from '../../formats/output/gzip-output.ts'
import { ZstdOutput } from '../../formats/output/zstd-output.ts'

export const EXPORT_FORMATS = ['parquet', 'csv', 'tsv', 'json', 'ndjson'] as const

export type ExportFormat = (typeof EXPORT_FORMATS)[number]

interface TextOptions extends TypedSelection, CsvExportOptions {
  readonly format: ExportFormat
  /**
   * If set, CSV or TSV gets a column for each field of the keys or values whose kind is `decoded`.
   */
  readonly fieldColumns?: ColumnKinds | undefined
}

export interface ExportFileOptions extends TextOptions {
  /** @internal */
  readonly output: OutputPath
  readonly resume: boolean
  readonly force: boolean
  readonly parquet: ParquetOptions
}

/** The result of an export to a file. */
export interface ExportResult {
  /**
   * The path of the file. If a directory was resumed, this is the new file, or the directory itself
   * if there were no new records.
   */
  readonly file: string
  readonly format: ExportFormat
  readonly bytes: number
  /** The number of records that this run has written. */
  readonly records: number
  readonly partitions: readonly ExportedPartition[]
  /**
   * The number of exported records whose transactions were aborted or are open. It is null if there
   * may be some, but a cluster does not say.
   */
  readonly uncommittedRecords: number | null
  /** Present if open transactions have kept later records out of the file. */
  readonly stoppedAt?: readonly ReadStop[]
  /** Present if the abort signal ended the export. The records are then in `FILE.partial`. */
  readonly interrupted?: true
}

const DELIMITERS: Partial<Record<ExportFormat, Delimiter>> = { csv: ',', tsv: '\t' }

/**
 * The formats whose files are invalid without their end, each with the words for the error message.
 */
const NOT_RESUMABLE: Partial<Record<ExportFormat, string>> = {
  parquet: 'one Parquet file, whose contents are at its end',
  json: 'a JSON list, which needs its end',
}

const FIELDS_NOT_RESUMABLE = 'a column for each field, because new records can change the columns'

/** Matches the name of a file that is compressed as a whole. */
const COMPRESSED_SUFFIX = /\.(?:gz|zst)$/i

/**
 * Returns the format that a file's extension implies. An unknown extension means NDJSON for a
 * stream, and throws InvalidArgumentError for a file.
 */
export function formatOfOutput(path: string | undefined, isStream = false): ExportFormat {
  if (path === undefined) return 'ndjson'
  const plain = path.replace(COMPRESSED_SUFFIX, '')
  const extension = plain.slice(plain.lastIndexOf('.') + 1).toLowerCase()
  const format = EXPORT_FORMATS.find((name) => name === extension)
  if (format !== undefined) return format
  if (extension === 'jsonl' || isStream) return 'ndjson'
  throw new InvalidArgumentError(`the format does not follow from the name ${path}`, {
    hint: 'give --format',
  })
}

/**
 * Exports records to a file, which is named `FILE.partial` until it is complete. After an error or
 * an abort, the partial file is kept if it has records, so that `resume` can continue it. It is
 * removed if its format cannot be continued: Parquet, a JSON list, or CSV with a column for each
 * field.
 *
 * Throws InvalidArgumentError if the file exists and neither `resume` nor `force` is set, and the
 * errors of {@link writeRecords}.
 */
export async function exportToFile(
  sources: readonly PartitionSource[],
  given: ExportFileOptions,
): Promise<ExportResult> {
  const stops = new ReadStops()
  const options = { ...given, selection: { ...given.selection, onStop: stops.onStop } }
  const { output, format, resume, isLabelled, onNote } = options
  const { path } = output
  if (format === 'parquet' && output.isDirectory) {
    if (resume) return exportToDirectory(sources, options, stops)
    if (!options.force) {
      throw new InvalidArgumentError(`cannot write ${path}: it is a directory`, {
        file: path,
        hint: '--resume adds a file with the new records to it; or name a file in it',
      })
    }
  }
  const suffix = COMPRESSED_SUFFIX.exec(path)?.[0].toLowerCase()
  if (suffix !== undefined && (resume || format === 'parquet')) {
    throw new InvalidArgumentError(
      resume
        ? `--resume does not work with ${suffix}`
        : `a Parquet file is compressed inside, not as ${suffix}`,
    )
  }
  const notResumableReason = options.fieldColumns ? FIELDS_NOT_RESUMABLE : NOT_RESUMABLE[format]
  if (resume && notResumableReason !== undefined) {
    throw new InvalidArgumentError(`--resume does not work with ${notResumableReason}`, {
      hint: options.fieldColumns
        ? '--force exports all records again'
        : '--output DIR/ --format parquet --resume adds a file to a directory; csv, tsv and ndjson are resumed in one file',
    })
  }
  const delimiter = DELIMITERS[format]
  const headerBytes = delimiter === undefined ? 0 : csvHeader(isLabelled, delimiter).length
  const isResumable = notResumableReason === undefined && suffix === undefined
  const file = await output.open({ ...options, isResumable })
  const gzip = suffix === '.gz' ? new GzipOutput(file) : undefined
  const compressed = suffix === '.zst' ? new ZstdOutput(file) : gzip
  let writtenBytes = 0
  const write = async (bytes: Uint8Array): Promise<boolean> => {
    if (bytes.length > 0) await (compressed ?? file).write(bytes)
    writtenBytes += bytes.length
    return true
  }
  const restartOf = (partial: PartialFile) => (): void => {
    compressed?.restart()
    partial.truncate(0)
  }
  // Only a file can be restarted, because a pipe cannot take its bytes back.
  const restart = file instanceof PartialFile ? restartOf(file) : undefined
  try {
    const outcome = await (format === 'parquet'
      ? exportTyped(
          sources,
          { write, restart },
          options,
          parquetFormat(isLabelled, options.parquet),
        )
      : exportText(sources, file, { ...options, format }, { write, gzip, restart }).finally(() =>
          compressed?.finish(),
        ))
    if (outcome.isComplete) file.commit()
    return resultOf({ file: path, format, bytes: file.size }, outcome, stops)
  } catch (error) {
    // These records are wrong, and must not look like a beginning that could be resumed. A file
    // with the records of an earlier run is kept.
    if (error instanceof WrongRecordsError && file instanceof PartialFile && file.isNew)
      file.discard()
    throw error
  } finally {
    // The export was neither committed nor discarded. Its partial file is kept unless its format
    // cannot be continued, or this run began it and wrote no record.
    if (!file.isClosed) {
      const hasRecords = Math.max(writtenBytes, gzip?.body.sum.size ?? 0) > headerBytes
      if (
        !(file instanceof PartialFile) ||
        notResumableReason !== undefined ||
        (file.isNew && !hasRecords)
      )
        file.discard()
      else if (hasRecords) onNote(partialFileNote(file, isResumable))
      file.close()
    }
  }
}

async function exportToDirectory(
  sources: readonly PartitionSource[],
  options: ExportFileOptions,
  stops: ReadStops,
): Promise<ExportResult> {
  const { output, format } = options
  const { addParquetFile } = await import('./parquet-directory.ts')
  const file = output.openInDirectory()
  try {
    const { added, ...outcome } = await addParquetFile(sources, file, options)
    const bytes = added === undefined ? 0 : file.size
    return resultOf({ file: added ?? output.path, format, bytes }, outcome, stops)
  } finally {
    if (!file.isClosed) file.discard()
  }
}

function resultOf(
  written: Pick<ExportResult, 'file' | 'format' | 'bytes'>,
  { partitions, isComplete, uncommittedRecords }: ExportOutcome,
  stops: ReadStops,
): ExportResult {
  const records = partitions.reduce((sum, each) => sum + each.records, 0)
  const result = { ...written, records, partitions, uncommittedRecords, ...stops.result }
  return isComplete ? result : { ...result, interrupted: true }
}

function partialFileNote({ partialPath }: PartialFile, isResumable: boolean): string {
  const resume = isResumable ? '--resume continues after its last record, ' : ''
  return `${partialPath} holds what was exported; ${resume}--force starts again`
}

/**
 * Exports records to a stream. Throws InvalidArgumentError for Parquet, which needs an output file.
 */
export async function exportToStream(
  sources: readonly PartitionSource[],
  options: TextOptions & {
    /** Receives the bytes, and returns false if the stream's reader has gone. */
    readonly write: (bytes: Uint8Array) => boolean | Promise<boolean>
  },
): Promise<ExportOutcome> {
  const { format } = options
  if (format === 'parquet') throw new InvalidArgumentError('--format parquet needs --output FILE')
  const { write, ...rest } = options
  return exportNewText(sources, { write }, { ...rest, format })
}

function exportNewText(
  sources: readonly PartitionSource[],
  output: TableOutput,
  options: TextOptions & Pick<TextJob, 'format'>,
): Promise<ExportOutcome> {
  const { format, fieldColumns: kinds, encodings, isLabelled, escapeFormulas } = options
  const delimiter = DELIMITERS[format]
  if (kinds === undefined || delimiter === undefined)
    return writeRecords(sources, { ...options, ...output, writer: textWriterFor(format, options) })
  const job = { delimiter, kinds, encodings, isLabelled, escapeFormulas }
  return exportTyped(sources, output, options, {
    kinds,
    notesOf: (type, part) => columnNotes(type, part, false),
    writerFor: (types) => csvTableWriter({ ...job, format: 'csv table', types }),
  })
}

async function exportText(
  sources: readonly PartitionSource[],
  file: OutputFile,
  options: ExportFileOptions & Pick<TextJob, 'format'>,
  output: TableOutput,
): Promise<ExportOutcome> {
  if (!options.resume || !(file instanceof PartialFile))
    return exportNewText(sources, output, options)
  const { format, isLabelled, encodings, signal } = options
  const writer = textWriterFor(format, options)
  const { key, value } = options.parquet
  const isDecoded = { key: isDecodedKind(key), value: isDecodedKind(value) }
  const layout = { delimiter: DELIMITERS[format], isLabelled, encodings, isDecoded }
  const rows = new ExportedTextRows(file, layout)
  file.truncate(rows.endPosition)
  const resuming = resumedSources(sources, rows, {
    ...options,
    ...layout,
    path: options.output.path,
    wasComplete: existsSync(file.path),
    newWriter: () => textWriterFor(format, options),
  })
  // If the signal has aborted, the export ends before its first record, so it does not matter which
  // sources it gets.
  const sourcesToExport = (await unlessAborted(resuming, signal)) ?? sources
  const { hasLegacyLayout } = rows
  const continued = { ...options, ...output, writer, isContinued: file.size > 0, hasLegacyLayout }
  return writeRecords(sourcesToExport, continued)
}
