import type { TextBuffer } from '../text/text-buffer.ts'
import { InvalidArgumentError } from '../errors.ts'
import { ndjsonFormat } from './dump/ndjson.ts'
import {
  headOf,
  partitionColumnsOf,
  writeRecordJson,
  type Encodings,
} from '../operations/read/record-json.ts'
import type { SelectedBatch } from '../operations/read/record-pass.ts'
import { compileTemplate, type TemplatePlace } from './record-template.ts'
import { writeRecordText } from './record-text.ts'
import { escapeData, escapeLine } from '../text/escape.ts'
import {
  viewsOf,
  ViewsInPlace,
  type NextView,
  type RecordView,
} from '../operations/read/record-view.ts'

/** Writes the next record with its newline, or the batch if the format is of batches. Returns false if none is left. */
export type WriteNext = (out: TextBuffer) => boolean

/** Turns what was selected into output, one batch after the other. Errors of damaged records come before the first record. */
export type RecordFormat = (selected: SelectedBatch) => WriteNext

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

const NEWLINE = 0x0a

function recordLines(write: (out: TextBuffer, view: RecordView) => void): RecordFormat {
  const reused = new ViewsInPlace()
  let next: NextView = () => undefined
  const writeNext: WriteNext = (out) => {
    const view = next()
    if (view !== undefined) write(out, view)
    return view !== undefined
  }
  return (selected) => {
    next = viewsOf(selected, reused)
    return writeNext
  }
}

/** Human-readable: `offset  time  key  value  [header=value …]`, after the partition if there is a label. */
export function textFormat({ encodings, label }: RecordFormatOptions): RecordFormat {
  const head = Buffer.from(label === undefined ? '' : `${escapeLine(label)}  `)
  return recordLines((out, view) => {
    if (label !== undefined) out.bytes(head)
    writeRecordText(out, view, encodings)
    out.byte(NEWLINE)
  })
}

/** A JSON object a record. */
export function ndjsonRecordFormat({ encodings, label }: RecordFormatOptions): RecordFormat {
  const head = Buffer.from(headOfLines(label))
  return recordLines((out, view) => {
    out.bytes(head)
    writeRecordJson(out, view, encodings)
    out.byte(NEWLINE)
  })
}

/** kcat's tokens; throws InvalidArgumentError for one that does not exist. */
export function templateFormat(template: string, { place }: RecordFormatOptions): RecordFormat {
  const write = compileTemplate(template)
  return recordLines((out, view) => write(out, view, place))
}

/** A JSON object a batch: the fields of its header. */
export function batchFormat({ encodings, label, isFiltered }: RecordFormatOptions): RecordFormat {
  const options = { deep: false, printData: false, encodings }
  const head = headOfLines(label)
  return ({ batch, position, segment, records }) => {
    if (isFiltered === true && records()[Symbol.iterator]().next().done === true) return () => false
    const item = { kind: 'batch', batch, position, valid: true } as const
    const target = { path: segment, name: segment, kind: 'log', baseOffset: undefined } as const
    const lines = [...ndjsonFormat.batch(item, target, options)]
    return (out) => {
      const line = lines.shift()
      if (line !== undefined) out.text(`${head}${line.toString().slice(1)}`)
      return line !== undefined
    }
  }
}

function headOfLines(label: string | undefined): string {
  return escapeData(headOf(label === undefined ? undefined : partitionColumnsOf(label)))
}
