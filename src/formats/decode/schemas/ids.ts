/**
 * Interprets the schema ids that keys and values carry: whether bytes plausibly have one, how it is
 * printed, and whether one schema file can serve all ids.
 */
import type { RecordHeader } from '../../../records/record.ts'
import { WrongRecordsError } from '../../../read/wrong-records-error.ts'
import type { DecoderCache } from '../decoder-cache.ts'
import { isGuid, unframe } from './framing.ts'
import { hasGlueHeader } from './glue.ts'
import type { Part } from '../part.ts'

/**
 * The exclusive limit of a plausible schema id. Bytes that begin with a larger one are assumed to
 * be other data.
 */
const MAX_LIKELY_ID = 2 ** 24

/**
 * Returns the member `keySchemaId` or `valueSchemaId` of a record's JSON, after a comma, or
 * undefined without an id.
 */
export function schemaIdJson(part: Part, id: string | undefined): string | undefined {
  return id === undefined ? undefined : `,"${part}SchemaId":${isGuid(id) ? `"${id}"` : id}`
}

/**
 * The key under which the note on a field that a Protobuf schema lacks is cached.
 * {@link secondIdCheck} looks for it.
 */
export const UNKNOWN_FIELD = 'unknown field'

/**
 * Returns a check that is called with the schema id of each key or value that is decoded with a
 * single schema file. Another version of an Avro schema can decode without an error and yet give
 * wrong values, so the check throws WrongRecordsError at a second id. Protobuf numbers its fields,
 * so there a second id causes only a note, unless some record, earlier or later, also has a field
 * that the file lacks.
 */
export function secondIdCheck(
  format: 'avro' | 'protobuf',
  file: string,
  cache: DecoderCache,
): (part: Part, id: string | undefined) => void {
  // One schema has both an id and a GUID, so each is compared only with its own kind.
  const firsts: { id?: string; guid?: string } = {}
  /** The text that names two different ids, or undefined while only one has occurred. */
  let twoIdsText = cache.getOrAdd<string | undefined>('both ids', () => undefined)
  return (part, id) => {
    if (twoIdsText === undefined) {
      if (!isSchemaId(id)) return
      const kind = isGuid(id) ? 'guid' : 'id'
      const first = (firsts[kind] ??= cache.getOrAdd(kind, () => id))
      if (id === first) return
      twoIdsText = cache.getOrAdd(
        'both ids',
        () => `the ${part}s have the schema ids ${first} and ${id}`,
      )
    }
    const text = `${twoIdsText}, so some may come out wrong if all are decoded with ${file}`
    const hint = `give --${part}-schema DIR with a file for each id, or --schema-registry URL instead`
    if (format === 'avro') throw new WrongRecordsError(text, { hint })
    if (cache.has(UNKNOWN_FIELD))
      throw new WrongRecordsError(`${file} lacks a field of a record, and ${twoIdsText}`, {
        hint: `${hint}, or the file of the newest schema`,
      })
    cache.note(`${text}; ${hint}`, 'second id')
  }
}

/**
 * Whether `id` can be a real id. No registry assigns the id 0, whereas much other data begins with
 * zeros.
 */
function isSchemaId(id: string | undefined): id is string {
  return id !== undefined && id !== '0'
}

/**
 * Whether a key or value names a schema: a decoder has found an id with the bytes, or they seem to
 * have an id or AWS Glue's header.
 */
export function namesSchema(
  bytes: Buffer,
  {
    schemaId,
    headers,
    part,
  }: {
    readonly schemaId?: string | undefined
    readonly headers: readonly RecordHeader[]
    readonly part: Part
  },
): boolean {
  if (isSchemaId(schemaId)) return true
  const framed = unframe(bytes, headers, part)
  if (framed.schema === undefined) return hasGlueHeader(bytes)
  const id = Number(framed.schema)
  const isInHeader = framed.bytes === bytes
  return isInHeader || (id > 0 && id < MAX_LIKELY_ID)
}
