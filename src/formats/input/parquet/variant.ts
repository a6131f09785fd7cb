/**
 * Reassembles a Parquet VARIANT from its shredded columns. Each part of it is a group with an
 * encoded `value`, a `typed_value`, or both. A `typed_value` is a plain column, a list of such
 * groups, or a struct with such a group for each field. Only the schema shows which is which,
 * because the user's fields may have the same names.
 *
 * Parquet: parquet-format, VariantShredding.md
 */
import type { SchemaTree } from 'hyparquet'
import { asBuffer } from '../../../base/bytes/views.ts'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { findListElement, isRepeated } from './lists.ts'
import { isTextColumn, type ValueOptions } from './values.ts'
import { VariantDecoder, VariantObject } from './variant-encoding.ts'

/** One such group, read as a plain struct. A member that the schema lacks is absent. */
interface Group {
  readonly metadata?: Uint8Array | null
  readonly value?: Uint8Array | null
  readonly typed_value?: unknown
}

/**
 * Converts a stored part of a VARIANT to its value. Returns undefined for a field that is missing
 * from its object.
 */
type PartConverter<Stored> = (stored: Stored, decoder: VariantDecoder) => unknown

/**
 * Returns a function that converts the stored struct of a VARIANT to its value. Both throw for a
 * shape that is not supported.
 */
export function variantReaderOf(
  node: SchemaTree,
  options: ValueOptions,
): (struct: unknown) => unknown {
  const metadata = findVariantMetadata(node)
  if (metadata === undefined) throw unsupported(node, 'has no binary metadata')
  const read = groupConverter({
    ...node,
    children: node.children.filter((each) => each !== metadata),
  })
  let decoder: VariantDecoder | undefined
  return (struct) => {
    const group = struct as Group
    if (!group.metadata) {
      if ((group.value ?? group.typed_value ?? null) === null) return null
      throw new Error(`the VARIANT ${node.path.join('.')} has a value without metadata`)
    }
    // The decoder is reused, because most rows have the same metadata as the row before.
    if (decoder?.metadata.equals(group.metadata) !== true)
      decoder = new VariantDecoder(Buffer.from(group.metadata), options)
    return read(group, decoder) ?? null
  }
}

export function findVariantMetadata({ children }: SchemaTree): SchemaTree | undefined {
  return children.find((child) => child.element.name === 'metadata' && isBinary(child))
}

function groupConverter(node: SchemaTree): PartConverter<Group | null> {
  // The format reserves names that begin with an underscore for the writers' own use, so they are
  // ignored.
  const children = node.children.filter(({ element }) => !element.name.startsWith('_'))
  const value = children.find((child) => child.element.name === 'value' && isBinary(child))
  const typed = children.find(({ element }) => element.name === 'typed_value')
  const other = children.find((child) => child !== value && child !== typed)
  if (other !== undefined) throw unsupported(other, 'is neither a binary value nor a typed_value')
  if (children.length === 0) throw unsupported(node, 'has neither value nor typed_value')
  const readTyped = typed && typedConverter(typed)
  return (group, decoder) => {
    const { value: bytes = null, typed_value: stored = null } = group ?? {}
    const encoded = bytes === null ? undefined : decoder.decode(asBuffer(bytes))
    if (stored === null) return encoded
    const shredded = readTyped?.(stored as never, decoder)
    if (encoded === undefined || encoded === null) return shredded
    if (encoded instanceof VariantObject && shredded instanceof VariantObject)
      return Object.assign(encoded, shredded)
    throw new Error(
      `a VARIANT has two values in ${node.path.join('.')}, which are not parts of one object`,
    )
  }
}

function typedConverter(node: SchemaTree): PartConverter<never> {
  if (isRepeated(node)) throw unsupported(node, 'is repeated')
  if (node.children.length === 0) return (stored) => stored
  if (node.element.converted_type !== 'LIST') return objectConverter(node)
  const element = findListElement(node)
  if (element === undefined) throw unsupported(node, 'is not a list')
  const read = groupConverter(element)
  return (items: (Group | null)[], decoder) => items.map((item) => read(item, decoder) ?? null)
}

function objectConverter(node: SchemaTree): PartConverter<Record<string, Group | null>> {
  const fields = new Map<string, PartConverter<Group | null>>()
  for (const child of node.children) {
    if (isRepeated(child) || fields.has(child.element.name)) throw unsupported(child, 'is repeated')
    fields.set(child.element.name, groupConverter(child))
  }
  return (struct, decoder) => {
    const object = new VariantObject()
    for (const [name, read] of fields) {
      const value = read(struct[name] ?? null, decoder)
      if (value !== undefined) object[name] = value
    }
    return object
  }
}

function isBinary(node: SchemaTree): boolean {
  return node.element.type === 'BYTE_ARRAY' && !isTextColumn(node.element) && !isRepeated(node)
}

function unsupported({ path }: SchemaTree, reason: string): Error {
  return new InvalidArgumentError(
    `the shape of a VARIANT is not supported: ${path.join('.')} ${reason}`,
    {
      hint: 'write the column again without shredding, or as JSON',
    },
  )
}
