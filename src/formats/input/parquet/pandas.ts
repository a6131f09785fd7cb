/**
 * Recovers the index of a table that pandas wrote as Parquet, so that `import` can add it as a
 * column. pandas stores no column for an index whose integers are evenly spaced. It only describes
 * their range in the footer, as JSON:
 *
 *   {"index_columns":[{"kind":"range","name":"id","start":101,"stop":104,"step":1}]}
 */
import type { FileMetaData } from 'hyparquet'
import { isRecord } from '../../../kafka/schema-types/is-record.ts'

export interface RangeIndex {
  readonly name: string
  readonly start: bigint
  readonly step: bigint
}

/**
 * Returns the file's range index, or undefined if it has none with a name. Throws if its
 * description is invalid.
 */
export function findRangeIndex(metadata: FileMetaData): RangeIndex | undefined {
  const text = metadata.key_value_metadata?.find(({ key }) => key === 'pandas')?.value
  if (text?.includes('"range"') !== true) return undefined
  // Python writes NaN into JSON, so only the list of indexes is parsed. Its integers may be too large for a double.
  const list = /"index_columns":\s*(\[\s*\{(?:[^"}]|"(?:[^"\\]|\\.)*")*\}\s*\])/.exec(text)?.[1]
  const [index] = JSON.parse(list ?? '[]', (_, value: unknown, context?: { source?: string }) =>
    Number.isInteger(value) ? BigInt(context?.source ?? '') : value,
  ) as unknown[]
  if (!isRecord(index) || index['kind'] !== 'range') return undefined
  const { name, start, stop, step } = index
  if (typeof name !== 'string' && typeof name !== 'bigint') return undefined
  if (typeof start !== 'bigint' || typeof stop !== 'bigint' || typeof step !== 'bigint' || !step)
    throw new Error('the range of its index of pandas is not valid')
  // A file with part of a table keeps the description of the whole. pandas ignores such a range
  // too.
  const count = (stop - start + step - (step > 0n ? 1n : -1n)) / step
  return count === metadata.num_rows ? { name: String(name), start, step } : undefined
}
