import { asBuffer } from '../../base/bytes/views.ts'
import { type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { encodeBytes } from '../../read/print/record-json.ts'
import type { RecordGroup, RecordGroups } from '../../formats/input/record-groups.ts'

const MAX_RECORDS = 3
const MAX_BYTES = 1024

/** One of the first records of an import, as `import --dry-run` prints it. */
export interface PreviewRecord {
  /** The record's timestamp, or null if it will get the time of the import. */
  readonly timestamp: bigint | null
  readonly key: string | null | { readonly base64: string }
  readonly value: string | null | { readonly base64: string }
  readonly headerCount: number
  /** Whether the key or the value exceeds 1 KiB, so that only its beginning is given. */
  readonly isCut: boolean
}

/** Passes the records through unchanged, and adds the first few to `preview`. */
export async function* withPreview(groups: RecordGroups, preview: PreviewRecord[]): RecordGroups {
  function* watched(group: RecordGroup): RecordGroup {
    for (const rows of group) {
      for (let row = rows.start; row < rows.end && preview.length < MAX_RECORDS; row++)
        preview.push(previewOf(rows.table, row))
      yield rows
    }
  }
  for await (const group of groups) yield preview.length < MAX_RECORDS ? watched(group) : group
}

function previewOf(table: InputTable, row: number): PreviewRecord {
  const key = table.bytesOf(row, KEY)
  const value = table.bytesOf(row, VALUE)
  return {
    timestamp: table.timestampOf(row) ?? null,
    key: key && startOf(key),
    value: value && startOf(value),
    headerCount: table.headerCountOf(row),
    isCut: Math.max(key?.length ?? 0, value?.length ?? 0) > MAX_BYTES,
  }
}

function startOf(bytes: Uint8Array): PreviewRecord['key'] {
  let end = MAX_BYTES
  // Cut at the start of a UTF-8 character, because text that ends inside one would be printed as
  // base64.
  while (end > MAX_BYTES - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return encodeBytes(asBuffer(bytes).subarray(0, end), 'utf8')
}
