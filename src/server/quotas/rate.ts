/**
 * The windows that a rate is measured over: `count` of them, including the current one, each `ms`
 * long.
 */
export interface Windows {
  readonly count: number
  readonly ms: number
}

interface Sample {
  startMs: number
  lastMs: number
  sum: number
}

/**
 * Measures a client's rate for a quota, as the sum of the values in the last windows divided by the
 * time that they span.
 *
 * Kafka: common/metrics/stats/Rate.java, SampledStat.java, WindowedSum.java
 */
export class Rate {
  readonly #windows: Windows
  /**
   * A ring of samples. It has one more than there are windows, because the oldest sample may have
   * begun before the first window.
   */
  readonly #samples: Sample[] = []
  #current = 0

  constructor(windows: Windows) {
    this.#windows = windows
  }

  record(value: number, now: number): void {
    const current = this.#samples[this.#current]
    const sample =
      current !== undefined && now - current.startMs < this.#windows.ms ? current : this.#next(now)
    sample.sum += value
    sample.lastMs = now
  }

  /**
   * Returns how long the client must wait, using nothing, until its rate is back at `bound` per
   * second. Returns 0 if the rate is not above that.
   */
  excessMs(bound: number, now: number): number {
    const spanMs = this.#spanMs(now)
    const rate = this.#samples.reduce((total, { sum }) => total + sum, 0) / (spanMs / 1000)
    return rate > bound ? Math.round(((rate - bound) / bound) * spanMs) : 0
  }

  #next(now: number): Sample {
    if (this.#samples.length > 0) this.#current = (this.#current + 1) % (this.#windows.count + 1)
    const sample = this.#samples[this.#current]
    if (sample !== undefined) return restart(sample, now)
    const added = { startMs: now, lastMs: now, sum: 0 }
    this.#samples.push(added)
    return added
  }

  /**
   * Resets expired samples, and returns the time to divide by. That is at least all complete
   * windows plus the elapsed part of the current one, so that a first burst is not taken for a
   * sustained rate.
   */
  #spanMs(now: number): number {
    const { count, ms } = this.#windows
    for (const sample of this.#samples) {
      if (now - sample.lastMs >= count * ms) restart(sample, now)
    }
    const oldestMs = this.#samples.reduce((oldest, { startMs }) => Math.min(oldest, startMs), now)
    const elapsedMs = now - oldestMs
    const missing = Math.max(0, count - 1 - Math.floor(elapsedMs / ms))
    return Math.max(1, elapsedMs + missing * ms)
  }
}

function restart(sample: Sample, now: number): Sample {
  return Object.assign(sample, { startMs: now, lastMs: now, sum: 0 })
}
