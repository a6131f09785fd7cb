/** Histograms of sizes in bytes, which `stats` keeps for batches, records, keys and values. */

/** The number of buckets. Sizes of 2^47 bytes and more share the last one. */
const BUCKETS = 48

/** The distribution of a set of sizes, in bytes. */
export interface SizeStats {
  readonly count: number
  readonly total: number
  readonly min: number
  readonly mean: number
  readonly max: number
  /**
   * The buckets in rising order. Each counts the sizes above the previous bucket's `upTo`, up to
   * and including its own. Empty buckets at both ends are left out.
   */
  readonly histogram: readonly { readonly upTo: number; readonly count: number }[]
}

/**
 * The running counts of sizes, in buckets of powers of two. They are plain data, so that threads
 * can pass them.
 */
export interface SizeSums {
  count: number
  total: number
  min: number
  max: number
  readonly buckets: number[]
}

export function newSizes(): SizeSums {
  const buckets = Array.from({ length: BUCKETS }, () => 0)
  return { count: 0, total: 0, min: Infinity, max: 0, buckets }
}

export function addSize(sums: SizeSums, bytes: number): void {
  sums.count++
  sums.total += bytes
  if (bytes < sums.min) sums.min = bytes
  if (bytes > sums.max) sums.max = bytes
  // The buckets hold the sizes 0 to 1, 2, 3 to 4, 5 to 8, and so on.
  const bucket = bytes <= 1 ? 0 : Math.min(BUCKETS - 1, 32 - Math.clz32(bytes - 1))
  sums.buckets[bucket] = (sums.buckets[bucket] ?? 0) + 1
}

export function mergeSizes(into: SizeSums, from: SizeSums): void {
  into.count += from.count
  into.total += from.total
  into.min = Math.min(into.min, from.min)
  into.max = Math.max(into.max, from.max)
  for (const [i, count] of from.buckets.entries()) into.buckets[i] = (into.buckets[i] ?? 0) + count
}

/** Returns the distribution, or null if no size was added. */
export function sizeStats({ count, total, min, max, buckets }: SizeSums): SizeStats | null {
  if (count === 0) return null
  const first = buckets.findIndex((n) => n > 0)
  const last = buckets.findLastIndex((n) => n > 0)
  const histogram = buckets.map((n, i) => ({ upTo: 2 ** i, count: n })).slice(first, last + 1)
  return { count, total, min, mean: Math.round((total / count) * 10) / 10, max, histogram }
}
