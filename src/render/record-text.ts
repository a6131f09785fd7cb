import { isAscii, isUtf8 } from 'node:buffer'
import {
  decodeInternalRecord,
  type DecodedInternalRecord,
} from '../kafka/internal-topics/internal-records.ts'
import { ByteEscapes, type TextBuffer } from '../base/text/text-buffer.ts'
import {
  encodedPieces,
  fixedPieces,
  LARGE_BYTES,
  pieceEscaper,
  textPieces,
} from '../base/text/text-pieces.ts'
import type { Encoding, Encodings } from '../read/print/record-json.ts'
import { escapeByte, escapeData, escapeText } from '../base/text/escape.ts'
import { endOfVisibleUtf8 } from '../base/text/visible-utf8.ts'
import type { ByteView, RecordContext, RecordView } from '../read/selection/record-view.ts'

/**
 * Records as human-readable lines: `offset  time  key  value  [header=value …]`, separated by two blanks. Null is `∅`. What could
 * cause damage in a terminal, or cannot be seen there, is written as an escape; bytes that are not UTF-8 as `\xNN`.
 */

const NULL_TEXT = '∅'
const BETWEEN = '  '
/** The greatest time a `Date` holds, in milliseconds. */
const MAX_DATE_MS = 8_640_000_000_000_000

/** Appends one record to `out` as a line, without the newline. */
export function writeRecordText(out: TextBuffer, view: RecordView, encodings: Encodings): void {
  const { context } = view
  out.int64(view.offset)
  out.ascii(BETWEEN)
  writeTime(out, view.timestamp)
  out.ascii(BETWEEN)
  if (context.isControl) {
    out.text(controlToText(context))
    return
  }
  const decoded =
    encodings.decoder === undefined
      ? undefined
      : decodeInternalRecord(encodings.decoder, view.toRecord())
  if (decoded?.kind === 'record') out.text(decodedToText(decoded).join(BETWEEN))
  else {
    writeBytes(out, view.key, encodings.key)
    out.ascii(BETWEEN)
    writeBytes(out, view.value, encodings.value)
  }
  if (view.hasHeaders) writeHeaders(out, view, encodings.value)
}

function writeHeaders(out: TextBuffer, view: RecordView, encoding: Encoding): void {
  view.visitHeaders((key, value, _, isDecoded) => {
    out.ascii('  [')
    writeBytes(out, key, 'utf8')
    out.ascii('=')
    writeBytes(out, value, isDecoded ? 'utf8' : encoding)
    out.ascii(']')
  })
}

/**
 * Returns the columns for a decoded record of an internal topic: its type and key, and its value. A
 * metadata record has no key, so it has one column.
 */
export function decodedToText({
  key,
  value,
}: Extract<DecodedInternalRecord, { kind: 'record' }>): readonly string[] {
  const data = value === null ? NULL_TEXT : escapeData(value.data)
  if (key === undefined) return [`${value?.type ?? NULL_TEXT} ${data}`]
  return [`${key.type} ${escapeData(key.data)}`, data]
}

function writeBytes(out: TextBuffer, range: ByteView, encoding: Encoding): void {
  const { source, start, end, length } = range
  if (encoding === 'utf8' && length >= 0 && length < LARGE_BYTES) {
    const before = out.length
    // If the fast path gives up, its output is discarded. Bytes that are not UTF-8 are then escaped
    // one by one, and UTF-8 with a character that needs an escape is converted to a string below.
    if (writeUtf8(out, source, start, end)) return
    out.truncate(before)
    if (!isUtf8(source.subarray(start, end))) {
      out.escaped(source, start, end, BYTE_ESCAPES)
      return
    }
  }
  const bytes = range.toBuffer()
  if (bytes !== null && length >= LARGE_BYTES) out.large(largeText(bytes, encoding))
  else out.text(bytesToText(bytes, encoding))
}

/** Copies the runs that need no escape. Returns false at a byte that is not UTF-8, or at a character beyond ASCII that needs one. */
function writeUtf8(out: TextBuffer, source: Buffer, start: number, end: number): boolean {
  for (let at = out.plainRun(source, start, end); at < end;) {
    const visibleEnd = endOfVisibleUtf8(source, at, end)
    if (visibleEnd > at) out.bytes(source, at, visibleEnd)
    else if (!out.escaped(source, at, at + 1, BYTE_ESCAPES)) return false
    at = out.plainRun(source, Math.max(visibleEnd, at + 1), end)
  }
  return true
}

/** {@link bytesToText} in pieces. */
export function largeText(bytes: Buffer, encoding: Encoding): Iterable<string | Buffer> {
  if (encoding !== 'utf8') return encodedPieces(bytes, encoding)
  const escape = pieceEscaper(BYTE_ESCAPES)
  if (!isUtf8(bytes)) return fixedPieces(bytes, escape)
  return textPieces(bytes, (piece) => (isAscii(piece) ? escape(piece) : utf8ToText(piece)))
}

function utf8ToText(bytes: Buffer): string {
  return escapeText(bytes.toString('utf8'))
}

function latin1ToText(bytes: Buffer): string {
  return bytes.toString('latin1').replace(NOT_PLAIN_ASCII, escapeByte)
}

function controlToText({ controlType, producerId, producerEpoch }: RecordContext): string {
  const producer =
    producerId < 0n ? '' : ` of producer ${producerId.toString()}, epoch ${producerEpoch}`
  return `<${controlType ?? 'control record'}${producer}>`
}

/**
 * Appends a timestamp as ISO 8601 in UTC, or `-` for no timestamp. A value beyond the range of a
 * Date stays a number.
 */
export function writeTime(out: TextBuffer, timestamp: number | bigint): void {
  const ms = Number(timestamp)
  if (ms === -1 || Math.abs(ms) > MAX_DATE_MS) {
    out.ascii(ms === -1 ? '-' : String(timestamp))
    return
  }
  const second = Math.floor(ms / 1000)
  if (second !== lastSecond.second) {
    const text = Buffer.from(new Date(ms).toISOString())
    lastSecond = { second, text, fractionAt: text.length - '000Z'.length }
  }
  const { text, fractionAt } = lastSecond
  let rest = (ms - second * 1000) | 0
  for (let at = fractionAt + 2; at >= fractionAt; at--, rest = (rest / 10) | 0)
    text[at] = 0x30 + (rest % 10)
  out.bytes(text)
}

/**
 * The text of the second that was formatted last. Consecutive records often share their second, and
 * formatting a date costs more than the rest of a line.
 */
let lastSecond = { second: Number.NaN, text: Buffer.alloc(0), fractionAt: 0 }

/** Bytes as text that is safe on a terminal. */
export function bytesToText(bytes: Buffer | null, encoding: Encoding): string {
  if (bytes === null) return NULL_TEXT
  if (encoding !== 'utf8') return bytes.toString(encoding)
  return isUtf8(bytes) ? utf8ToText(bytes) : latin1ToText(bytes)
}

const NOT_PLAIN_ASCII = /[^ -[\]-~]/g

/** The escapes of {@link latin1ToText} as a table by byte. */
const BYTE_ESCAPES = new ByteEscapes((byte) => {
  const text = latin1ToText(Buffer.from([byte]))
  return text.charCodeAt(0) === byte && text.length === 1 ? undefined : text
})
