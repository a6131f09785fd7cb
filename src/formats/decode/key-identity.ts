import { OPEN_OBJECT } from '../../base/text/json-scan.ts'
import type { RecordView } from '../../read/selection/record-view.ts'
import { jsonTextOf } from './json-text.ts'
import { parseJsonLossless } from './lossless-numbers.ts'

/**
 * Returns the bytes by which `--latest-per-key` compares a decoded key. They consist of its text
 * and its `keyType`, and depend neither on its schema id nor on the order of its fields. A key that
 * was not decoded is compared by its stored bytes.
 */
export function keyIdentityOf({ key, record }: RecordView): Buffer {
  let text = key.source.subarray(key.start, key.end)
  // A decoded object with several fields is printed again with its fields sorted by name.
  if (text[0] === OPEN_OBJECT && text.includes(',') && record?.keyJson instanceof Buffer)
    text = Buffer.from(jsonTextOf(withSortedFields(parseJsonLossless(text.toString()))))
  // `typesJson` has the record's further JSON members. If there is a `keyType`, it comes first, and
  // the schema id or decoder name that follows it is removed.
  const types = record?.typesJson
  if (types?.startsWith(',"keyType":') !== true) return text
  return Buffer.concat([text, Buffer.from(types.replace(/,"key(?:SchemaId|Decoder)":[^,]*$/, ''))])
}

function withSortedFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedFields)
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
  return new Map(fields.map(([name, each]) => [name, withSortedFields(each)]))
}
