import type { KeyValue } from 'hyparquet'
import type { ExportedRow } from './exported-row.ts'

/**
 * The position up to which a directory of Parquet files has been exported, including the file that
 * stores it. `export --resume` continues from there. It is JSON in the file's metadata, under the
 * key `kafkats.resume`, with each int64 as a string. docs/formats/exports.md describes its members.
 *
 *   {"file":3,"partitions":[{"name":"orders-0","offset":"41","timestamp":"1767225600000","content":"0f3a…","origin":"0,,,"}]}
 */
export interface ResumePoint {
  /** The number of the file, counted from 1. */
  readonly file: number
  /**
   * The last row of every partition that has one in any file so far. The key is the partition's
   * name, which is empty if the rows name none.
   */
  readonly last: ReadonlyMap<string, ExportedRow>
}

interface StoredPoint {
  readonly file: number
  readonly partitions: readonly (Pick<ExportedRow, 'content' | 'origin' | 'isTransactional'> & {
    readonly name: string
    readonly offset: string
    readonly timestamp?: string
    readonly committedProducerIds?: readonly string[]
  })[]
}

const METADATA_KEY = 'kafkats.resume'

export function writeResumePoint({ file, last }: ResumePoint): KeyValue {
  const partitions = Array.from(last, ([name, row]) => ({ name, ...row }))
  const value = JSON.stringify({ file, partitions }, (_, each: unknown) =>
    typeof each === 'bigint' ? String(each) : each,
  )
  return { key: METADATA_KEY, value }
}

/**
 * Returns the resume point in a file's metadata, or undefined if it has none. Throws SyntaxError or
 * TypeError if it is damaged.
 */
export function readResumePoint(metadata: readonly KeyValue[] = []): ResumePoint | undefined {
  const text = metadata.find(({ key }) => key === METADATA_KEY)?.value
  if (text === undefined) return undefined
  const { file, partitions } = JSON.parse(text) as StoredPoint
  if (!Number.isSafeInteger(file)) throw new TypeError(`${METADATA_KEY} has no number`)
  const last = new Map<string, ExportedRow>()
  for (const { name, offset, timestamp, committedProducerIds, ...rest } of partitions) {
    last.set(name, {
      offset: BigInt(offset),
      timestamp: timestamp === undefined ? undefined : BigInt(timestamp),
      ...rest,
      committedProducerIds: committedProducerIds?.map(BigInt),
    })
  }
  return { file, last }
}
