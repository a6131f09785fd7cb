import { columnNotes } from './column-notes.ts'
import { type ParquetOptions, type ParquetWriter, parquetWriter } from './parquet.ts'
import type { TypedFormat } from './type-passes.ts'

/**
 * Describes Parquet to `exportTyped`, which finds the column types and then asks for a writer
 * (formats/export/type-passes.ts).
 *
 * @param hasLabel whether the file has the columns `topic` and `partition`
 */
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
