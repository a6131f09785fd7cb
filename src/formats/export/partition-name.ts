/**
 * Returns the name of the partition directory that a row was exported from, such as `orders-0`,
 * from its columns `topic` and `partition`. Returns undefined if they do not identify one. Exports
 * of the first release have the whole name in `partition`.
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
