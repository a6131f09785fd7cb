import { type ColumnType, typeOfValue, unifiedType } from '../decode/column-type.ts'
import { partitionNameOf } from './partition-name.ts'
import { isDamage } from '../read/damage.ts'
import { derivedSource, type RecordSource } from '../read/record-source.ts'
import type { LogRecord } from '../../records/record.ts'
import type { ExportWriter } from './row.ts'
import { exportRecords, type ExportSelection } from './run.ts'

type Part = 'key' | 'value'

/** The types of decoded keys and values, over all records of an export. */
export interface DecodedTypes {
  readonly key: ColumnType
  readonly value: ColumnType
  /** Of these some could not be decoded: their bytes have a column. */
  readonly undecoded: readonly Part[]
}

/** The columns for what could not be decoded. */
export const UNDECODED = { key: 'undecodedKey', value: 'undecodedValue' } as const

const NOTHING = Buffer.alloc(0)
export const NO_TYPES: DecodedTypes = {
  key: { kind: 'null' },
  value: { kind: 'null' },
  undecoded: [],
}

export function isUndecoded(record: LogRecord, part: Part): boolean {
  return record[part] !== null && record.decoded?.[part] === undefined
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
  const ends = new Map<string, bigint>()
  const writer: ExportWriter = {
    begin: () => NOTHING,
    add: (view, from) => {
      const record = view.toRecord()
      const name = from && partitionNameOf(from.topic, from.partition)
      ends.set(name ?? first?.name ?? '', record.offset + 1n)
      for (const part of view.context.isControl ? [] : parts) {
        if (isUndecoded(record, part)) undecoded.add(part)
        else types[part] = unifiedType(types[part], typeOfValue(record.decoded?.[part]))
      }
      return undefined
    },
    flush: () => NOTHING,
    end: () => NOTHING,
  }
  try {
    const options = { ...selection, onNote: () => undefined }
    await exportRecords(sources, { ...options, writer, write: () => true, after: undefined })
  } catch (error) {
    // The export itself comes upon it, too.
    if (!isDamage(error)) throw error
  }
  return {
    types: { ...types, undecoded: [...undecoded] },
    sources: sources.map((source) => endingAt(source, ends.get(source.name) ?? 0n)),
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
