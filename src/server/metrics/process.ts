import { monitorEventLoopDelay } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import { residentBytes } from '../../base/platform/system.ts'
import type { Metric } from './text.ts'

/**
 * The interval of the timer that samples the event loop's delay. Each sample includes this
 * interval, so it is subtracted.
 */
const RESOLUTION_MS = 10
const NANOSECONDS = 1e9
const MICROSECONDS = 1e6

/** Collects the metrics of the process, under the names that Node programs usually export. */
export class ProcessMetrics {
  readonly #delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS })

  constructor() {
    this.#delay.enable()
  }

  /**
   * Returns the current metrics. The event loop's delays cover the time since the previous call.
   */
  collect(): readonly Metric[] {
    const gauge = (name: string, help: string, value: number): Metric => {
      return { name, help, type: 'gauge', samples: [{ value: Number.isFinite(value) ? value : 0 }] }
    }
    const seconds = (ns: number): number => Math.max(0, ns / NANOSECONDS - RESOLUTION_MS / 1000)
    const { mean, max } = this.#delay
    const p99 = this.#delay.percentile(99)
    this.#delay.reset()
    const { user, system } = process.cpuUsage()
    const rss = residentBytes()
    const { used_heap_size: heapUsed, external_memory: external } = getHeapStatistics()
    return [
      gauge('nodejs_eventloop_lag_mean_seconds', 'Mean delay of the event loop.', seconds(mean)),
      gauge('nodejs_eventloop_lag_p99_seconds', '99 % of the delays are shorter.', seconds(p99)),
      gauge('nodejs_eventloop_lag_max_seconds', 'Longest delay of the event loop.', seconds(max)),
      ...(rss === undefined
        ? []
        : [gauge('process_resident_memory_bytes', 'Resident memory.', rss)]),
      gauge('nodejs_heap_size_used_bytes', 'JavaScript heap in use.', heapUsed),
      gauge('nodejs_external_memory_bytes', 'Buffers and other memory outside the heap.', external),
      {
        name: 'process_cpu_seconds_total',
        help: 'CPU time of the process.',
        type: 'counter',
        samples: [{ value: (user + system) / MICROSECONDS }],
      },
    ]
  }

  close(): void {
    this.#delay.disable()
  }
}
