import { createHistogram } from 'node:perf_hooks'

/** The percentiles of a benchmark's latencies, in milliseconds. `p999` is the 99.9th. */
export interface LatencyMs {
  readonly p50: number
  readonly p95: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

/**
 * A histogram of durations with three significant digits, whose memory does not grow with the
 * number of samples. The maximum is exact.
 */
export class LatencyHistogram {
  /** Holds each duration in nanoseconds plus one, because Node's histogram cannot record 0. */
  readonly #histogram = createHistogram()
  #maxMs = 0

  get total(): number {
    return this.#histogram.count
  }

  add(ms: number): void {
    this.#histogram.record(Math.max(0, Math.round(ms * 1e6)) + 1)
    if (ms > this.#maxMs) this.#maxMs = ms
  }

  /**
   * Returns the duration that the given share of all samples do not exceed, or 0 if there are none.
   * `share` is above 0 and at most 1.
   */
  percentileMs(share: number): number {
    if (share === 1 || this.total === 0) return this.#maxMs
    return Math.min(this.#maxMs, (this.#histogram.percentile(share * 100) - 1) / 1e6)
  }

  summary(): LatencyMs {
    const at = (share: number): number => rounded(this.percentileMs(share))
    return {
      p50: at(0.5),
      p95: at(0.95),
      p99: at(0.99),
      p999: at(0.999),
      max: rounded(this.#maxMs),
    }
  }
}

/** Rounds to a tenth of a microsecond, which is the resolution of the clock. */
function rounded(ms: number): number {
  return Math.round(ms * 1e4) / 1e4
}
