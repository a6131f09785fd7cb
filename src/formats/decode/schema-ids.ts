import type { DecoderFindings } from './findings.ts'
import { isGuid } from './framing.ts'

type Part = 'key' | 'value'

/** The member `keySchemaId` or `valueSchemaId` of a record's JSON, after a comma. */
export function schemaIdJson(part: Part, id: string | undefined): string | undefined {
  return id === undefined ? undefined : `,"${part}SchemaId":${isGuid(id) ? `"${id}"` : id}`
}

/**
 * Returns a function that takes the id of each key or value that one schema file is used for, and
 * notes the second id. Another version can decode without an error and yet give other values.
 */
export function secondIdNoter(
  file: string,
  findings: DecoderFindings,
): (part: Part, id: string | undefined) => void {
  // One schema has both an id and a GUID, so each is compared only with its own kind.
  const firsts: { id?: string; guid?: string } = {}
  let isNoted = false
  return (part, id) => {
    if (isNoted || id === undefined) return
    const kind = isGuid(id) ? 'guid' : 'id'
    const first = (firsts[kind] ??= findings.first(kind, () => id))
    if (id === first) return
    isNoted = true
    findings.note(
      `the ${part}s have the schema ids ${first} and ${id}, but all are decoded with ${file}, so some may come out wrong; give --${part}-schema DIR with a file for each id, or --schema-registry URL instead`,
      'second id',
    )
  }
}
