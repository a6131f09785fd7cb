import type protobuf from 'protobufjs'
import { InvalidInputError } from '../../base/errors.ts'
import { type ColumnType, TypedValue } from './column-type.ts'
import { decimalText } from './decimal-text.ts'
import { CONFLUENT_DECIMAL } from '../../schema-types/protobuf/imports.ts'
import { protobufRoot } from '../../schema-types/protobuf/root.ts'
import { messagesOf, namesAt } from './protobuf-indexes.ts'
import { protobufColumnType } from './protobuf-type.ts'
import { protobufValue } from './protobuf-value.ts'
import type { Schema } from '../../schema-types/schema.ts'

/** @param path the indexes of the message; a message that was named goes before them */
export type ProtobufDecoder = (bytes: Buffer, path: readonly number[]) => TypedValue

/**
 * Decodes Protobuf by a `.proto` text. Loads the library.
 * @param message full name of the message of all records
 */
export async function protobufDecoder(
  schema: Schema,
  message: string | undefined,
  onNote?: (text: string) => void,
): Promise<ProtobufDecoder> {
  const { default: library } = await import('protobufjs')
  Object.assign(library.wrappers, { [CONFLUENT_DECIMAL]: DECIMAL_AS_TEXT })
  const { root, package: name } = await protobufRoot(schema, library)
  const messages = messagesOf(schema.text)
  const named = message === undefined ? undefined : root.lookupType(message)
  const byPath = new Map<string, protobuf.Type>()
  const typeAt = (path: readonly number[]): protobuf.Type => {
    const indexes = path.join('.')
    const known = byPath.get(indexes)
    if (known !== undefined) return known
    const [first, other] = namesAt(messages, path).map((each) => (name ? `${name}.${each}` : each))
    if (first === undefined)
      throw new InvalidInputError(`the schema has no message with the indexes ${indexes}`)
    if (other !== undefined) {
      onNote?.(
        `the message indexes ${indexes} are read as the message ${first}, but a serializer that normalizes schemas would mean ${other}; to choose that one, give the schema as FILE#${other}`,
      )
    }
    const type = root.lookupType(`.${first}`)
    byPath.set(indexes, type)
    return type
  }
  const columns = new Map<protobuf.Type, ColumnType>()
  return (bytes, path) => {
    const type = named ?? typeAt(path)
    return new TypedValue(protobufValue(type, bytes), protobufColumnType(type, columns))
  }
}

/** The library calls `toObject` for each message of the type, and needs `fromObject` to exist. */
const DECIMAL_AS_TEXT = {
  fromObject: (): undefined => undefined,
  toObject: ({ value, scale }: { value: Uint8Array; scale: number }): string =>
    decimalText(value, scale),
}
