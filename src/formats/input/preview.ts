import { asBuffer } from '../../base/bytes/views.ts'
import { type InputTable, KEY, VALUE } from '../../records/input-table.ts'
import { encodeBytes } from '../../sources/read/record-json.ts'
import type { RecordGroup, RecordGroups } from './record.ts'

const MAX_RECORDS = 3
const MAX_BYTES = 1024

/** A record as a dry run shows it. */
export interface PreviewRecord {
  /** Null if it gets the time of the import. */
  readonly timestamp: bigint | null
  readonly key: string | null | { readonly base64: string }
  readonly value: string | null | { readonly base64: string }
  readonly headerCount: number
  /** The key or the value has more than 1 KiB, and only its beginning is here. */
  readonly isCut: boolean
}

/** The same records. The first ones are added to `preview` as they pass. */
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
  // A text that ended inside a character would be shown as base64.
  while (end > MAX_BYTES - 3 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return encodeBytes(asBuffer(bytes).subarray(0, end), 'utf8')
}
