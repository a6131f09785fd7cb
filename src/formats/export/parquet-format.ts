import { columnNotes } from './column-notes.ts'
import { type ParquetOptions, type ParquetWriter, parquetWriter } from './parquet.ts'
import type { TypedFormat } from './type-passes.ts'

/** Parquet as the passes that find the types take it. */
export function parquetFormat(
  hasLabel: boolean,
  options: ParquetOptions,
): TypedFormat<ParquetWriter> {
  return {
    kinds: options,
    notesOf: (type, part) => columnNotes(type, part, true),
    writerFor: (types) =>
      parquetWriter(hasLabel, types.hasBinaryKeys ? { ...options, key: 'bytes' } : options, types),
  }
}
