import { encodeVarint, encodeVarlong } from '../../../base/bytes/varint.ts'
import type { RowBuffer } from '../../input/row-buffer.ts'
import type { GivenValue } from '../given-value.ts'
import type { JsonNodeKind, JsonNodes } from '../json-nodes.ts'
import type { Mismatch } from '../mismatch.ts'
import type { SerializerField, TextKind } from '../serializer.ts'

const MAX_LONG_BYTES = 10

/**
 * The encoder of one Avro type. It writes a JSON node that complies with the type in Avro's binary
 * encoding.
 */
export interface AvroEncoder {
  /** The type's name as a branch of a union. */
  readonly name: string
  /** The kinds of JSON that can comply with the type. */
  readonly jsonKinds: readonly JsonNodeKind[]
  /** The kinds of value as which a text cell may be read for the type. */
  readonly kinds: readonly TextKind[]
  /** The fields of a record, or of the record that is a union's only branch besides null. */
  readonly fields?: ReadonlyMap<string, SerializerField> | undefined
  /**
   * The group of types that one JSON value can fit alike. A union may have several branches of one
   * group, which mean different things to consumers, so choosing among them gets a note.
   */
  readonly ambiguityGroup?: 'object' | 'enum' | 'fixed' | 'time' | undefined
  /** Writes a node. Throws Mismatch if it does not comply. */
  readonly write: (node: number, to: AvroWriter) => void
}

/** The state of writing one value in Avro's binary encoding. */
export class AvroWriter {
  readonly given: GivenValue
  readonly json: JsonNodes
  readonly out: RowBuffer
  /**
   * Whether the JSON is a field's default from the schema, in which bytes are a string with one
   * character for each byte.
   */
  readonly isDefault: boolean
  /**
   * The number of values so far that `read` would print differently than they were given. A union
   * prefers the branch with the fewest.
   */
  conversions = 0
  /** Whether a union is trying its branches. Only then is a conversion worth a slow test. */
  isChoosing = false
  /**
   * The node of the value inside `{"branch": value}`, if the last union's value was written that
   * way.
   */
  unwrappedNode: number | undefined
  /**
   * The branch that each union has chosen for each node. Without this cache, nested unions would
   * take exponential time.
   */
  choices: Map<AvroEncoder, Map<number, UnionChoice | Mismatch>> | undefined

  constructor(given: GivenValue, out: RowBuffer, isDefault = false) {
    this.given = given
    this.json = given.json
    this.out = out
    this.isDefault = isDefault
  }

  /** Writes an `int` or `long` as a zigzag varint. A `number` must be within ±2^52. */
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

  /** Writes bytes after their length, as Avro stores `bytes` and `string`. */
  withLength(bytes: Uint8Array): void {
    this.long(bytes.length)
    this.out.bytes(bytes)
  }
}

/** A branch of a union, as a candidate for a value. `index` is its position in the union. */
export interface UnionChoice {
  readonly index: number
  readonly type: AvroEncoder
  /** Whether the value is written as `{"branch": value}`. */
  readonly isWrapped: boolean
  /** Another branch that can hold the value, and may be the intended one. */
  readonly alternative?: UnionChoice
}
