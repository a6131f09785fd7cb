/**
 * Lets `import` restore the keys and values of a Parquet file that `export` wrote with decoders.
 * Such a file has a description in its footer (formats/export/description.ts), which says how the
 * decoded JSON was mapped to columns.
 */
import type { FileMetaData, SchemaTree } from 'hyparquet'
import { readDescription } from '../../export/description.ts'
import { keepsBytes } from '../decoded-parts.ts'
import type { TableOptions } from '../table.ts'
import { isTextColumn } from './values.ts'

/** The facts that an export's description adds to the file's schema. */
export interface ExportedColumns {
  /**
   * The columns of decoded keys or values. Whatever type such a column has, its JSON is the key or
   * value.
   */
  readonly decoded: Set<SchemaTree>
  /** The decoded columns whose texts were JSON strings, and get their quotes back. */
  readonly quoted: Set<SchemaTree>
  /** The fields that are left out of their object if they are null. */
  readonly absent: Set<SchemaTree | undefined>
  /** The decoders that have changed the bytes of keys and values. */
  readonly decoders: { key?: string; value?: string }
}

/**
 * Reads the description of a file that `export` wrote. It also changes the type of the text columns
 * that hold JSON to JSON, in `schema` itself. For any other file the result is empty.
 */
export function applyDescription(
  metadata: FileMetaData,
  schema: SchemaTree,
  { onNote }: TableOptions,
): ExportedColumns {
  const exported: ExportedColumns = {
    decoded: new Set(),
    quoted: new Set(),
    absent: new Set(),
    decoders: {},
  }
  const description = readDescription(metadata.key_value_metadata)
  for (const part of ['key', 'value'] as const) {
    const column = findNode(schema, [part])
    if (
      description === undefined &&
      metadata.created_by === 'kafkats' &&
      (column?.children.length ?? 0) > 0
    )
      onNote(
        'an earlier release wrote this export, so fields that had several types come back as strings of JSON; a new export keeps them',
      )
    if (description === undefined || column === undefined) continue
    const { as, decoder = 'json', jsonColumns = [], absentFields = [] } = description[part]
    if (!keepsBytes(description[part])) exported.decoders[part] = decoder
    if (as !== 'decoded') continue
    for (const path of jsonColumns) {
      const element = findNode(schema, path)?.element
      if (element !== undefined && isTextColumn(element))
        Object.assign(element, { converted_type: 'JSON', logical_type: undefined })
    }
    for (const path of absentFields) exported.absent.add(findNode(schema, path))
    exported.decoded.add(column)
    if (/^json(?:.?schema)?$/.test(decoder) && isTextColumn(column.element))
      exported.quoted.add(column)
  }
  return exported
}

/**
 * Finds a field by its path. It may be missing, because another program may have kept the
 * description and changed the columns.
 */
function findNode(schema: SchemaTree, path: readonly string[]): SchemaTree | undefined {
  return path.reduce<SchemaTree | undefined>(
    (node, name) => node?.children.find(({ element }) => element.name === name),
    schema,
  )
}
