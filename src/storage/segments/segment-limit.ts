import { getHeapStatistics } from 'node:v8'
import { performance } from '../../base/platform/timers.ts'

/** An open segment takes a quarter of it. */
const HEAP_BYTES_A_SEGMENT = 20_000
/** A log is closed in one step, and a fetch of committed records looks at all later segments. */
const MAX_PER_LOG = 2000
/** To count them takes a look at every log. */
const COUNT_MS = 1000
/** Logs keep the larger shares that they had among fewer. At so many times the limit no log has a share. */
const MAX_EXCESS = 1.25

/**
 * Returns `LogOptions.hasTooManySegments` for each log of a log directory, by its `topic-partition`. With `segment.ms=1` each batch begins a segment; Kafka
 * ends when it cannot map more index files.
 * @param tell called for the first log that meets the limit, with what the operator should know
 * @param most segments of all logs together; above it, those with more than their share have too many
 */
export function segmentLimit(
  logs: ReadonlyMap<string, { readonly log: { readonly segments: readonly unknown[] } }>,
  tell: (notice: Error) => void,
  most = getHeapStatistics().heap_size_limit / HEAP_BYTES_A_SEGMENT,
): (name: string) => (segmentCount: number) => boolean {
  let isTold = false
  let total = 0
  let countedAtMs = -Infinity
  const hasTooManySegments = (segmentCount: number): boolean => {
    if (segmentCount >= MAX_PER_LOG) return true
    if (segmentCount <= 2) return false
    if (performance.now() - countedAtMs >= COUNT_MS) {
      countedAtMs = performance.now()
      total = 0
      for (const { log } of logs.values()) total += log.segments.length
    }
    return total >= (segmentCount > most / logs.size ? most : most * MAX_EXCESS)
  }
  return (name) => (segmentCount) => {
    if (!hasTooManySegments(segmentCount)) return false
    if (!isTold) {
      const limit = `${name} has ${segmentCount} segments, so new segments grow to 16 MiB whatever its configs say`
      tell(new Error(`${limit}; raise its segment.ms and segment.bytes, or lower its retention`))
    }
    return (isTold = true)
  }
}
