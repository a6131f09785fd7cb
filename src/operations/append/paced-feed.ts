import { TableFiller } from '../../formats/input/table-filler.ts'
import type { InputRecord, InputRows } from '../../records/input-table.ts'
import type { RecordFeed, RecordSink } from './sink.ts'
import type { ThroughputLimit } from './throughput.ts'

/**
 * The same feed, whose records reach the sink when they are due. The limit stands behind the feed,
 * because an import or a merge may add many records at once. Those that wait at a signal are dropped.
 *
 * @param now the time of records that have none
 */
export function pacedFeed(
  feed: RecordFeed,
  limit: ThroughputLimit | undefined,
  now: () => bigint,
): RecordFeed {
  return limit === undefined ? feed : (sink) => feed(new PacedSink(sink, limit, now))
}

class PacedSink implements RecordSink {
  readonly #sink: RecordSink
  readonly #limit: ThroughputLimit
  readonly #now: () => bigint
  readonly #filler = new TableFiller()
  readonly #held: InputRecord[] = []

  constructor(sink: RecordSink, limit: ThroughputLimit, now: () => bigint) {
    this.#sink = sink
    this.#limit = limit
    this.#now = now
  }

  get hasPending(): boolean {
    return this.#held.length > 0 || this.#sink.hasPending
  }

  add({ table, start, end }: InputRows): void {
    for (let row = start; row < end; row++)
      this.#held.push({ ...table.recordAt(row), place: table.placeOf(row) })
  }

  appendReady(): Promise<void> {
    return this.flush()
  }

  async flush(): Promise<void> {
    const held = this.#held.splice(0)
    for (let at = 0; at < held.length;) {
      const count = await this.#limit.take(1, held.length - at)
      for (const rows of this.#filler.rowsOf(held.slice(at, (at += count)))) {
        rows.table.defaultTimestamp = this.#now()
        this.#sink.add(rows)
      }
      await this.#sink.flush()
    }
    if (this.#sink.hasPending) await this.#sink.flush()
  }
}
