/**
 * A sink (operations/append/sink.ts) that buffers input rows while an asynchronous step must finish
 * before they can be added. It serves the rate limit (operations/append/paced-feed.ts), and the
 * partition chooser while that samples a topic's keys (operations/append/partition-chooser.ts).
 */
import { TableFiller } from '../../formats/input/table-filler.ts'
import type { InputRecord, InputRows } from '../../records/input-table.ts'
import type { RecordSink } from './sink.ts'

/** Decides which rows must wait before they enter the sink, and for what. */
export interface RowGate {
  /**
   * Returns the index of the first row that must wait, or `rows.end` if none must. The rows before
   * it are added to the sink.
   */
  readonly firstWaiting: (rows: InputRows) => number
  /** Resolves when {@link firstWaiting} should be asked about these rows again. */
  readonly wait: (rows: InputRows) => Promise<void>
}

interface BufferedRows {
  readonly records: readonly InputRecord[]
  readonly defaultTimestamp: bigint
}

/**
 * Passes rows on to another sink as far as a {@link RowGate} allows. `add` is synchronous and
 * cannot wait, so it buffers copies of the remaining rows, and `appendReady` or `flush` later
 * awaits the gate. The rows keep their order. If the gate's `wait` rejects, the buffered rows are
 * dropped.
 */
export class GatedSink implements RecordSink {
  readonly #sink: RecordSink
  readonly #gate: RowGate
  readonly #buffered: BufferedRows[] = []
  #filler: TableFiller | undefined

  constructor(sink: RecordSink, gate: RowGate) {
    this.#sink = sink
    this.#gate = gate
  }

  get hasPending(): boolean {
    return this.#buffered.length > 0 || this.#sink.hasPending
  }

  get usesPool(): boolean {
    return this.#sink.usesPool === true
  }

  add(rows: InputRows): void {
    const { table, end } = rows
    // While earlier rows are buffered, none of these may pass, because they would overtake them.
    const start = this.#buffered.length === 0 ? this.#pass(rows) : rows.start
    if (start === end) return
    const records = Array.from({ length: end - start }, (_, index) => ({
      ...table.recordAt(start + index),
      place: table.placeOf(start + index),
    }))
    this.#buffered.push({ records, defaultTimestamp: table.defaultTimestamp })
  }

  appendReady(): void | Promise<void> {
    if (this.#buffered.length === 0) return this.#sink.appendReady()
    return this.#drain().then(() => this.#sink.appendReady())
  }

  async flush(): Promise<void> {
    try {
      await this.#drain()
    } finally {
      await this.#sink.flush()
    }
  }

  /**
   * Adds the rows that need not wait to the inner sink, and returns the index of the first one that
   * must.
   */
  #pass(rows: InputRows): number {
    const end = this.#gate.firstWaiting(rows)
    if (end > rows.start) this.#sink.add({ ...rows, end })
    return end
  }

  async #drain(): Promise<void> {
    for (const { records, defaultTimestamp } of this.#buffered.splice(0)) {
      for (const { table, start, end } of (this.#filler ??= new TableFiller()).rowsOf(records)) {
        table.defaultTimestamp = defaultTimestamp
        // Pass as many rows as the gate allows, wait for it, and repeat until none is left.
        for (let row = start; (row = this.#pass({ table, start: row, end })) < end;)
          await this.#gate.wait({ table, start: row, end })
      }
    }
  }
}
