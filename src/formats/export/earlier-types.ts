/**
 * Recovers the column types of keys and values from an exported Parquet file. When `--resume` adds
 * a file to a directory, the new file gets at least the columns of the previous one.
 */
import type { SchemaElement, SchemaTree } from 'hyparquet'
import { readsSchemas } from '../../read/latest/key-schemas.ts'
import type { TimeType } from '../../read/where/time-type.ts'
import {
  columnCount,
  type ColumnType,
  JSON_TYPE,
  MAX_COLUMNS,
  NULL_TYPE,
  recordType,
  unifiedType,
} from '../decode/types/column-type.ts'
import type { DecodedTypes } from './decoded-types.ts'
import type { ParquetDescription } from './description.ts'
import { leafType } from './leaf-types.ts'
import { UNDECODED_COLUMNS } from './export-writer.ts'
import type { Part } from '../decode/part.ts'

/**
 * The column kinds of Parquet's physical types. An INT64 counts as `integer`, so that a later
 * fraction makes it a double and not JSON text.
 */
const PLAIN_KINDS = {
  BOOLEAN: 'boolean',
  INT32: 'int',
  INT64: 'integer',
  FLOAT: 'float',
  DOUBLE: 'double',
} as const

/**
 * Reads the types from the schema of an exported file. It is the inverse of `TypedColumn` and
 * {@link leafType}.
 */
export function typesOfFile(
  { children }: SchemaTree,
  description: ParquetDescription,
): DecodedTypes {
  const typeOfPart = (part: Part): ColumnType => {
    const { as, decoder, jsonColumns = [] } = description[part]
    const json = new Set(jsonColumns.map((path) => JSON.stringify(path)))
    const typeOf = ({ element, children, path }: SchemaTree): ColumnType => {
      const item = element.converted_type === 'LIST' ? children[0]?.children[0] : undefined
      if (item !== undefined) return { kind: 'list', item: typeOf(item) }
      if (children.length > 0) {
        const fields = new Map(children.map((each) => [each.element.name, typeOf(each)]))
        return { kind: 'record', fields }
      }
      if (json.has(JSON.stringify(path))) return JSON_TYPE
      const type = typeOfLeaf(element)
      // Only times that come from a schema get `time`, which allows converting them to another
      // unit. The dates of a decoder module have no such unit.
      const time = readsSchemas(decoder) ? findTime(type) : undefined
      return time === undefined ? type : { ...type, time }
    }
    const column = children.find(({ element }) => element.name === part)
    return as === 'decoded' && column !== undefined ? typeOf(column) : NULL_TYPE
  }
  const undecoded = children.flatMap(({ element }) =>
    (['key', 'value'] as const).filter((part) => UNDECODED_COLUMNS[part] === element.name),
  )
  return { key: typeOfPart('key'), value: typeOfPart('value'), undecoded }
}

function typeOfLeaf(element: SchemaElement): ColumnType {
  const { type, converted_type: converted, logical_type: logical } = element
  if (logical?.type === 'NULL') return NULL_TYPE
  if (logical?.type === 'TIMESTAMP' || logical?.type === 'TIME') {
    const kind = logical.type === 'TIME' ? 'time' : 'timestamp'
    return { kind, unit: logical.unit, isUtc: logical.isAdjustedToUTC }
  }
  if (converted === 'DECIMAL')
    return { kind: 'decimal', precision: element.precision ?? 0, scale: element.scale ?? 0 }
  if (converted === 'DATE') return { kind: 'date' }
  if (converted === 'UINT_64') return { kind: 'ulong' }
  if (converted === 'UTF8') return { kind: 'string' }
  return { kind: PLAIN_KINDS[type as keyof typeof PLAIN_KINDS] ?? 'bytes' }
}

function findTime(type: ColumnType): TimeType | undefined {
  if (type.kind === 'date') return { kind: 'date', unit: 'DAYS' }
  return 'unit' in type ? { kind: type.kind, unit: type.unit } : undefined
}

/**
 * Returns the types of the `earlier` file, widened to hold the new records, whose types are `own`.
 * New columns follow the earlier ones.
 */
export function typesAfter(earlier: DecodedTypes, own: DecodedTypes): DecodedTypes {
  return {
    ...earlier,
    ...own,
    key: typeAfter(earlier.key, own.key),
    value: typeAfter(earlier.value, own.value),
    undecoded: [...new Set([...earlier.undecoded, ...own.undecoded])],
  }
}

function typeAfter(earlier: ColumnType, own: ColumnType): ColumnType {
  if (earlier.kind === 'list' && own.kind === 'list')
    return { kind: 'list', item: typeAfter(earlier.item, own.item) }
  if (earlier.kind === 'record' && own.kind === 'record') {
    const fields = new Map(earlier.fields)
    for (const [name, type] of own.fields)
      fields.set(name, typeAfter(fields.get(name) ?? NULL_TYPE, type))
    const both = { ...own, fields }
    return columnCount(both) > MAX_COLUMNS ? recordType(fields) : both
  }
  // If the Parquet types are equal, `own` is kept, because a file lacks the further details of a
  // schema, such as how its times are stored.
  const column = findColumnText(own)
  return column !== undefined && column === findColumnText(earlier)
    ? own
    : unifiedType(earlier, own)
}

/**
 * Returns the Parquet type of a leaf as a string that can be compared, or undefined for a record or
 * a list.
 */
function findColumnText(type: ColumnType): string | undefined {
  if (type.kind === 'record' || type.kind === 'list') return undefined
  return type.kind === 'json' ? type.kind : JSON.stringify(leafType(type).element)
}
