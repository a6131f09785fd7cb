/**
 * Produces the output of a piece, which is a range of a partition that a worker thread turns into
 * output ahead of the command (read/pieces/pieces.ts). This file prints the pieces of
 * `read`, and hands those of `export` to operations/export/export-piece.ts.
 */
import { escapeLines } from '../base/text/escape.ts'
import { TextBuffer } from '../base/text/text-buffer.ts'
import { workerDecoding } from '../formats/decode/decoding.ts'
import type { ExportJob } from '../operations/export/write-records.ts'
import { consume } from '../read/consume.ts'
import type { MakeOutput, Makers } from '../read/pieces/piece-maker.ts'
import { isFull, partitionFormat, type PrintJob, type WriteSome } from './record-format.ts'

/**
 * The functions that decode a piece's records and produce its output, for the jobs of `read` and of
 * `export`.
 */
export const PIECE_MAKERS: Makers = {
  decodingOf: workerDecoding,
  outputOf: async (job) =>
    job.kind === 'print'
      ? printMaker(job as PrintJob)
      : (await import('../operations/export/export-piece.ts')).pieceExporter(job as ExportJob),
}

/** Returns the function that prints the records of one piece through `write`, and counts them. */
function printMaker(job: PrintJob): MakeOutput {
  const text = new TextBuffer()
  return async (source, { write, selection, ...reading }) => {
    const { ofBatch, ofWindow } = partitionFormat(job, source)
    let records = 0
    const flush = (): void => {
      for (const part of text.parts()) {
        if (typeof part !== 'string') write(part)
        else write(Buffer.from(job.format === 'text' ? escapeLines(part) : part))
      }
      text.clear()
    }
    // `writeSome` stops early only when the buffer is full, so it is called again after each flush.
    // Returning true tells `consume` to go on.
    const take = (writeSome: WriteSome): true => {
      for (; ; flush()) {
        records += writeSome(text, Infinity)
        if (!isFull(text)) return true
      }
    }
    await consume(await source.open(selection), source, {
      ...reading,
      take: (selected) => take(ofBatch(selected)),
      takeWindow: ofWindow && ((window) => take(ofWindow(window))),
    })
    flush()
    return { records }
  }
}
