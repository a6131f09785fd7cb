/**
 * Copies records out of a reader's buffers, which are reused, so that the caller of
 * `RecordLog.read` or `get` can keep them.
 */
import { bufferIn } from '../base/bytes/views.ts'
import type { LogRecord } from '../records/record.ts'
import type { ConsumeOptions } from '../read/consume.ts'
import type { RecordWindow } from '../read/selection/record-window.ts'
import { windowOf } from '../read/selection/selected-records.ts'
import type { StoredRecord } from './record-log.ts'

/**
 * Neighbouring records share one copy of about this size. A small record that the caller keeps
 * therefore retains no more memory than this.
 */
const COPY_BYTES = 16 * 1024
/** Reading ahead stops after this many bytes of decompressed records. */
const READ_AHEAD_BYTES = 64 * 1024
const NO_HEADERS: StoredRecord['headers'] = Object.freeze([])

/**
 * Returns the options that make `consume` (read/consume.ts) append copies of the next
 * records to `records`, and then stop.
 */
export function copyingInto(
  records: StoredRecord[],
): Pick<ConsumeOptions, 'take' | 'takeWindow' | 'onPassed' | 'yieldToEventLoop'> {
  let bytes = 0
  const takeWindow = (window: RecordWindow): boolean => {
    copyWindow(window, records)
    return (bytes += window.table.end - window.table.start) < READ_AHEAD_BYTES
  }
  return {
    takeWindow,
    take: (batch) => {
      const selected = batch.records()
      const window = windowOf(selected)
      if (window !== undefined) return takeWindow(window)
      for (const record of selected) records.push(copyRecord(record))
      return false
    },
    onPassed: () => false,
    yieldToEventLoop: () => undefined,
  }
}

/**
 * Appends copies of the selected records of a window, which holds the records of consecutive
 * batches as rows of one buffer.
 */
function copyWindow(window: RecordWindow, records: StoredRecord[]): void {
  const { table } = window
  const { buffer, byteOffset } = table.bytes
  let memory = buffer
  let start = 0
  let end = -1
  let ms = -1
  let timestamp = -1n
  for (let row = window.nextRow(); row >= 0; row = window.nextRow()) {
    const keyStart = table.keyStart(row)
    const keyLength = table.keyLength(row)
    const valueStart = table.valueStart(row)
    const valueLength = table.valueLength(row)
    const valueEnd = valueStart + Math.max(valueLength, 0)
    // `memory` is a copy of the table's bytes from `start` to `end`. A record that ends beyond it
    // begins the next copy.
    if (valueEnd > end) {
      start = keyStart
      end = Math.max(valueEnd, Math.min(start + COPY_BYTES, table.end))
      memory = buffer.slice(byteOffset + start, byteOffset + end)
    }
    if (table.timestamp(row) !== ms) timestamp = BigInt((ms = table.timestamp(row)))
    records.push({
      offset: BigInt(table.offset(row)),
      timestamp,
      key: keyLength < 0 ? null : bufferIn(memory, keyStart - start, keyLength),
      value: valueLength < 0 ? null : bufferIn(memory, valueStart - start, valueLength),
      headers: table.hasHeaders(row) ? copyHeaders(table.headers(row)) : NO_HEADERS,
    })
  }
}

export function copyRecord(record: Omit<LogRecord, 'sequence'>): StoredRecord {
  const { offset, timestamp, key, value, headers } = record
  return {
    offset,
    timestamp,
    key: copyOf(key),
    value: copyOf(value),
    headers: copyHeaders(headers),
  }
}

function copyHeaders(headers: LogRecord['headers']): StoredRecord['headers'] {
  return headers.map(({ key, value }) => ({ key: key.toString(), value: copyOf(value) }))
}

function copyOf(bytes: Buffer | null): Buffer | null {
  return bytes && Buffer.from(bytes)
}
