import { type CsvOptions, csvWriter } from './csv.ts'
import { jsonListWriter, ndjsonWriter } from './ndjson.ts'
import { type ExportWriter, withTextPieces } from './row.ts'

export interface TextJob extends CsvOptions {
  readonly format: 'csv' | 'tsv' | 'json' | 'ndjson'
}

export function writerFor(format: TextJob['format'], options: CsvOptions): ExportWriter {
  const { encodings, isLabelled, escapeFormulas } = options
  // The first object of a list has no comma before it, so a worker could not write one without knowing the pieces before.
  if (format === 'json') return jsonListWriter(encodings)
  const writer =
    format === 'ndjson'
      ? ndjsonWriter(encodings)
      : csvWriter(format === 'csv' ? ',' : '\t', options)
  const job: TextJob = { format, encodings, isLabelled, escapeFormulas }
  return withTextPieces(writer, job)
}
