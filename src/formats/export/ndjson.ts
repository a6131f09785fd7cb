import { type LoopFormat, printRows, recordsInLoop } from '../../read/print/print-loop.ts'
import {
  jsonLineStartOf,
  writeRecordJson,
  type Encodings,
  type PartitionColumns,
} from '../../read/print/record-json.ts'
import { textWriter, type ExportWriter } from './export-writer.ts'

/**
 * Returns the writer of an NDJSON export, whose lines are the same as those of `read --format
 * ndjson`.
 */
export function ndjsonWriter(encodings: Encodings): ExportWriter {
  return jsonWriter(encodings, { begin: '', between: '', after: '\n', end: '' })
}

/** Returns a writer of the same objects as one JSON array. */
export function jsonListWriter(encodings: Encodings): ExportWriter {
  return jsonWriter(encodings, { begin: '[\n', between: ',\n', after: '', end: '\n]\n' })
}

/**
 * @param layout the ASCII text at the beginning and end of the file, between two objects, and after
 * each object
 */
function jsonWriter(
  encodings: Encodings,
  layout: Readonly<Record<'begin' | 'between' | 'after' | 'end', string>>,
): ExportWriter {
  /**
   * The partition of the last record, and the text with which its objects begin. `inLoop` is the
   * format with which WebAssembly prints many rows of that partition at once.
   */
  let last:
    | {
        readonly from: PartitionColumns | undefined
        readonly head: Buffer
        inLoop?: LoopFormat | undefined
      }
    | undefined
  return textWriter({
    ...layout,
    write: (out, view, from) => {
      if (last !== undefined) out.ascii(layout.between)
      if (
        last === undefined ||
        last.from?.topic !== from?.topic ||
        last.from?.partition !== from?.partition
      )
        last = { from, head: Buffer.from(jsonLineStartOf(from)) }
      out.bytes(last.head)
      writeRecordJson(out, view, encodings)
      out.ascii(layout.after)
    },
    writeRows: (out, window, maxRows) => {
      if (last === undefined) return 0
      last.inLoop ??= recordsInLoop(
        'json',
        encodings,
        layout.between + jsonLineStartOf(last.from),
        layout.after,
      )
      return last.inLoop === undefined ? 0 : printRows(out, last.inLoop, window, maxRows)
    },
  })
}
