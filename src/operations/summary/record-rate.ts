/**
 * Counts records over time for the histograms of `stats` and `report`. The periods get longer as
 * the timestamps spread, so the memory is bounded.
 */

/** The number of records over time, in periods of equal length. */
export interface RateStats {
  readonly periodMs: number
  /** The start of the first period, in milliseconds. */
  readonly firstTimestamp: bigint
  /** The number of records in each period, without gaps. */
  readonly records: readonly number[]
}

/**
 * The running counts of records in at most {@link MAX_PERIODS} periods. They are plain data, so
 * that threads can pass them.
 */
export interface RateSums {
  periodMs: number
  /** The counts, by the period's number since 1970. */
  records: Map<number, number>
}

const MAX_PERIODS = 60
const SECOND = 1000
const HOUR = 3600 * SECOND
const DAY = 24 * HOUR
/** The lengths of periods in milliseconds. Each divides the next, so periods merge exactly. */
const PERIODS = [
  ...[1, 5, 10, 50, 100, 500, SECOND, 5 * SECOND, 10 * SECOND, 60 * SECOND, 300 * SECOND],
  ...[600 * SECOND, 1800 * SECOND, HOUR, 6 * HOUR, DAY, 7 * DAY, 28 * DAY, 364 * DAY],
]

export function newRate(): RateSums {
  return { periodMs: 1, records: new Map() }
}

/**
 * Adds records at a timestamp in milliseconds. A negative timestamp means that there is none, and
 * is ignored.
 */
export function addRate(sums: RateSums, timestamp: bigint, records: number): void {
  if (timestamp < 0n || records === 0) return
  const period = Math.floor(Number(timestamp) / sums.periodMs)
  const before = sums.records.get(period)
  sums.records.set(period, (before ?? 0) + records)
  if (before === undefined) shrink(sums)
}

export function mergeRate(into: RateSums, from: RateSums): void {
  while (into.periodMs < from.periodMs) coarsen(into)
  for (const [period, records] of from.records) {
    addRate(into, BigInt(period * from.periodMs), records)
  }
}

/** Returns the histogram, or null if no record has a timestamp. */
export function rateStats({ periodMs, records }: RateSums): RateStats | null {
  if (records.size === 0) return null
  const [first, last] = bounds(records)
  return {
    periodMs,
    firstTimestamp: BigInt(first * periodMs),
    records: Array.from({ length: last - first + 1 }, (_, i) => records.get(first + i) ?? 0),
  }
}

function bounds(records: ReadonlyMap<number, number>): readonly [first: number, last: number] {
  return [Math.min(...records.keys()), Math.max(...records.keys())]
}

/** Lengthens the periods until the counts span at most {@link MAX_PERIODS} of them. */
function shrink(sums: RateSums): void {
  for (;;) {
    const [first, last] = bounds(sums.records)
    if (last - first < MAX_PERIODS) return
    coarsen(sums)
  }
}

function coarsen(sums: RateSums): void {
  const { periodMs } = sums
  const next = PERIODS.find((each) => each > periodMs) ?? periodMs * 10
  const records = new Map<number, number>()
  for (const [period, count] of sums.records) {
    const into = Math.floor(period / (next / periodMs))
    records.set(into, (records.get(into) ?? 0) + count)
  }
  sums.periodMs = next
  sums.records = records
}
