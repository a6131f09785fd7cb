import { getHeapStatistics } from 'node:v8'
import { PolicyViolationError } from '../../errors.ts'
import type { BrokerLogs, Log } from '../../storage/index.ts'

/** An open segment takes a quarter of it. */
const HEAP_BYTES_A_SEGMENT = 20_000
/** A log is closed in one step, and a fetch of committed records looks at all later segments. */
const MOST_OF_A_PARTITION = 5000
/** The disk bounds how many larger ones there are. */
const SMALL_BYTES = 16 * 1024 * 1024
/** To count them takes a look at every log. */
const COUNT_MS = 1000

/** With `segment.ms=1` each batch begins a segment. Kafka ends when it cannot map more index files, at about 32,000 segments. */
export class SegmentLimit {
  readonly #logs: Pick<BrokerLogs, 'opened'>
  readonly #most: number
  #count = 0
  #countedAt = -Infinity

  /** @param most of all partitions together; above it each partition still gets its share */
  constructor(
    logs: Pick<BrokerLogs, 'opened'>,
    most = getHeapStatistics().heap_size_limit / HEAP_BYTES_A_SEGMENT,
  ) {
    this.#logs = logs
    this.#most = most
  }

  /** @throws PolicyViolationError if the log may not begin another segment */
  ensureRoom(log: Pick<Log, 'segments' | 'sizeInBytes'>): void {
    const { length } = log.segments
    const share = Math.max(2, this.#most / this.#logs.opened.size)
    const hasMany = length >= MOST_OF_A_PARTITION || (length >= share && this.#isFull())
    if (!hasMany || log.sizeInBytes >= length * SMALL_BYTES) return
    const message = `the partition has ${length} small segments and gets no more; raise segment.ms and segment.bytes, or shorten the retention`
    throw new PolicyViolationError(message, { rejection: { message, records: [] } })
  }

  #isFull(): boolean {
    const now = performance.now()
    if (now - this.#countedAt >= COUNT_MS) {
      this.#countedAt = now
      this.#count = 0
      for (const { log } of this.#logs.opened.values()) this.#count += log.segments.length
    }
    return this.#count >= this.#most
  }
}
