import { writeWithoutBlanks } from '../../base/text/compact-json.ts'
import { type ByteWindow, findJsonLoop } from '../../base/text/json-loop.ts'
import { QUOTE } from '../../base/text/json-scan.ts'
import { type NextView, RecordViews } from '../../sources/read/record-view.ts'
import type { RecordWindow } from '../../sources/read/record-window.ts'
import { DecodedRecord } from './decoded-record.ts'
import { JsonValue } from './json-text.ts'

const SHARED_BYTES = 32 * 1024

/** Values that have lost their blanks share a buffer, which is replaced when it is full. */
let shared = { bytes: Buffer.alloc(0), end: 0, generation: 0 }

/** What `decodeJson` returns for a key or value in a window, but without a buffer of its own. Undefined if that has to be asked. */
export function findJsonValue(
  window: ByteWindow,
  start: number,
  end: number,
): JsonValue | undefined {
  const source = window.bytes
  const form = end > start ? findJsonLoop()?.formOf(window, start, end) : undefined
  if (form === undefined || form === 'unknown') return undefined
  const value =
    form === 'compact' ? new JsonValue(source, start, end, window) : compacted(source, start, end)
  return value.source[value.start] === QUOTE ? undefined : value
}

function compacted(json: Buffer, start: number, end: number): JsonValue {
  if (shared.end + end - start > shared.bytes.length)
    shared = {
      bytes: Buffer.allocUnsafe(Math.max(end - start, SHARED_BYTES)),
      end: 0,
      generation: 0,
    }
  const position = shared.end
  shared.end = writeWithoutBlanks(json, start, end, shared.bytes, position)
  return new JsonValue(shared.bytes, position, shared.end, shared)
}

interface JsonRows {
  readonly window: RecordWindow
  readonly selected: readonly number[]
  /** By row. */
  readonly values: readonly (JsonValue | undefined)[]
}

/** The decoded records of a window whose values are all JSON or null. For any other it returns undefined, and takes no row. */
export function findJsonRecords(window: RecordWindow): (() => RecordViews) | undefined {
  const { table } = window
  const values: (JsonValue | undefined)[] = []
  for (let row = 0; row < table.rowCount; row++) {
    const start = table.valueStart(row)
    const length = table.valueLength(row)
    const value = findJsonValue(table, start, start + length)
    if (value === undefined && length >= 0) return undefined
    values.push(value)
  }
  const selected: number[] = []
  for (let row = window.nextRow(); row >= 0; row = window.nextRow()) selected.push(row)
  return () => new JsonRecords({ window, selected, values })
}

/** The views share one record. A caller that iterates gets one for each row, because it may keep them. */
class JsonRecords extends RecordViews {
  readonly #rows: JsonRows

  constructor(rows: JsonRows) {
    super(viewsOfRows(rows))
    this.#rows = rows
  }

  override *[Symbol.iterator](): Generator<DecodedRecord, void, void> {
    const { window, selected, values } = this.#rows
    for (const row of selected) {
      const record = new DecodedRecord(window.viewOf(row))
      record.replaceByJson('value', values[row])
      yield record
    }
  }
}

function viewsOfRows({ window, selected, values }: JsonRows): NextView {
  let record: DecodedRecord | undefined
  let index = 0
  return () => {
    if (index === selected.length) return undefined
    const row = selected[index++] ?? 0
    record ??= new DecodedRecord(window.viewOf(row))
    record.view.moveTo(window.table, row)
    record.replaceByJson('value', values[row])
    return record.view
  }
}
