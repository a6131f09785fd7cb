import type { SchemaTree } from 'hyparquet'
import { isMapLike } from 'hyparquet/src/schema.js'
import { distinctNames } from '../distinct-names.ts'
import type { ColumnCursor } from './column.ts'
import type { ExportedColumns } from './export-description.ts'
import { findListElement } from './lists.ts'
import { MapEntries, isVariant, LazyItems, type ValueOptions } from './values.ts'
import { variantReaderOf } from './variant.ts'

/** The reader of one field of a Parquet schema, which may be a list, a map or a struct. */
export interface FieldReader {
  /**
   * Consumes and returns the field's value in the next row, or in the next item of the list that
   * contains it.
   */
  readonly take: () => unknown
  /** The cursors of the physical columns below the field. */
  readonly cursors: readonly ColumnCursor[]
}

/** The context that all fields below one top-level column share. */
interface FieldContext extends Pick<ExportedColumns, 'absent'> {
  readonly cursorOf: (path: SchemaTree[]) => ColumnCursor
  readonly options: ValueOptions
}

/**
 * Returns the reader of a field, which reassembles nested values from their physical columns. A
 * value's definition level says how many of the optional and repeated fields above it are present,
 * and its repetition level says which list it continues.
 *
 * Parquet: parquet-format, README.md ("Nested Encoding") and LogicalTypes.md
 *
 * @param path The nodes from the root of the schema to the field's parent.
 */
export function fieldReaderOf(
  node: SchemaTree,
  path: readonly SchemaTree[],
  context: FieldContext,
): FieldReader {
  const { cursorOf } = context
  const own = [...path, node]
  const repetition = node.element.repetition_type
  if (node.children.length === 0 && repetition !== 'REPEATED') {
    const cursor = cursorOf(own)
    return { take: () => cursor.take(), cursors: [cursor] }
  }
  const children = node.children.map((child) => fieldReaderOf(child, own, context))
  const cursors =
    children.length === 0 ? [cursorOf(own)] : children.flatMap((child) => child.cursors)
  const [first] = cursors
  const content = contentOf(node, path.at(-1), children, context) ?? (() => first?.take())
  const kinds = own.slice(1).map(({ element }) => element.repetition_type)
  const definitionLevel = kinds.filter((kind) => kind !== 'REQUIRED').length
  const repetitionLevel = kinds.filter((kind) => kind === 'REPEATED').length
  const items = new LazyItems((use) => {
    let index = 0
    do use(content(), index++)
    while (first?.repetitionLevel === repetitionLevel)
  })
  const isInVariant = path.some(isVariant)
  const take = (): unknown => {
    if (repetition !== 'REQUIRED' && (first?.definitionLevel ?? 0) < definitionLevel) {
      // A null or an empty list has one entry in every column below it, which must be consumed.
      for (const cursor of cursors) cursor.take()
      return repetition === 'REPEATED' ? [] : null
    }
    if (repetition !== 'REPEATED') return content()
    // A list is read lazily while it is written. Inside a VARIANT it is read at once, because the
    // variant's reader needs arrays.
    if (!isInVariant) return items
    const all: unknown[] = []
    items.forEach((item) => all.push(item))
    return all
  }
  return { take, cursors }
}

/**
 * Returns a function that reads one occurrence of a group that is present. Returns undefined if the
 * node is no group.
 */
function contentOf(
  node: SchemaTree,
  parent: SchemaTree | undefined,
  children: readonly FieldReader[],
  { absent, options }: FieldContext,
): (() => unknown) | undefined {
  const [first, second] = children
  if (first === undefined) return undefined
  // A map has one repeated group of entries, each of which is a key and a value.
  if (isMapLike(node)) return () => new MapEntries(first.take() as MapEntries['entries'])
  if (parent !== undefined && isMapLike(parent)) return () => [first.take(), second?.take()]
  // The groups that only wrap a list or its element add no level to the JSON.
  const isAroundElement = parent !== undefined && findListElement(parent) === node.children[0]
  if (isAroundElement || (node.element.converted_type === 'LIST' && second === undefined))
    return first.take
  const names = distinctNames(node.children.map(({ element }) => element.name))
  const mayBeAbsent = node.children.map((child) => absent.has(child))
  const struct = (): unknown => {
    const entries: [string, unknown][] = []
    children.forEach((child, index) => {
      const value = child.take()
      if (value !== null || mayBeAbsent[index] !== true) entries.push([names[index] ?? '', value])
    })
    return Object.fromEntries(entries)
  }
  if (!isVariant(node)) return struct
  const read = variantReaderOf(node, options)
  return () => read(struct())
}
