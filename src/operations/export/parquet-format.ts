import { columnNotes } from '../../formats/export/column-notes.ts'
import {
  type ParquetOptions,
  type ParquetWriter,
  parquetWriter,
} from '../../formats/export/parquet.ts'
import type { TypedFormat } from './type-passes.ts'

/**
 * Describes Parquet to `exportTyped`, which finds the column types and then asks for a writer
 * (operations/export/type-passes.ts).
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
