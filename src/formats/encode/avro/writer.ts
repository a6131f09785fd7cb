import { encodeVarint, encodeVarlong } from '../../../base/bytes/varint.ts'
import type { RowBuffer } from '../../input/row-buffer.ts'
import type { GivenValue } from '../given-value.ts'
import type { JsonKind, JsonNodes } from '../json-nodes.ts'
import type { Mismatch } from '../mismatch.ts'
import type { FieldType, TextKind } from '../serializer.ts'

const MAX_LONG_BYTES = 10

/** A type of Avro, which writes the nodes of JSON that comply with it. */
export interface AvroEncoder {
  /** Its name as a branch of a union. */
  readonly name: string
  /** The kinds of JSON that can comply with it. */
  readonly takes: readonly JsonKind[]
  readonly kinds: readonly TextKind[]
  readonly fields?: ReadonlyMap<string, FieldType> | undefined
  /** A union may have several branches of one family, which mean different things to consumers. */
  readonly family?: 'object' | 'enum' | 'fixed' | 'time' | undefined
  /** Throws Mismatch. */
  readonly write: (node: number, to: AvroWriter) => void
}

/** The state of writing one value in Avro's binary encoding. */
export class AvroWriter {
  readonly given: GivenValue
  readonly json: JsonNodes
  readonly out: RowBuffer
  /** The JSON is the default of a field, in which each character of a string is one byte. */
  readonly isDefault: boolean
  /** How many values so far `read` would print in another way than they were given. */
  conversions = 0
  /** The node inside the last `{"branch": value}`. */
  wrapped: number | undefined
  /** The branch that each union has chosen for a node. Unions inside unions would otherwise take exponential time. */
  choices: Map<AvroEncoder, Map<number, UnionChoice | Mismatch>> | undefined

  constructor(given: GivenValue, out: RowBuffer, isDefault = false) {
    this.given = given
    this.json = given.json
    this.out = out
    this.isDefault = isDefault
  }

  /** @param integer as a number it is within ±2^52 */
  long(integer: number | bigint): void {
    const { out } = this
    const bytes = out.reserve(MAX_LONG_BYTES)
    if (typeof integer === 'bigint') out.length = encodeVarlong(bytes, out.length, integer)
    else if (integer === (integer | 0)) out.length = encodeVarint(bytes, out.length, integer)
    else {
      let rest = integer < 0 ? -2 * integer - 1 : 2 * integer
      for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes[out.length++] = rest | 0x80
      bytes[out.length++] = rest
    }
  }

  withLength(bytes: Uint8Array): void {
    this.long(bytes.length)
    this.out.bytes(bytes)
  }
}

export interface UnionChoice {
  readonly index: number
  readonly type: AvroEncoder
  /** The value is `{"branch": value}`. */
  readonly isWrapped: boolean
  /** Another branch that holds the value, and may be the intended one. */
  readonly rival?: UnionChoice
}
