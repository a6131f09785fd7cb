import { LETTER_N } from '../../text/json-scan.ts'
import { type ColumnType, TypedValue, typeOfValue, unifiedType } from '../decode/column-type.ts'
import { JsonValue } from '../decode/json-text.ts'
import { typeWithJson } from '../decode/json-type.ts'
import { partitionNameOf } from './partition-name.ts'
import { isDamage } from '../read/damage.ts'
import { derivedSource, type RecordSource } from '../read/record-source.ts'
import type { PartitionColumns } from '../read/record-json.ts'
import type { RecordView } from '../read/record-view.ts'
import type { ExportWriter } from './row.ts'
import { exportRecords, type ExportSelection } from './run.ts'
import { widthNotes } from './width-notes.ts'

type Part = 'key' | 'value'

/** The types of decoded keys and values, over all records of an export. */
export interface DecodedTypes {
  readonly key: ColumnType
  readonly value: ColumnType
  /** Of these some could not be decoded: their bytes have a column. */
  readonly undecoded: readonly Part[]
}

interface LastRecord {
  readonly from: PartitionColumns | undefined
  offset: number | bigint
}

const NOTHING = Buffer.alloc(0)
export const NO_TYPES: DecodedTypes = {
  key: { kind: 'null' },
  value: { kind: 'null' },
  undecoded: [],
}

/** A null of Avro is no longer than this, with the id of its schema. */
const MAX_NULL_BYTES = 24

/** Whether a key or value is there, but its typed column is null. That includes a decoded `null`, which is no tombstone. */
export function isUndecoded(view: RecordView, part: Part): boolean {
  const { length } = view[part]
  const decoded = view.record?.decoded?.[part] ?? null
  if (decoded instanceof JsonValue) return decoded.bytes[0] === LETTER_N
  if (decoded instanceof TypedValue) return length <= MAX_NULL_BYTES && decoded.value === null
  return length >= 0 && decoded === null
}

function typeWith(known: ColumnType, decoded: unknown): ColumnType {
  return decoded instanceof JsonValue
    ? typeWithJson(known, decoded.bytes, 0, decoded.bytes.length)
    : unifiedType(known, typeOfValue(decoded))
}

/**
 * Reads the selected records once to learn the types of their columns, which a Parquet file has from its beginning. Returns
 * sources that end where this pass did: what is appended later may have other types.
 *
 * @param parts those whose types are wanted
 */
export async function decodedTypes(
  sources: readonly RecordSource[],
  selection: ExportSelection,
  parts: readonly Part[],
): Promise<{ readonly types: DecodedTypes; readonly sources: readonly RecordSource[] }> {
  const [first] = sources
  const types = { key: NO_TYPES.key, value: NO_TYPES.value }
  const undecoded = new Set<Part>()
  const lastRecords = new Map<string, LastRecord>()
  let last: LastRecord | undefined
  const writer: ExportWriter = {
    begin: () => NOTHING,
    add: (view, from) => {
      if (last === undefined || last.from !== from) {
        const name = from && partitionNameOf(from.topic, from.partition)
        lastRecords.set(name ?? first?.name ?? '', (last = { from, offset: -1 }))
      }
      last.offset = view.offset
      for (const part of view.context.isControl ? [] : parts) {
        if (isUndecoded(view, part)) undecoded.add(part)
        else types[part] = typeWith(types[part], view.record?.decoded?.[part])
      }
      return undefined
    },
    flush: () => NOTHING,
    end: () => NOTHING,
  }
  try {
    const options = { ...selection, onNote: () => undefined }
    await exportRecords(sources, { ...options, writer, write: () => true })
  } catch (error) {
    // The export itself comes upon it, too.
    if (!isDamage(error)) throw error
  }
  for (const note of parts.flatMap((part) => widthNotes(types[part], part)))
    selection.onNote(note, false)
  return {
    types: { ...types, undecoded: [...undecoded] },
    sources: sources.map((source) =>
      endingAt(source, BigInt(lastRecords.get(source.name)?.offset ?? -1) + 1n),
    ),
  }
}

function endingAt(source: RecordSource, end: bigint): RecordSource {
  return derivedSource(source, {
    selectsLast: source.selectsLast,
    open: (selection) => {
      const { endOffset = end } = selection
      return source.open({ ...selection, endOffset: endOffset < end ? endOffset : end })
    },
  })
}
