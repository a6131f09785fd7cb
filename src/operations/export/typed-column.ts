import type { SchemaElement } from 'hyparquet'
import { type ColumnType, plainValue } from '../decode/column-type.ts'
import { jsonTextOf } from '../decode/json-text.ts'

const optional = { repetition_type: 'OPTIONAL' } as const
const text = { type: 'BYTE_ARRAY', converted_type: 'UTF8' } as const
/** The most digits that readers take for a number. */
const MAX_PRECISION = 38

/** The prototype of rows. With it a field may have any name, and V8 keeps its compact layout, which a null prototype loses. */
const NO_FIELDS = Object.create(null) as object

/** A column of a Parquet file: its schema, and what the library takes for a decoded value. */
export interface TypedColumn {
  readonly schema: readonly SchemaElement[]
  readonly cell: (value: unknown) => unknown
}

/** Records become groups of columns, lists repeated ones. */
export function typedColumn(name: string, type: ColumnType): TypedColumn {
  const column = columnOf(name, type)
  return {
    schema: column.schema,
    cell: (value) => {
      const plain = plainValue(value)
      return plain === null || plain === undefined ? null : column.cell(plain)
    },
  }
}

function leaf(element: SchemaElement, cell: (value: unknown) => unknown): TypedColumn {
  return { schema: [{ ...element, ...optional }], cell }
}

function columnOf(name: string, type: ColumnType): TypedColumn {
  switch (type.kind) {
    case 'boolean':
      return leaf({ name, type: 'BOOLEAN' }, (value) => value)
    case 'int':
      return leaf({ name, type: 'INT32' }, Number)
    case 'integer':
    case 'long':
      return leaf({ name, type: 'INT64' }, (value) => BigInt(value as number))
    case 'ulong':
      return leaf({ name, type: 'INT64', converted_type: 'UINT_64' }, (value) =>
        BigInt(value as number),
      )
    case 'float':
      return leaf({ name, type: 'FLOAT' }, Number)
    case 'double':
      return leaf({ name, type: 'DOUBLE' }, Number)
    case 'string':
      return leaf({ name, ...text }, String)
    case 'bytes':
      // The buffer of a batch is used again.
      return leaf({ name, type: 'BYTE_ARRAY' }, (value) => new Uint8Array(value as Uint8Array))
    case 'date':
      return leaf({ name, type: 'INT32', converted_type: 'DATE' }, (value) => value)
    case 'timestamp':
      return timestampColumn(name, type)
    case 'decimal':
      return decimalColumn(name, type)
    case 'list':
      return listColumn(name, type.item)
    case 'record':
      return type.fields.size === 0 ? jsonColumn(name) : recordColumn(name, type.fields)
    case 'json':
    case 'null':
      return jsonColumn(name)
  }
}

function jsonColumn(name: string): TypedColumn {
  return leaf({ name, ...text }, jsonTextOf)
}

function timestampColumn(
  name: string,
  { unit, isUtc }: Extract<ColumnType, { kind: 'timestamp' }>,
): TypedColumn {
  const element = { name, type: 'INT64' } as const
  const logical = { type: 'TIMESTAMP', isAdjustedToUTC: isUtc, unit } as const
  return leaf(
    isUtc
      ? { ...element, converted_type: `TIMESTAMP_${unit}` }
      : { ...element, logical_type: logical },
    (value) => (value instanceof Date ? value : timeOf(value as bigint | ProtobufTimestamp)),
  )
}

interface ProtobufTimestamp {
  readonly seconds: bigint
  readonly nanos: number
}

function timeOf(time: bigint | number | ProtobufTimestamp): bigint {
  if (typeof time !== 'object') return BigInt(time)
  return time.seconds * 1_000_000n + BigInt(Math.floor(time.nanos / 1000))
}

function decimalColumn(
  name: string,
  { precision, scale }: Extract<ColumnType, { kind: 'decimal' }>,
): TypedColumn {
  if (precision > MAX_PRECISION) return leaf({ name, ...text }, String)
  const element = {
    name,
    type: 'FIXED_LEN_BYTE_ARRAY',
    type_length: Math.ceil((precision * Math.log2(10) + 1) / 8),
    converted_type: 'DECIMAL',
    precision,
    scale,
  } as const
  return leaf(element, (value) => {
    const [whole = '', fraction = ''] = String(value).split('.')
    return BigInt(whole + fraction.padEnd(scale, '0'))
  })
}

function listColumn(name: string, itemType: ColumnType): TypedColumn {
  const item = typedColumn('element', itemType)
  return {
    schema: [
      { name, converted_type: 'LIST', num_children: 1, ...optional },
      { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      ...item.schema,
    ],
    cell: (value) => (value as readonly unknown[]).map(item.cell),
  }
}

function recordColumn(name: string, types: ReadonlyMap<string, ColumnType>): TypedColumn {
  const fields = [...types].map(([field, type]) => [field, typedColumn(field, type)] as const)
  return {
    schema: [
      { name, num_children: fields.length, ...optional },
      ...fields.flatMap(([, { schema }]) => schema),
    ],
    cell: (value) => {
      const row = Object.create(NO_FIELDS) as Record<string, unknown>
      for (const [field, { cell }] of fields)
        row[field] = cell((value as Record<string, unknown>)[field])
      return row
    },
  }
}
