import type { TextBuffer } from '../base/text/text-buffer.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { ndjsonFormat } from './dump/ndjson.ts'
import {
  headOf,
  partitionColumnsOf,
  writeRecordJson,
  type Encodings,
} from '../sources/read/record-json.ts'
import { type DecoderChoice, withDecoder } from '../sources/read/decoder-choice.ts'
import type { OutputJob } from '../sources/read/pieces/cut.ts'
import type { PartitionName, SelectedBatch } from '../sources/read/record-pass.ts'
import { compileTemplate, loopFormatOf, type TemplatePlace } from './record-template.ts'
import { writeRecordText } from './record-text.ts'
import { type LoopFormat, printRows, recordsInLoop } from '../sources/read/print-loop.ts'
import { escapeData, escapeLine } from '../base/text/escape.ts'
import { type NextView, type RecordView, viewsOfRecords } from '../sources/read/record-view.ts'
import type { RecordWindow } from '../sources/read/record-window.ts'
import { windowOf } from '../sources/read/selected-records.ts'

/**
 * Writes the next records with their newlines, or the batch if the format is of batches, and returns how many. It stops after `most`,
 * and when `out` {@link isFull}.
 */
export type WriteSome = (out: TextBuffer, most: number) => number

/** Turns what was selected into output. */
export interface RecordFormat {
  /** Errors of damaged records come before the first record. */
  readonly ofBatch: (selected: SelectedBatch) => WriteSome
  /** Absent if the format needs each batch. */
  readonly ofWindow?: (window: RecordWindow) => WriteSome
}

/** Records go to the output in pieces of this size, however small their batches are. */
const PIECE_BYTES = 64 * 1024

/** Whether the text has to go to the output before more is written. */
export function isFull(out: TextBuffer): boolean {
  return out.length >= PIECE_BYTES || out.hasLarge
}

export interface RecordFormatOptions {
  readonly place: TemplatePlace
  readonly encodings: Encodings
  /** Name of the partition, for lines that name it. */
  readonly label?: string | undefined
  /** Leave out batches of which no record was selected. */
  readonly isFiltered?: boolean | undefined
}

export const RECORD_FORMATS = ['text', 'ndjson', 'template', 'batches'] as const

/** The format of a name. Throws InvalidArgumentError for a template that is missing, invalid, or given with another format. */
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
      return textFormat(options)
    case 'ndjson':
      return ndjsonRecordFormat(options)
    case 'template':
      return templateFormat(template ?? '', options)
    case 'batches':
      return batchFormat(options)
  }
}

/** How `read` prints records. */
export interface PrintJob extends OutputJob {
  readonly kind: 'print'
  readonly format: (typeof RECORD_FORMATS)[number]
  readonly template: string | undefined
  readonly encodings: Encodings
  readonly decoder: DecoderChoice
  readonly isFiltered: boolean
  /** Each line names its partition. */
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

/** @param inLoop prints the same as `write` */
function recordLines(
  write: (out: TextBuffer, view: RecordView) => void,
  inLoop: LoopFormat | undefined,
): RecordFormat {
  let window: RecordWindow | undefined
  let next: NextView = () => undefined
  const writeSome: WriteSome = (out, most) => {
    let count = 0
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

/** Human-readable: `offset  time  key  value  [header=value …]`, after the partition if there is a label. */
export function textFormat({ encodings, label }: RecordFormatOptions): RecordFormat {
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

/** A JSON object a record. */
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

/** kcat's tokens; throws InvalidArgumentError for one that does not exist. */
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

/** A JSON object a batch: the fields of its header. */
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
      for (const line of taken) out.text(`${head}${line.toString().slice(1)}`)
      return taken.length
    }
  }
  return { ofBatch }
}

function headOfLines(label: string | undefined): string {
  return escapeData(headOf(label === undefined ? undefined : partitionColumnsOf(label)))
}
