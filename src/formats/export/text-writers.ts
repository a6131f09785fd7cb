import { type CsvExportOptions, csvWriter } from './csv.ts'
import { jsonListWriter, ndjsonWriter } from './ndjson.ts'
import { type ExportWriter, withTextPieces } from './export-writer.ts'

/** The settings of a text writer as plain data, which can be sent to a worker thread. */
export interface TextJob extends CsvExportOptions {
  readonly format: 'csv' | 'tsv' | 'json' | 'ndjson'
}

/**
 * Returns the export writer of a text format. Except for a JSON list, worker threads can write
 * parts of the file.
 */
export function textWriterFor(format: TextJob['format'], options: CsvExportOptions): ExportWriter {
  const { encodings, isLabelled, escapeFormulas } = options
  // The first object of a list has no comma before it, so a worker would have to know whether any
  // record precedes its own.
  if (format === 'json') return jsonListWriter(encodings)
  const writer =
    format === 'ndjson'
      ? ndjsonWriter(encodings)
      : csvWriter(format === 'csv' ? ',' : '\t', options)
  const job: TextJob = { format, encodings, isLabelled, escapeFormulas }
  return withTextPieces(writer, job)
}
