import { InvalidArgumentError } from '../../../base/errors.ts'
import type { Headers } from '../../../records/input-table.ts'
import type { Encoding } from '../../../read/print/record-json.ts'
import { decodeBytes, decodeEncodedText } from '../../encoding.ts'
import { NO_HEADERS, quotedExcerpt } from '../record-groups.ts'
import { RowBuffer } from '../row-buffer.ts'
import { asBuffer, Views } from '../../../base/bytes/views.ts'
import { afterBlanks, CLOSE_LIST, OPEN_LIST, OPEN_OBJECT } from '../../../base/text/json-scan.ts'
import { INCOMPLETE_JSON, JsonItems, jsonKindOf, NotJsonError } from './items.ts'

/**
 * Parses the parts of a record that an input writes as JSON inside one cell: the headers, and bytes
 * as `{"base64":"…"}`. They are scanned as bytes, because kcat prints headers that are not UTF-8.
 */

const buffer = new RowBuffer()
const list = new JsonItems(buffer)
const header = new JsonItems(buffer)

const HEADERS_HINT =
  'give JSON such as [["key","value"]], [{"key":"key","value":"value"}] or {"key":"value"}'
/**
 * The number of bytes that are compared of a member's name. No name that is looked for is longer.
 */
const MAX_NAME_BYTES = 16
/**
 * An upper bound on the bytes before or after the text in `{"base64":"…"}`, even if it is indented.
 */
const WRAPPER_BYTES = 256

/**
 * Decodes `{"base64":"…"}`, which is how an export writes bytes that are not UTF-8. Returns
 * undefined for any other JSON. `what` names the field in errors.
 */
export function exactBytesOf(json: Uint8Array, what: string): Uint8Array | undefined {
  const bytes = asBuffer(json)
  const start = /^\{\s*"base64"\s*:\s*"/.exec(bytes.toString('latin1', 0, WRAPPER_BYTES))?.[0]
    .length
  if (start === undefined) return undefined
  const end = bytes.indexOf('"', start)
  if (!/^"\s*\}$/.test(bytes.toString('latin1', end, end + WRAPPER_BYTES))) return undefined
  const text = bytes.subarray(start, end)
  return text.includes('\\')
    ? decodeEncodedText(text.toString('latin1').replaceAll('\\/', '/'), 'base64', what)
    : decodeBytes(text, 'base64', what)
}

/**
 * Parses headers in any of the shapes that programs write. The result is valid until the next call.
 * Throws InvalidArgumentError.
 *
 *   [["a","1"],["b",null]]        kafkats
 *   [{"key":"a","value":"1"}]     rpk, Parquet, and kcl, which has "value_base64" for what is not UTF-8
 *   ["a","1","b",null]            kcat
 *   {"a":"1","b":null}            a map
 *
 * @param encoding The encoding of the header values.
 */
export function parseHeaders(json: Uint8Array, encoding: Encoding): Headers {
  if (json.length === 0 || (json.length === 2 && json[0] === OPEN_LIST && json[1] === CLOSE_LIST))
    return NO_HEADERS
  buffer.length = 0
  const isMap = scanWhole(asBuffer(json))
  const isFlat = !isMap && list.kindOf(0) === 'text' && list.count % 2 === 0
  const headers: Headers[number][] = []
  for (let item = 0; item < list.count; item++) {
    const index = headers.length
    if (isMap) headers.push({ key: list.nameOf(item), value: valueOf(list, item, encoding, index) })
    else if (isFlat)
      headers.push({ key: keyOf(list, item++, index), value: valueOf(list, item, encoding, index) })
    else headers.push(headerAt(item, encoding))
  }
  return headers
}

/** Scans the headers into {@link list}, and returns whether they are an object. */
function scanWhole(bytes: Buffer): boolean {
  const start = afterBlanks(bytes, 0, bytes.length)
  const fail = (cause?: unknown): InvalidArgumentError =>
    new InvalidArgumentError(
      `headers ${quotedExcerpt(bytes.toString('utf8', 0, 100))} is not a list or an object of JSON`,
      { cause, hint: HEADERS_HINT },
    )
  if (bytes[start] !== OPEN_LIST && bytes[start] !== OPEN_OBJECT) throw fail()
  let end: number
  try {
    end = list.scan(new Views(bytes), start)
  } catch (error) {
    throw error instanceof NotJsonError ? fail(error) : error
  }
  if (end === INCOMPLETE_JSON || afterBlanks(bytes, end, bytes.length) < bytes.length) throw fail()
  return bytes[start] === OPEN_OBJECT
}

function headerAt(index: number, encoding: Encoding): Headers[number] {
  const first = header.scanItem(list, index)
  if (first === OPEN_LIST && header.count === 2)
    return { key: keyOf(header, 0, index), value: valueOf(header, 1, encoding, index) }
  if (first === OPEN_OBJECT) {
    const names = namesOf(header)
    const isBase64 = names.includes('value_base64')
    const [key, value] = [names.indexOf('key'), names.indexOf(isBase64 ? 'value_base64' : 'value')]
    // rpk leaves out a value that is null.
    if (key !== -1 && names.length === (value === -1 ? 1 : 2)) {
      return {
        key: keyOf(header, key, index),
        value: value === -1 ? null : valueOf(header, value, isBase64 ? 'base64' : encoding, index),
      }
    }
  }
  throw new InvalidArgumentError(`headers[${index}] is not a [key, value] pair`, {
    hint: HEADERS_HINT,
  })
}

function namesOf(items: JsonItems): string[] {
  return Array.from({ length: items.count }, (_, item) =>
    asBuffer(items.nameOf(item)).toString('latin1', 0, MAX_NAME_BYTES).toLowerCase(),
  )
}

function keyOf(items: JsonItems, item: number, index: number): Uint8Array {
  const key = bytesOf(items, item, 'utf8', 'key', index)
  if (key === null) throw new InvalidArgumentError(`the key of headers[${index}] is null`)
  return key
}

function valueOf(
  items: JsonItems,
  item: number,
  encoding: Encoding,
  index: number,
): Uint8Array | null {
  return bytesOf(items, item, encoding, 'value', index)
}

function bytesOf(
  items: JsonItems,
  item: number,
  encoding: Encoding,
  part: 'key' | 'value',
  index: number,
): Uint8Array | null {
  const kind = items.kindOf(item)
  if (kind === 'null') return null
  const bytes = items.bytesOf(item)
  if (kind === 'text' && encoding === 'utf8') return bytes
  const what = `the ${part} of headers[${index}]`
  const exact = kind === 'text' ? decodeBytes(bytes, encoding, what) : exactBytesOf(bytes, what)
  if (exact !== undefined) return exact
  throw new InvalidArgumentError(
    `${what} is ${jsonKindOf(bytes)}; give a string, null, or {"base64":"…"}`,
  )
}
