import type { FileMetaData, SchemaTree } from 'hyparquet'
import { readDescription } from '../../export/description.ts'
import { keepsBytes } from '../decoded-parts.ts'
import type { TableOptions } from '../table.ts'
import { isText } from './values.ts'

/** What the description of an export adds to its schema. */
export interface Exported {
  /** Columns of decoded keys or values. Whatever type they have, their JSON is the key or value. */
  readonly decoded: Set<SchemaTree>
  /** Of those, the columns of texts that were strings of JSON, and get their quotes again. */
  readonly quoted: Set<SchemaTree>
  /** Fields that are left out of their object if they are null. */
  readonly absent: Set<SchemaTree | undefined>
  /** The decoders that have changed the bytes of keys and values. */
  readonly decoders: { key?: string; value?: string }
}

/** Reads what a file of `export` says about itself, and gives its columns of JSON text that type in the schema. */
export function applyDescription(
  metadata: FileMetaData,
  schema: SchemaTree,
  { onNote }: TableOptions,
): Exported {
  const exported: Exported = {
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
      if (element !== undefined && isText(element))
        Object.assign(element, { converted_type: 'JSON', logical_type: undefined })
    }
    for (const path of absentFields) exported.absent.add(findNode(schema, path))
    exported.decoded.add(column)
    if (/^json(?:.?schema)?$/.test(decoder) && isText(column.element)) exported.quoted.add(column)
  }
  return exported
}

/** Another program may have kept the description and changed the columns. */
function findNode(schema: SchemaTree, path: readonly string[]): SchemaTree | undefined {
  return path.reduce<SchemaTree | undefined>(
    (node, name) => node?.children.find(({ element }) => element.name === name),
    schema,
  )
}
