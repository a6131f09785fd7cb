/**
 * The fast paths with which {@link PayloadPrinter} prints the values of a Kafka Connect payload
 * without parsing them. Each accepts only the usual spelling of its type, and returns the position
 * after the value. The stored bytes are then printed unchanged, except for decimals. For any other
 * spelling it returns `NOT_JSON`, and the printer parses the value instead.
 */
import {
  afterDigits,
  afterString,
  afterValue,
  BACKSLASH,
  BLANK,
  CLOSE_LIST,
  CLOSE_OBJECT,
  COMMA,
  LETTER_F,
  LETTER_T,
  LETTER_U,
  MINUS,
  NINE,
  NOT_JSON,
  OPEN_LIST,
  POINT,
  QUOTE,
  ZERO,
} from '../../../base/text/json-scan.ts'
import { scaledText } from '../decimal-text.ts'
import type { FastPath, PayloadPrinter, PrintedType } from './payload-printer.ts'

const SLASH = 0x2f
const PADDING = 0x3d
/** A number with at most this many digits is already the shortest form of its double. */
const DOUBLE_DIGITS = 15
/**
 * The maximum number of base64 characters of a decimal on the fast path. A double holds their 48
 * bits exactly.
 */
const SMALL_BASE64_LENGTH = 8
const BASE64_DIGITS = Int8Array.from({ length: 256 }, (_, byte) =>
  'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'.indexOf(
    String.fromCharCode(byte),
  ),
)
const SCALE_HEAD = Buffer.from('{"scale":')
const VALUE_HEAD = Buffer.from(',"value":')

export const printBoolean: FastPath = (bytes, start) =>
  bytes[start] === LETTER_T || bytes[start] === LETTER_F
    ? afterValue(bytes, start, bytes.length)
    : NOT_JSON

/**
 * Accepts a string that `JSON.stringify` would print the same way. That holds for every escape
 * except `\/` and most `\u`.
 */
export const printString: FastPath = (bytes, start) => {
  if (bytes[start] !== QUOTE) return NOT_JSON
  let hasEscape = false
  for (let at = start + 1; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0
    if (byte === QUOTE) return hasEscape ? afterString(bytes, start, at + 1) : at + 1
    if (byte < BLANK) break
    if (byte !== BACKSLASH) continue
    hasEscape = true
    if (bytes[++at] === LETTER_U || bytes[at] === SLASH) break
  }
  return NOT_JSON
}

/**
 * Returns the fast path of an integer type.
 *
 * @param largest the largest value of the type. A number of the same length is left to the parser
 * unless its first digit is lower.
 */
export function integerFastPath(largest: string): FastPath {
  return (bytes, start) => {
    const first = bytes[start] === MINUS ? start + 1 : start
    const end = afterDigits(bytes, first, bytes.length)
    const digit = bytes[first] ?? NINE
    const fits = end - first < largest.length + (digit < largest.charCodeAt(0) ? 1 : 0)
    // A leading zero is accepted only in the number 0 itself, and not in `-0`.
    return fits && (digit !== ZERO || end === start + 1) ? end : NOT_JSON
  }
}

export function listFastPath(item: PrintedType): FastPath {
  return (bytes, start, printer) => {
    if (bytes[start] !== OPEN_LIST) return NOT_JSON
    let at = start
    do at = printer.printValue(item, bytes, at + 1)
    while (at !== NOT_JSON && bytes[at] === COMMA)
    return at !== NOT_JSON && bytes[at] === CLOSE_LIST ? at + 1 : NOT_JSON
  }
}

/**
 * Returns the fast path of a struct whose fields are all present and in the order of the schema, as
 * the converter writes them. An empty struct has none.
 */
export function structFastPath(types: ReadonlyMap<string, PrintedType>): FastPath | undefined {
  if (types.size === 0) return undefined
  // A JavaScript object puts names that are integers first, and the output must have the same order
  // as that of a parsed value.
  const fields = Object.entries(Object.fromEntries(types)).map(([name, type], index) => ({
    head: Buffer.from(`${index === 0 ? '{' : ','}${JSON.stringify(name)}:`),
    type,
  }))
  return (bytes, start, printer) => {
    let at = start
    for (const { head, type } of fields) {
      if ((at = afterHead(head, bytes, at)) === NOT_JSON) return NOT_JSON
      if ((at = printer.printValue(type, bytes, at)) === NOT_JSON) return NOT_JSON
    }
    return bytes[at] === CLOSE_OBJECT ? at + 1 : NOT_JSON
  }
}

function afterHead(head: Buffer, bytes: Buffer, start: number): number {
  const { length } = head
  for (let i = 0; i < length; i++) if (bytes[start + i] !== head[i]) return NOT_JSON
  return start + length
}

/**
 * Returns the position of the decimal point in a number, or undefined unless the number has a
 * point, has no exponent, and is at least 0.1 away from zero.
 */
function findPoint(bytes: Buffer, start: number, end: number): number | undefined {
  const first = bytes[start] === MINUS ? start + 1 : start
  const point = afterDigits(bytes, first, end)
  if (point === NOT_JSON || bytes[point] !== POINT || afterDigits(bytes, point + 1, end) !== end)
    return undefined
  return bytes[first] === ZERO && bytes[point + 1] === ZERO ? undefined : point
}

export const printFloat: FastPath = (bytes, start) => {
  const end = afterValue(bytes, start, bytes.length)
  if (findPoint(bytes, start, end) === undefined || bytes[end - 1] === ZERO) return NOT_JSON
  if (end - start <= DOUBLE_DIGITS + 1) return end
  const text = bytes.toString('latin1', start, end)
  return String(Number(text)) === text ? end : NOT_JSON
}

/**
 * Returns the fast path of a decimal, which prints it as a string. It accepts a small value in
 * base64, or a number with exactly `scale` digits after the point.
 */
export function decimalFastPath(scale: number): FastPath {
  return (bytes, start, printer) => {
    const end = afterValue(bytes, start, bytes.length)
    if (bytes[start] === QUOTE)
      return printDecimal(findUnscaled(bytes, start, end), scale, start, end, printer)
    if (end - start > 2 * DOUBLE_DIGITS || findPoint(bytes, start, end) !== end - scale - 1)
      return NOT_JSON
    printer.replace(start, start).byte(QUOTE)
    printer.replace(end, end).byte(QUOTE)
    return end
  }
}

export const printVariableDecimal: FastPath = (bytes, start, printer) => {
  const digit = afterHead(SCALE_HEAD, bytes, start)
  const scale = (bytes[digit] ?? 0) - ZERO
  const value = scale >= 0 && scale <= 9 ? afterHead(VALUE_HEAD, bytes, digit + 1) : NOT_JSON
  const end = afterString(bytes, value, bytes.length)
  if (bytes[end] !== CLOSE_OBJECT) return NOT_JSON
  return printDecimal(findUnscaled(bytes, value, end), scale, start, end + 1, printer)
}

function printDecimal(
  unscaled: number | undefined,
  scale: number,
  start: number,
  end: number,
  printer: PayloadPrinter,
): number {
  if (unscaled === undefined) return NOT_JSON
  printer.replace(start, end).ascii(`"${scaledText(unscaled, scale)}"`)
  return end
}

/**
 * Returns the big-endian two's complement integer in a quoted base64 string of 4 or 8 characters,
 * or undefined for any other string.
 */
function findUnscaled(bytes: Buffer, start: number, end: number): number | undefined {
  const length = end - start - 2
  if (length !== SMALL_BASE64_LENGTH && length !== SMALL_BASE64_LENGTH / 2) return undefined
  const padding = bytes[end - 2] !== PADDING ? 0 : bytes[end - 3] === PADDING ? 2 : 1
  // The top bit of the first digit is the sign, and starting from -1 extends it.
  let integer = (BASE64_DIGITS[bytes[start + 1] ?? 0] ?? 0) >= 32 ? -1 : 0
  for (let at = start + 1; at < end - 1 - padding; at++) {
    const digit = BASE64_DIGITS[bytes[at] ?? 0] ?? -1
    if (digit === -1) return undefined
    integer = integer * 64 + digit
  }
  return Math.floor(integer / (1 << (2 * padding)))
}
