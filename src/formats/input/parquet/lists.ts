/**
 * Finds the element of a LIST in a Parquet schema. A LIST has one repeated field, which wraps the
 * element or, in the files of old writers, is the element itself.
 *
 * Parquet: parquet-format, LogicalTypes.md ("Backward-compatibility rules")
 */
import type { SchemaTree } from 'hyparquet'

export function isRepeated({ element }: SchemaTree): boolean {
  return element.repetition_type === 'REPEATED'
}

/** Returns the node of a list's element, or undefined if the node is no list. */
export function findListElement({ element, children }: SchemaTree): SchemaTree | undefined {
  const [repeated] = children
  if (element.converted_type !== 'LIST' || repeated === undefined) return undefined
  if (children.length > 1 || !isRepeated(repeated)) return undefined
  const [only, second] = repeated.children
  if (only === undefined || second !== undefined || isRepeated(only)) return repeated
  return ['array', `${element.name}_tuple`].includes(repeated.element.name) ? repeated : only
}
