import { TextBuffer } from '../text/text-buffer.ts'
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
import { viewsOf, type RecordView } from '../operations/read/record-view.ts'

/**
 * A piece of output: one or several records (or batches, if the format is of batches), newlines included. A large record comes in
 * several pieces, the first of which counts it.
 */
export interface OutputPiece {
  readonly count: number
  /** Valid until the next piece is requested. */
  readonly bytes: string | Buffer
}

/** Turns what was selected into output. */
export interface RecordFormat {
  /**
   * The pieces of one batch, in order. Errors of damaged records come before the first piece.
   * @param most records, or batches, at most
   */
  pieces(selected: SelectedBatch, most: number): Iterable<OutputPiece>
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

/** Records are written together in pieces of this size. */
const PIECE_BYTES = 64 * 1024

const NEWLINE = 0x0a

function recordLines(write: (out: TextBuffer, view: RecordView) => void): RecordFormat {
  const out = new TextBuffer()
  return {
    *pieces(selected, most) {
      let count = 0
      out.clear()
      try {
        const next = viewsOf(selected)
        for (let left = most; left > 0; left--) {
          const view = next()
          if (view === undefined) break
          write(out, view)
          count++
          if (out.length < PIECE_BYTES && !out.hasLarge) continue
          for (const bytes of out.parts()) {
            yield { count, bytes }
            count = 0
          }
          out.clear()
          count = 0
        }
      } catch (error) {
        if (count > 0) yield { count, bytes: out.view() } // what precedes the damage
        throw error
      }
      if (count > 0) yield { count, bytes: out.view() }
    },
  }
}

/** Human-readable: `offset  time  key  value  [header=value …]`, after the partition if there is a label. */
export function textFormat({ encodings, label }: RecordFormatOptions): RecordFormat {
  const head = Buffer.from(label === undefined ? '' : `${escapeLine(label)}  `)
  return recordLines((out, view) => {
    out.bytes(head)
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
  return {
    *pieces({ batch, position, segment, records }) {
      if (isFiltered === true && records()[Symbol.iterator]().next().done === true) return
      const item = { kind: 'batch', batch, position, valid: true } as const
      const target = { path: segment, name: segment, kind: 'log', baseOffset: undefined } as const
      for (const line of ndjsonFormat.batch(item, target, options)) {
        yield { count: 1, bytes: `${head}${line.toString().slice(1)}` }
      }
    },
  }
}

function headOfLines(label: string | undefined): string {
  return escapeData(headOf(label === undefined ? undefined : partitionColumnsOf(label)))
}
