import { isUtf8 } from 'node:buffer'
import { asBuffer } from '../../base/bytes/views.ts'
import { compactJson } from '../../base/text/compact-json.ts'
import { unframe } from '../decode/schemas/framing.ts'
import type { Layout } from '../input/column-layout.ts'
import type { GivenValue } from './given-value.ts'
import { type JsonNodes, ROOT } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'
import type { Serializer } from './serializer.ts'
import type { Part } from '../decode/part.ts'

/**
 * Detects input that is already in Confluent's wire format, so that an append with a schema does
 * not encode it twice. Without a decoder `read` prints the stored bytes, and some schemas would
 * accept those as an ordinary value.
 */

const BASE64 = Buffer.from('"base64"')

function adviceFor(part: Part): string {
  return `read the records with --${part}-decoder, or append them without a schema`
}

/** Whether the bytes begin with a schema id, as an encoded key or value does. */
export function looksEncoded(bytes: Uint8Array): boolean {
  return unframe(asBuffer(bytes), [], 'value').schema !== undefined
}

export function alreadyEncodedError(part: Part): Mismatch {
  return new Mismatch('it begins with the id of a schema already', adviceFor(part))
}

/**
 * Throws Mismatch for a key or value that is most likely encoded already. If it only may be,
 * records a guess, which becomes a note to the user. The serializer's `kinds` are the sorts of
 * value that its schema accepts.
 *
 * @param frame The magic byte and schema id that are written before each value.
 *
 * @param layout The roles of the input's columns. Its `isPrinted` says that the rows look like the
 * output of `read` or `export`. Undefined for a plain line, in which `{"base64":"…"}` does not
 * stand for stored bytes.
 */
export function checkNotEncoded(
  given: GivenValue,
  part: Part,
  { kinds, fields }: Serializer,
  frame: Buffer,
  layout: Layout | undefined,
): void {
  const wrapped = findWrapped(given.json)
  const bytes = wrapped ?? findInText(given.json, frame)
  // A record that names its type in `keyType` or `valueType` was decoded when it was printed.
  if (bytes === undefined || given.typeAt(ROOT) !== undefined) return
  const hasSameId = bytes.subarray(0, frame.length).equals(frame)
  // Arbitrary bytes can look like a schema id too, so a schema that accepts bytes needs more
  // evidence.
  const isUnexpectedBinary =
    wrapped !== undefined && !isUtf8(wrapped) && !kinds.includes('bytes') && !fields.has('base64')
  const isPrinted = layout?.isPrinted === true
  const isSuspect = hasSameId || (isUnexpectedBinary && looksEncoded(bytes))
  // A program may have picked the keys and values from the output of `read`.
  const isPickedFromOutput =
    isUnexpectedBinary && layout?.isWholeRow === false && hasJsonAfterId(bytes)
  if (isSuspect && (isPrinted || isPickedFromOutput))
    throw alreadyEncodedError(part).withHint(
      `if the ${part} is meant as it is, add --already-decoded`,
    )
  // Weaker evidence gives only a note. A zero after the magic byte means a schema id below 2^24.
  if (isSuspect || (isPrinted && (isUnexpectedBinary || (bytes[1] === 0 && looksEncoded(bytes)))))
    given.guess(`encoded ${part}`, ROOT, () => `may be encoded already; if so, ${adviceFor(part)}`)
}

function hasJsonAfterId(bytes: Buffer): boolean {
  const rest = unframe(bytes, [], 'value').bytes
  return isUtf8(rest) && compactJson(rest) !== undefined
}

/**
 * Returns the bytes of a value that is exactly `{"base64":"…"}`. That value has three nodes: the
 * object, the name and the string.
 */
function findWrapped(json: JsonNodes): Buffer | undefined {
  const hasOneText =
    json.after(ROOT) === 3 && json.kindOf(ROOT) === 'object' && json.kindOf(2) === 'string'
  return hasOneText && json.is(1, BASE64) ? Buffer.from(json.textOf(2), 'base64') : undefined
}

/** Returns the first bytes of a string that may begin with a schema id, either raw or in base64. */
function findInText(json: JsonNodes, frame: Buffer): Buffer | undefined {
  if (json.kindOf(ROOT) !== 'string') return undefined
  const start = json.textOf(ROOT).slice(0, 2 * frame.length)
  if (start.startsWith('\0')) return Buffer.from(start)
  return start.startsWith('AA') ? Buffer.from(start, 'base64') : undefined
}
