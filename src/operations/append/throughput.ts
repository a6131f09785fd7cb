import { Condition } from '../../base/concurrency/condition.ts'
import { performance } from '../../base/platform/timers.ts'
import type { RecordGroup, RecordGroups } from '../../formats/input/record.ts'
import type { InputRows } from '../../records/input-table.ts'

/** The shortest wait. At a high rate, the records of this time share a batch. */
const MIN_WAIT_MS = 5
/** Node's timers overflow after 24 days. */
const MAX_WAIT_MS = 60_000
/** Late records catch up by this much, which covers a broker's response or a sync. */
const CATCH_UP_MS = 250

/**
 * Tells when records are due at a fixed rate, from the first one on. Unlike a benchmark, an append
 * does not make up for a stall of its input or its broker, because that would flood the consumers.
 */
export class ThroughputLimit {
  readonly #msPerRecord: number
  readonly #signal: AbortSignal | undefined
  readonly #ended = new Condition()
  #isClosed = false
  /** When the next record is due, as a time of `performance.now()`. */
  #dueAt: number | undefined

  constructor(recordsPerSecond: number, signal?: AbortSignal) {
    this.#msPerRecord = 1000 / recordsPerSecond
    this.#signal = signal
    signal?.addEventListener('abort', this.close)
  }

  /**
   * Waits until `least` records are due, and takes all that are, up to `most`. Returns their
   * number. Rejects with the reason of the signal.
   */
  async take(least: number, most = least): Promise<number> {
    const spanMs = least > 1 ? (least - 1) * this.#msPerRecord : 0
    for (;;) {
      this.#signal?.throwIfAborted()
      if (this.#isClosed) throw new Error('the append has ended')
      const now = performance.now()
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

  /** Ends a wait, whose timer would keep the process alive after a failed append. */
  readonly close = (): void => {
    this.#isClosed = true
    this.#signal?.removeEventListener('abort', this.close)
    this.#ended.notifyAll()
  }
}

/** The limit of `--throughput`, where a negative rate means none. */
export function limitOf(rate = -1, signal?: AbortSignal): ThroughputLimit | undefined {
  return rate > 0 ? new ThroughputLimit(rate, signal) : undefined
}

/** The same records, in groups that each come when they are due. */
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
