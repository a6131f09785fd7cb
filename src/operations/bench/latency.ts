import { createHistogram } from 'node:perf_hooks'

/** Percentiles of the latencies of one run, in milliseconds. */
export interface LatencyMs {
  readonly p50: number
  readonly p95: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

/** Counts durations to three significant digits, so that memory does not grow with the run. `max` is exact. */
export class LatencyHistogram {
  /** Node's histogram starts at 1, so it has each duration in nanoseconds plus one. */
  readonly #histogram = createHistogram()
  #maxMs = 0

  get total(): number {
    return this.#histogram.count
  }

  add(ms: number): void {
    this.#histogram.record(Math.max(0, Math.round(ms * 1e6)) + 1)
    if (ms > this.#maxMs) this.#maxMs = ms
  }

  /** The duration that a `share` (above 0, up to 1) of all do not exceed; 0 if nothing was added. */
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

/** To a tenth of a microsecond, which is as fine as the clock is. */
function rounded(ms: number): number {
  return Math.round(ms * 1e4) / 1e4
}
