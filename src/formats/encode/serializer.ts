import { listed } from '../input/record.ts'
import type { RowBuffer } from '../input/row-buffer.ts'
import type { GivenValue } from './given-value.ts'
import { Mismatch } from './mismatch.ts'
import type { TimestampKind } from './times.ts'

/**
 * What a text can be read as. A `word` is a string whose outer blanks mean nothing, such as a symbol of an enum. `nested`
 * is an object or a list.
 */
export type TextKind =
  | ('null' | 'boolean' | 'integer' | 'decimal' | 'float' | 'string' | 'word' | 'bytes' | 'nested')
  | ('date' | 'time' | TimestampKind)

/** What the cells of a table need to know of a field. */
export interface FieldType {
  /** A union has several, and a field that takes anything has none. */
  readonly kinds: readonly TextKind[]
  readonly isOptional: boolean
}

/** Writes keys or values by one schema. */
export interface Serializer {
  readonly type: 'AVRO' | 'PROTOBUF' | 'JSON'
  readonly kinds: readonly TextKind[]
  /** Empty unless the schema is one of objects. */
  readonly fields: ReadonlyMap<string, FieldType>
  /** An object may have other fields too. */
  readonly isOpen: boolean
  /** Writes what follows the id of the schema. Throws Mismatch. */
  write(given: GivenValue, out: RowBuffer): void
}

export const NO_SUCH_FIELD = 'the schema has no such field'

export function unknownField(name: string, known: readonly string[]): Mismatch {
  const hint = known.length === 0 ? undefined : `the fields are ${listed(known)}`
  return new Mismatch(NO_SUCH_FIELD, hint, [name])
}
