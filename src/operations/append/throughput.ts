import { Condition } from '../../base/concurrency/condition.ts'
import { performance } from '../../base/platform/timers.ts'
import type { RecordGroup, RecordGroups } from '../../formats/input/record-groups.ts'
import type { InputRows } from '../../records/input-table.ts'

/**
 * The shortest time that the limit waits. At a high rate, the records that become due within it
 * share a batch.
 */
const MIN_WAIT_MS = 5
/** The longest single wait. Node's timers overflow after 24 days. */
const MAX_WAIT_MS = 60_000
/**
 * Records that are late by up to this time may catch up with the schedule. That covers the wait for
 * a broker's response or for a sync.
 */
const CATCH_UP_MS = 250

/**
 * The rate limit of `--throughput`, which releases records at a fixed rate from the first call on.
 * Unlike a benchmark, an append does not make up for a longer stall of its input or its broker,
 * because the burst would flood the consumers.
 */
export class ThroughputLimit {
  readonly #msPerRecord: number
  readonly #signal: AbortSignal | undefined
  readonly #ended = new Condition()
  #isClosed = false
  /**
   * The time at which the next record is due, on the clock of `performance.now()`. It is undefined
   * before the first call.
   */
  #dueAt: number | undefined

  constructor(recordsPerSecond: number, signal?: AbortSignal) {
    this.#msPerRecord = 1000 / recordsPerSecond
    this.#signal = signal
    signal?.addEventListener('abort', this.close)
  }

  /**
   * Waits until `least` records are due, and then takes all that are due, up to `most`. Returns the
   * number taken. Rejects with the signal's reason if that is aborted.
   */
  async take(least: number, most = least): Promise<number> {
    const spanMs = least > 1 ? (least - 1) * this.#msPerRecord : 0
    for (;;) {
      this.#signal?.throwIfAborted()
      if (this.#isClosed) throw new Error('the append has ended')
      const now = performance.now()
      // After a stall the schedule moves forward, so that it is never more than `CATCH_UP_MS`
      // behind.
      const dueAt = (this.#dueAt = Math.max(this.#dueAt ?? now, now - spanMs - CATCH_UP_MS))
      const lateMs = now - dueAt - spanMs
      if (lateMs >= 0) {
        const count = Math.min(most, least + Math.floor(lateMs / this.#msPerRecord))
        this.#dueAt += count * this.#msPerRecord
        return count
      }
      await this.#ended.wait(Math.min(Math.max(Math.ceil(-lateMs), MIN_WAIT_MS), MAX_WAIT_MS))
    }
  }

  /**
   * Ends the limit, and makes a waiting `take` reject. Its timer would otherwise keep the process
   * alive after a failed append.
   */
  readonly close = (): void => {
    this.#isClosed = true
    this.#signal?.removeEventListener('abort', this.close)
    this.#ended.notifyAll()
  }
}

/**
 * Returns the limit for a value of `--throughput`, in records per second, or undefined if the rate
 * is not positive.
 */
export function limitOf(rate = -1, signal?: AbortSignal): ThroughputLimit | undefined {
  return rate > 0 ? new ThroughputLimit(rate, signal) : undefined
}

/** Yields the same records, split into groups that each arrive when they are due. */
export async function* whenDue(groups: RecordGroups, limit: ThroughputLimit): RecordGroups {
  for await (const group of groups) {
    for (const { table, start: first, end } of group) {
      for (let start = first; start < end;) {
        const count = await limit.take(1, end - start)
        yield groupOf({ table, start, end: start + count })
        start += count
      }
    }
  }
}

function* groupOf(rows: InputRows): RecordGroup {
  yield rows
}
