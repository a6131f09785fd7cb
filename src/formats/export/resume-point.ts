import type { KeyValue } from 'hyparquet'
import type { ExportedRow } from './exported-row.ts'

/**
 * How far a directory of Parquet files goes, up to and including the file that holds this. It is JSON in the file's metadata, under
 * the key `kafkats.resume`, and docs/formats/exports.md describes its members. An int64 is a string there.
 *
 *   {"file":3,"partitions":[{"name":"orders-0","offset":"41","timestamp":"1767225600000","content":"0f3a…","origin":"0,,,"}]}
 */
export interface ResumePoint {
  /** The number of the file, which begins at 1. */
  readonly file: number
  /** The last row of every partition that has had one in any file, by its label. */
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

/** Returns undefined for a file that has none. Throws SyntaxError or TypeError for a damaged one. */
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
