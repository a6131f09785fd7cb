import { InvalidArgumentError } from '../../base/errors.ts'
import { LETTER_T } from '../../base/text/json-scan.ts'
import { exactBytesOf } from '../input/json/record-fields.ts'
import { quotedList } from '../input/record-groups.ts'
import type { GivenValue } from './given-value.ts'
import type { JsonNodes } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'

/**
 * Reads booleans, strings, bytes and enum symbols from JSON, for the serializers of both Avro and
 * Protobuf. All functions throw Mismatch for a node that does not fit.
 */

export function booleanOf(json: JsonNodes, node: number): boolean {
  if (json.kindOf(node) !== 'boolean') throw json.mismatch(node, 'is not a boolean')
  return json.source.bytes[json.startOf(node)] === LETTER_T
}

export function stringOf(json: JsonNodes, node: number): string {
  if (json.kindOf(node) !== 'string') throw json.mismatch(node, 'is not a string')
  const text = json.textOf(node)
  if (/\p{Surrogate}/u.test(text))
    throw json.mismatch(node, 'has half a surrogate pair, which is not text')
  return text
}

/** The notation in which a format's own JSON (`--native-json`) writes bytes as a string. */
export interface NativeBytes {
  readonly name: string
  /** Decodes a text, or returns undefined if it is not in this notation. */
  readonly decode: (text: string) => Buffer | undefined
  /** Whether a text looks like this notation, and would give other bytes in it than as UTF-8. */
  readonly isLikely: (text: string) => boolean
}

function bytesOfText(given: GivenValue, node: number, native: NativeBytes): Uint8Array {
  const { json, notation, author } = given
  const text = stringOf(json, node)
  // PostgreSQL's hex format begins with `\x`, and the text format of its COPY doubles the
  // backslash.
  const digits = /^\\\\?x(.*)/s.exec(text)?.[1]
  if (digits !== undefined) {
    const isHex = digits.length % 2 === 0 && /^[\da-f]*$/i.test(digits)
    if (notation.isBytea && isHex) return Buffer.from(digits, 'hex')
    if (notation.isBytea) throw json.mismatch(node, 'does not have pairs of hex digits')
    if (isHex && author !== 'kafkats')
      given.guess(
        'bytea',
        node,
        () => "is read as text; if it is PostgreSQL's hex format, add --bytea",
      )
  }
  if (notation.isNative) return nativeBytesOf(json, node, native)
  if (given.mayBeNative && native.isLikely(text) && native.decode(text) !== undefined)
    given.guessNotation(node, 'UTF-8 text', native.name)
  return Buffer.from(text)
}

export function nativeBytesOf(json: JsonNodes, node: number, native: NativeBytes): Buffer {
  const bytes = native.decode(stringOf(json, node))
  if (bytes === undefined) throw json.mismatch(node, `is not ${native.name}`)
  return bytes
}

/**
 * Reads bytes from `{"base64":"…"}` or from a string. A string is UTF-8 text, unless `--bytea` or
 * `--native-json` gives it another notation.
 */
export function binaryOf(given: GivenValue, node: number, native: NativeBytes): Uint8Array {
  const { json } = given
  if (json.kindOf(node) === 'string') return bytesOfText(given, node, native)
  try {
    const bytes = exactBytesOf(Buffer.from(json.jsonOf(node)), 'it')
    if (bytes !== undefined) return bytes
  } catch (error) {
    throw error instanceof InvalidArgumentError ? new Mismatch(error.message) : error
  }
  throw json.mismatch(node, 'is not bytes', 'give a string or {"base64":"…"}')
}

/** Returns the number of the enum symbol that a node names. */
export function symbolOf(json: JsonNodes, node: number, all: ReadonlyMap<string, number>): number {
  const number = json.kindOf(node) === 'string' ? all.get(json.textOf(node)) : undefined
  if (number !== undefined) return number
  throw json.mismatch(node, `is not one of ${quotedList([...all.keys()])}`)
}
