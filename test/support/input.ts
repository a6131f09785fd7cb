import { Readable } from 'node:stream'
import type { ImportFormat } from '../../src/formats/input/format-names.ts'
import { type TextOptions, textRecords } from '../../src/formats/input/text-formats.ts'
import { Input } from '../../src/formats/input/input.ts'
import type { RecordGroups } from '../../src/formats/input/record-groups.ts'
import { type InputRecord, type InputRows, InputTable } from '../../src/records/input-table.ts'

/** A record of an input, in memory of its own. */
export interface KeptRecord {
  readonly timestamp: bigint | undefined
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: { readonly key: Buffer; readonly value: Buffer | null }[]
}

/** A table that has one record. */
export function rowOf(record: InputRecord): InputRows {
  const table = new InputTable()
  table.add(record)
  return { table, start: 0, end: 1 }
}

export async function kept(groups: RecordGroups): Promise<KeptRecord[]> {
  const copy = (bytes: Uint8Array | null): Buffer | null => bytes && Buffer.from(bytes)
  const records: KeptRecord[] = []
  for await (const group of groups) {
    for (const { table, start, end } of group) {
      for (let row = start; row < end; row++) {
        const { timestamp, key, value, headers } = table.recordAt(row)
        const copies = headers.map((each) => ({
          key: Buffer.from(each.key),
          value: copy(each.value),
        }))
        records.push({ timestamp, key: copy(key), value: copy(value), headers: copies })
      }
    }
  }
  return records
}

/** The records of a text that arrives in chunks of `chunkBytes`, and the notes about it. */
export async function readText(
  text: string | Buffer,
  format: Exclude<ImportFormat, 'parquet'>,
  options: Partial<TextOptions> & { readonly chunkBytes?: number } = {},
): Promise<{ readonly records: KeptRecord[]; readonly notes: string[] }> {
  const bytes = typeof text === 'string' ? Buffer.from(text) : text
  const { chunkBytes = 65_536 } = options
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, index) =>
    bytes.subarray(index * chunkBytes, (index + 1) * chunkBytes),
  )
  const notes: string[] = []
  const groups = textRecords(new Input('input', Readable.from(chunks)), format, {
    ...{ charset: undefined, columns: {}, encodings: { key: 'utf8', value: 'utf8' } },
    onNote: (note) => notes.push(note),
    ...options,
  })
  return { records: await kept(groups), notes }
}
