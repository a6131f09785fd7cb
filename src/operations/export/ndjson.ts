import { TextBuffer } from '../../text/text-buffer.ts'
import { CHUNK_BYTES, type ExportWriter } from './row.ts'
import { headOf, writeRecordJson, type Encodings } from '../read/record-json.ts'

const NOTHING = Buffer.alloc(0)

/** The lines of `read --format ndjson`. */
export function ndjsonWriter(encodings: Encodings): ExportWriter {
  return jsonWriter(encodings, { begin: '', between: '', after: '\n', end: '' })
}

/** The same objects as one JSON list. */
export function jsonListWriter(encodings: Encodings): ExportWriter {
  return jsonWriter(encodings, { begin: '[\n', between: ',\n', after: '', end: '\n]\n' })
}

/** @param layout ASCII around the objects */
function jsonWriter(
  encodings: Encodings,
  layout: Readonly<Record<'begin' | 'between' | 'after' | 'end', string>>,
): ExportWriter {
  const out = new TextBuffer()
  let isTaken = false
  let isFirst = true
  return {
    begin: () => Buffer.from(layout.begin),
    add: (record, context, from) => {
      if (isTaken) out.clear()
      if (!isFirst) out.ascii(layout.between)
      isFirst = false
      out.text(headOf(from))
      writeRecordJson(out, record, context, encodings, '')
      out.ascii(layout.after)
      // Large text is not kept: it may be in memory that the next batch uses again.
      isTaken = out.length >= CHUNK_BYTES || out.hasLarge
      return isTaken ? out.parts() : undefined
    },
    flush: () => {
      if (isTaken) return NOTHING
      isTaken = true
      return out.view()
    },
    end: () => Buffer.from(layout.end),
  }
}
