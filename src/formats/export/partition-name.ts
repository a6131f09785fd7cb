/**
 * The directory name of the partition that a record was exported from, by its columns `topic` and `partition`; undefined if they
 * do not tell. An export of before had the name itself as `partition`.
 */
export function partitionNameOf(topic: unknown, partition: unknown): string | undefined {
  if (partition === undefined) return undefined
  if (typeof topic !== 'string') return typeof partition === 'string' ? partition : undefined
  if (partition === null || partition === '') return topic
  const isNumber = typeof partition === 'number' || typeof partition === 'bigint'
  if (isNumber) return `${topic}-${partition}`
  if (typeof partition !== 'string') return undefined
  return /^\d+$/.test(partition) ? `${topic}-${partition}` : partition
}
