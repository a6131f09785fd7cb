/**
 * Protects the broker from running out of memory through too many segments. With `segment.ms=1`,
 * for example, each batch begins a segment, and Kafka dies once it cannot map more index files.
 * Here a log that has too many stops rolling small segments (`shouldRoll` in storage/log/roll.ts).
 */
import { getHeapStatistics } from 'node:v8'
import { performance } from '../../base/platform/timers.ts'

/** The heap budget per segment. An open segment uses about 5 KB. */
const HEAP_BYTES_PER_SEGMENT = 20_000
/**
 * The most segments of one log. It is limited because a log is closed in a single step, and a
 * `read_committed` fetch looks at all later segments.
 */
const MAX_PER_LOG = 2000
/**
 * The time for which the total number of segments is cached, because counting them visits every
 * log.
 */
const RECOUNT_INTERVAL_MS = 1000
/**
 * Each log may use `maxSegments / logCount` segments. Older logs can exceed that, having got their
 * share when there were fewer logs, so no log may roll a small segment once the total reaches this
 * many times the limit.
 */
const MAX_EXCESS = 1.25

/**
 * Returns a function that gives the `LogOptions.hasTooManySegments` callback for each log of a log
 * directory, by the log's `topic-partition`.
 * @param warn called once, with a message for the operator, for the first log that reaches the
 * limit
 * @param maxSegments the limit for all logs together; once it is reached, the logs with more than
 * an equal share have too many
 */
export function segmentLimit(
  logs: ReadonlyMap<string, { readonly log: { readonly segments: readonly unknown[] } }>,
  warn: (notice: Error) => void,
  maxSegments = getHeapStatistics().heap_size_limit / HEAP_BYTES_PER_SEGMENT,
): (name: string) => (segmentCount: number) => boolean {
  let hasWarned = false
  let total = 0
  let countedAtMs = -Infinity
  const hasTooManySegments = (segmentCount: number): boolean => {
    if (segmentCount >= MAX_PER_LOG) return true
    if (segmentCount <= 2) return false
    if (performance.now() - countedAtMs >= RECOUNT_INTERVAL_MS) {
      countedAtMs = performance.now()
      total = 0
      for (const { log } of logs.values()) total += log.segments.length
    }
    return (
      // A log with more than an equal share is stopped at the limit, and any other at the excess
      // limit.
      total >= (segmentCount > maxSegments / logs.size ? maxSegments : maxSegments * MAX_EXCESS)
    )
  }
  return (name) => (segmentCount) => {
    if (!hasTooManySegments(segmentCount)) return false
    if (!hasWarned) {
      const limit = `${name} has ${segmentCount} segments, so new segments grow to 16 MiB whatever its configs say`
      warn(new Error(`${limit}; raise its segment.ms and segment.bytes, or lower its retention`))
    }
    return (hasWarned = true)
  }
}
