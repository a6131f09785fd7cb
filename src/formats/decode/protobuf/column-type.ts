import type protobuf from 'protobufjs'
import { type ColumnType, JSON_TYPE } from '../types/column-type.ts'
import { CONFLUENT_DECIMAL } from '../../../kafka/schema-types/protobuf/built-in-imports.ts'

const SCALARS: Readonly<Record<string, ColumnType>> = {
  bool: { kind: 'boolean' },
  string: { kind: 'string' },
  bytes: { kind: 'bytes' },
  float: { kind: 'float' },
  double: { kind: 'double' },
  int32: { kind: 'int' },
  sint32: { kind: 'int' },
  sfixed32: { kind: 'int' },
  uint32: { kind: 'integer' },
  fixed32: { kind: 'integer' },
  int64: { kind: 'long' },
  sint64: { kind: 'long' },
  sfixed64: { kind: 'long' },
  uint64: { kind: 'ulong' },
  fixed64: { kind: 'ulong' },
}

/**
 * The column type of `google.protobuf.Timestamp`, which is a message of seconds and nanoseconds.
 */
const TIMESTAMP: ColumnType = {
  kind: 'timestamp',
  unit: 'MICROS',
  isUtc: true,
  time: { kind: 'timestamp', unit: 'MICROS' },
}

/**
 * Returns the column type of a Protobuf message. A map becomes a JSON column, and so does a message
 * that is nested in itself.
 *
 * @param known the types of the messages that are converted so far, to which this one is added
 */
export function protobufColumnType(
  message: protobuf.Type,
  known: Map<protobuf.Type, ColumnType>,
): ColumnType {
  const found = known.get(message)
  if (found !== undefined) return found
  if (message.fullName === '.google.protobuf.Timestamp') return TIMESTAMP
  if (message.fullName === CONFLUENT_DECIMAL) return { kind: 'string' }
  known.set(message, JSON_TYPE)
  const fields = message.fieldsArray.map((field) => {
    const item = fieldType(field, known)
    const type: ColumnType = field.map
      ? { kind: 'json', item }
      : field.repeated
        ? { kind: 'list', item }
        : item
    return [field.name, type] as const
  })
  const type: ColumnType = { kind: 'record', fields: new Map(fields) }
  known.set(message, type)
  return type
}

function fieldType(
  { type, resolvedType }: protobuf.Field,
  known: Map<protobuf.Type, ColumnType>,
): ColumnType {
  if (resolvedType === null) return SCALARS[type] ?? JSON_TYPE
  return 'fieldsArray' in resolvedType
    ? protobufColumnType(resolvedType, known)
    : { kind: 'string' }
}
