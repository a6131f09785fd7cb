/**
 * The output formats of the `read` command: text, NDJSON, kcat templates, and batch headers. A
 * format takes records either by the batch, or by the window, which is a buffer with the positions
 * of many records in it. "Loop" in a name means the fast path in WebAssembly
 * (read/print/print-loop.ts).
 */
import type { TextBuffer } from '../base/text/text-buffer.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { ndjsonFormat } from './dump/ndjson.ts'
import {
  jsonLineStartOf,
  partitionColumnsOf,
  writeRecordJson,
  type Encodings,
} from '../read/print/record-json.ts'
import { type DecoderChoice, withDecoder } from '../read/print/decoder-choice.ts'
import type { OutputJob } from '../read/pieces/piece-cut.ts'
import type { PartitionName, SelectedBatch } from '../read/partition/listing-pass.ts'
import { compileTemplate, loopFormatOf, type TemplatePlace } from './record-template.ts'
import { writeRecordText } from './record-text.ts'
import { type LoopFormat, printRows, recordsInLoop } from '../read/print/print-loop.ts'
import { escapeData, escapeLine } from '../base/text/escape.ts'
import { type NextView, type RecordView, viewsOfRecords } from '../read/selection/record-view.ts'
import type { RecordWindow } from '../read/selection/record-window.ts'
import { windowOf } from '../read/selection/selected-records.ts'

/**
 * Writes the next records with their newlines, or the next batch in the format `batches`, and
 * returns how many it wrote. It stops after `most`, and when `out` {@link isFull}.
 */
export type WriteSome = (out: TextBuffer, most: number) => number

/** A format that turns selected records into output. */
export interface RecordFormat {
  /**
   * Returns the writer for the selected records of a batch. The error for a damaged record is
   * thrown before the first record is written.
   */
  readonly ofBatch: (selected: SelectedBatch) => WriteSome
  /** Returns the writer for a window of records. It is absent if the format needs each batch. */
  readonly ofWindow?: (window: RecordWindow) => WriteSome
}

/**
 * The number of bytes that are collected before they go to the output, however small the batches
 * are.
 */
const FLUSH_BYTES = 64 * 1024

/** Whether the text has to go to the output before more is written. */
export function isFull(out: TextBuffer): boolean {
  return out.length >= FLUSH_BYTES || out.hasLarge
}

export interface RecordFormatOptions {
  readonly place: TemplatePlace
  readonly encodings: Encodings
  /** The name of the partition, if each line should name it. */
  readonly label?: string | undefined
  /** Whether records are filtered, in which case batches without a selected record are left out. */
  readonly isFiltered?: boolean | undefined
}

export const RECORD_FORMATS = ['text', 'ndjson', 'template', 'batches'] as const

/**
 * Returns the format with this name. Throws InvalidArgumentError for a template that is missing,
 * invalid, or given with another format.
 */
export function recordFormat(
  format: (typeof RECORD_FORMATS)[number],
  template: string | undefined,
  options: RecordFormatOptions,
): RecordFormat {
  if ((format === 'template') !== (template !== undefined)) {
    throw new InvalidArgumentError('--format template and --template belong together')
  }
  switch (format) {
    case 'text':
      return textRecordFormat(options)
    case 'ndjson':
      return ndjsonRecordFormat(options)
    case 'template':
      return templateFormat(template ?? '', options)
    case 'batches':
      return batchFormat(options)
  }
}

/**
 * The options with which `read` prints records, as plain data that can be sent to a worker thread.
 */
export interface PrintJob extends OutputJob {
  readonly kind: 'print'
  readonly format: (typeof RECORD_FORMATS)[number]
  readonly template: string | undefined
  readonly encodings: Encodings
  readonly decoder: DecoderChoice
  readonly isFiltered: boolean
  /** Whether each line names its partition. */
  readonly isLabelled: boolean
}

/** {@link recordFormat} for the records of one partition. */
export function partitionFormat(job: PrintJob, place: PartitionName): RecordFormat {
  const { format, template, isFiltered } = job
  const encodings = withDecoder(job.encodings, job.decoder, place.topic)
  const label = job.isLabelled ? place.name : undefined
  return recordFormat(format, template, { place, encodings, label, isFiltered })
}

const NEWLINE = 0x0a

/**
 * Builds a format that writes one line for each record.
 *
 * @param inLoop the same format for the fast path in WebAssembly, which must print exactly what
 * `write` prints
 */
function recordLines(
  write: (out: TextBuffer, view: RecordView) => void,
  inLoop: LoopFormat | undefined,
): RecordFormat {
  let window: RecordWindow | undefined
  let next: NextView = () => undefined
  const writeSome: WriteSome = (out, most) => {
    let count = 0
    // WebAssembly prints the window's records for as long as it accepts them, and TypeScript
    // continues from there.
    while (inLoop !== undefined && window !== undefined && !isFull(out)) {
      const written = printRows(out, inLoop, window, most - count)
      if (written === 0) break
      window.row += written
      count += written
    }
    for (; count < most && !isFull(out); count++) {
      const view = next()
      if (view === undefined) break
      write(out, view)
    }
    return count
  }
  return {
    ofBatch: (selected) => {
      const records = selected.records()
      window = windowOf(records)
      next = window?.next ?? viewsOfRecords(selected.batch, records)
      return writeSome
    },
    ofWindow: (given) => {
      window = given
      next = given.next
      return writeSome
    },
  }
}

/**
 * Returns the human-readable format: `offset time key value [header=value …]`, after the partition
 * if there is a label.
 */
export function textRecordFormat({ encodings, label }: RecordFormatOptions): RecordFormat {
  const head = Buffer.from(label === undefined ? '' : `${escapeLine(label)}  `)
  return recordLines(
    (out, view) => {
      if (label !== undefined) out.bytes(head)
      writeRecordText(out, view, encodings)
      out.byte(NEWLINE)
    },
    recordsInLoop('text', encodings, String(head), '\n'),
  )
}

/** Returns the format with one JSON object for each record. */
export function ndjsonRecordFormat({ encodings, label }: RecordFormatOptions): RecordFormat {
  const head = Buffer.from(headOfLines(label))
  return recordLines(
    (out, view) => {
      out.bytes(head)
      writeRecordJson(out, view, encodings)
      out.byte(NEWLINE)
    },
    recordsInLoop('json', encodings, String(head), '\n'),
  )
}

/** Returns the format of a kcat template. Throws InvalidArgumentError for an unknown token. */
export function templateFormat(
  template: string,
  { place, encodings }: RecordFormatOptions,
): RecordFormat {
  const write = compileTemplate(template, encodings)
  const isRaw = encodings.key === 'utf8' && encodings.value === 'utf8'
  return recordLines(
    (out, view) => write(out, view, place),
    isRaw ? loopFormatOf(template, place) : undefined,
  )
}

/**
 * Returns the format with one JSON object for each batch, which has the fields of the batch's
 * header.
 */
export function batchFormat({ encodings, label, isFiltered }: RecordFormatOptions): RecordFormat {
  const options = { deep: false, printData: false, encodings }
  const head = headOfLines(label)
  const ofBatch = ({ batch, position, segment, records }: SelectedBatch): WriteSome => {
    if (isFiltered === true && records()[Symbol.iterator]().next().done === true) return () => 0
    const item = { kind: 'batch', batch, position, valid: true } as const
    const target = { path: segment, name: segment, kind: 'log', baseOffset: undefined } as const
    const lines = [...ndjsonFormat.batch(item, target, options)]
    return (out, most) => {
      const taken = lines.splice(0, most)
      // `head` opens the JSON object, so the line's own opening brace is dropped.
      for (const line of taken) out.text(`${head}${line.toString().slice(1)}`)
      return taken.length
    }
  }
  return { ofBatch }
}

function headOfLines(label: string | undefined): string {
  return escapeData(jsonLineStartOf(label === undefined ? undefined : partitionColumnsOf(label)))
}
