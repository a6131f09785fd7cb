/**
 * The worker's side of an export. A worker thread turns a piece, which is a range of a partition
 * (src/read/pieces/pieces.ts), into bytes that the main thread appends to the file, and "facts",
 * which are the metadata that it needs for that. If the worker cannot, it calls `giveUp`, and the
 * main thread reads the piece itself.
 */
import { giveUp } from '../../read/pieces/job.ts'
import type { MakeOutput } from '../../read/pieces/piece-maker.ts'
import { GzipBody } from '../../formats/output/gzip-output.ts'
import { type CsvTableJob, csvTableWriter } from '../../formats/export/csv-table.ts'
import { type ParquetJob, parquetWriter } from '../../formats/export/parquet.ts'
import { type TypesJob, typesWithRecord } from './type-passes.ts'
import type { ExportWriter } from '../../formats/export/export-writer.ts'
import { type ExportFacts, type ExportJob, writeRecords } from './write-records.ts'
import { type TextJob, textWriterFor } from '../../formats/export/text-writers.ts'

const nothing = (): Uint8Array => new Uint8Array()

/**
 * Returns the function that exports one piece for a job. Its output has neither the beginning nor
 * the end of a file.
 */
export async function pieceExporter(job: ExportJob): Promise<MakeOutput> {
  const writer = { ...(await writerOf(job)), end: nothing }
  // The main thread writes the beginning of the file, so it is discarded here.
  writer.begin()
  // This call makes a Parquet writer count positions from the start of the first piece.
  writer.pieces?.takeFacts?.()
  return async (source, reading) => {
    const gzip = job.isGzip ? new GzipBody(reading.write) : undefined
    const write = (bytes: Uint8Array): true => {
      const to = gzip ?? reading
      to.write(bytes)
      return true
    }
    const outcome = await writeRecords([source], {
      ...reading,
      ...job,
      writer,
      write,
      isContinued: true,
    })
    gzip?.flush()
    const { records, firstOffset, lastOffset } = outcome.partitions[0] ?? giveUp()
    const facts: ExportFacts = {
      firstOffset,
      lastOffset,
      gzipSum: gzip?.sum,
      uncommittedRecords: outcome.uncommittedRecords ?? giveUp(),
      writerFacts: writer.pieces?.takeFacts?.(),
    }
    return { records, facts }
  }
}

async function writerOf({ writer, isLabelled }: ExportJob): Promise<ExportWriter> {
  const job = writer as ParquetJob | CsvTableJob | TypesJob | TextJob
  if (job.format === 'parquet') return parquetWriter(isLabelled, job.options, job.types)
  if (job.format === 'csv table') return csvTableWriter(job)
  if (job.format !== 'types') return textWriterFor(job.format, job)
  return {
    begin: nothing,
    flush: nothing,
    end: nothing,
    // The job `types` writes nothing. A record that would widen the types leaves the piece to the
    // main thread.
    add: (view) =>
      typesWithRecord(job.types, view, job.kinds) === job.types ? undefined : giveUp(),
  }
}
