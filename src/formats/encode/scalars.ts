import { InvalidArgumentError } from '../../base/errors.ts'
import { LETTER_T } from '../../base/text/json-scan.ts'
import { exactBytesOf } from '../input/json/record-fields.ts'
import { listed } from '../input/record.ts'
import type { JsonNodes } from './json-nodes.ts'
import { Mismatch } from './mismatch.ts'

/** Reads the values that Avro and Protobuf both have, apart from numbers and times. All functions throw Mismatch. */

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

export function bytesOf(json: JsonNodes, node: number): Uint8Array {
  if (json.kindOf(node) === 'string') return Buffer.from(stringOf(json, node))
  try {
    const bytes = exactBytesOf(json.source.of(json.startOf(node), json.endOf(node)), 'it')
    if (bytes !== undefined) return bytes
  } catch (error) {
    throw error instanceof InvalidArgumentError ? new Mismatch(error.message) : error
  }
  throw json.mismatch(node, 'is not bytes', 'give a string or {"base64":"…"}')
}

/** The number of an enum's symbol. */
export function symbolOf(json: JsonNodes, node: number, all: ReadonlyMap<string, number>): number {
  const number = json.kindOf(node) === 'string' ? all.get(json.textOf(node)) : undefined
  if (number !== undefined) return number
  throw json.mismatch(node, `is not one of ${listed([...all.keys()])}`)
}
