/**
 * The interface that the serializers of Avro, Protobuf and JSON Schema implement. An append with a
 * schema uses it to encode keys and values.
 */
import { quotedList } from '../input/record-groups.ts'
import type { RowBuffer } from '../input/row-buffer.ts'
import type { GivenValue } from './given-value.ts'
import { Mismatch } from './mismatch.ts'
import type { TimestampKind } from './times.ts'

/**
 * A kind of value as which untyped text, such as a CSV cell, can be read. A `word` is a string
 * whose surrounding blanks mean nothing, such as an enum's symbol. `nested` is an object or a list.
 */
export type TextKind =
  | ('null' | 'boolean' | 'integer' | 'decimal' | 'float' | 'string' | 'word' | 'bytes' | 'nested')
  | ('date' | 'time' | TimestampKind)

/** The facts about a schema's field that are needed to convert a table's cells for it. */
export interface SerializerField {
  /**
   * The kinds that the field accepts. A union has several, and a field that accepts anything has
   * none.
   */
  readonly kinds: readonly TextKind[]
  readonly isOptional: boolean
}

/**
 * Encodes keys or values with one schema. Its `kinds` are those that the whole key or value
 * accepts.
 */
export interface Serializer {
  readonly type: 'AVRO' | 'PROTOBUF' | 'JSON'
  readonly kinds: readonly TextKind[]
  /** The top-level fields, by name. Empty unless the schema describes objects. */
  readonly fields: ReadonlyMap<string, SerializerField>
  /**
   * Whether an object may also have members that are not in `fields`, as JSON Schema allows by
   * default.
   */
  readonly allowsOtherMembers: boolean
  /** Writes the encoded value, which follows the schema id in the wire format. Throws Mismatch. */
  write(given: GivenValue, out: RowBuffer): void
}

export const NO_SUCH_FIELD = 'the schema has no such field'

export function unknownField(name: string, known: readonly string[]): Mismatch {
  const hint = known.length === 0 ? undefined : `the fields are ${quotedList(known)}`
  return new Mismatch(NO_SUCH_FIELD, hint, [name])
}
