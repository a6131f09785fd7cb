/**
 * Finds the VARIANT columns of a Parquet file that Spark 4.0 wrote, which does not annotate them.
 * Only Spark's own schema, which it stores in the footer as JSON, distinguishes a VARIANT from a
 * struct with the same fields.
 *
 * Spark: sql/types/DataType.scala
 */
import type { FileMetaData, SchemaTree } from 'hyparquet'
import { isRecord } from '../../../kafka/schema-types/is-record.ts'
import { findListElement } from './lists.ts'
import { findVariantMetadata } from './variant.ts'

const SCHEMA_KEY = 'org.apache.spark.sql.parquet.row.metadata'

/**
 * Sets the logical type VARIANT, in `schema` itself, on each group that Spark's schema calls a
 * variant.
 */
export function markSparkVariants(metadata: FileMetaData, schema: SchemaTree): void {
  const text = metadata.key_value_metadata?.find(({ key }) => key === SCHEMA_KEY)?.value
  if (text?.includes('"variant"') !== true) return
  let type: unknown
  try {
    type = JSON.parse(text)
  } catch (cause) {
    throw new Error("Spark's schema in its footer is not JSON, so its VARIANTs are unknown", {
      cause,
    })
  }
  mark(schema, type)
}

/**
 * Walks both schemas together. They must agree on a variant, because another program may have kept
 * Spark's schema and changed the columns.
 */
function mark(node: SchemaTree | undefined, type: unknown): void {
  if (node === undefined) return
  if (type === 'variant' && findVariantMetadata(node) !== undefined)
    node.element.logical_type ??= { type: 'VARIANT' }
  if (!isRecord(type)) return
  const { fields, elementType, keyType, valueType, sqlType } = type
  if (Array.isArray(fields)) {
    const byName = new Map<unknown, SchemaTree>(node.children.map((it) => [it.element.name, it]))
    for (const field of fields.filter(isRecord)) mark(byName.get(field['name']), field['type'])
  } else if (elementType !== undefined) mark(findListElement(node), elementType)
  else if (valueType !== undefined) {
    const [key, value] = node.children[0]?.children ?? []
    mark(key, keyType)
    mark(value, valueType)
  } else mark(node, sqlType)
}
