import { TableFiller } from '../../formats/input/table-filler.ts'
import type { InputRecord, InputRows } from '../../records/input-table.ts'
import type { RecordSink } from './sink.ts'

/** Decides which rows have to wait, and for what. */
export interface Hold {
  /** The first of the rows that has to wait, or their end. The rows before it pass. */
  readonly firstWaiting: (rows: InputRows) => number
  /** Resolves when it is worth asking {@link firstWaiting} about these rows again. */
  readonly wait: (rows: InputRows) => Promise<void>
}

interface HeldRows {
  readonly records: readonly InputRecord[]
  readonly defaultTimestamp: bigint
}

/**
 * Holds rows back until a promise resolves, because `add` cannot wait. The rows keep their order, and are dropped if
 * the promise rejects.
 */
export class HoldingSink implements RecordSink {
  readonly #sink: RecordSink
  readonly #hold: Hold
  readonly #held: HeldRows[] = []
  #filler: TableFiller | undefined

  constructor(sink: RecordSink, hold: Hold) {
    this.#sink = sink
    this.#hold = hold
  }

  get hasPending(): boolean {
    return this.#held.length > 0 || this.#sink.hasPending
  }

  get usesPool(): boolean {
    return this.#sink.usesPool === true
  }

  add(rows: InputRows): void {
    const { table, end } = rows
    const start = this.#held.length === 0 ? this.#pass(rows) : rows.start
    if (start === end) return
    const records = Array.from({ length: end - start }, (_, index) => ({
      ...table.recordAt(start + index),
      place: table.placeOf(start + index),
    }))
    this.#held.push({ records, defaultTimestamp: table.defaultTimestamp })
  }

  appendReady(): void | Promise<void> {
    if (this.#held.length === 0) return this.#sink.appendReady()
    return this.#release().then(() => this.#sink.appendReady())
  }

  async flush(): Promise<void> {
    try {
      await this.#release()
    } finally {
      await this.#sink.flush()
    }
  }

  /** Adds the rows that need not wait, and returns the first one that does. */
  #pass(rows: InputRows): number {
    const end = this.#hold.firstWaiting(rows)
    if (end > rows.start) this.#sink.add({ ...rows, end })
    return end
  }

  async #release(): Promise<void> {
    for (const { records, defaultTimestamp } of this.#held.splice(0)) {
      for (const { table, start, end } of (this.#filler ??= new TableFiller()).rowsOf(records)) {
        table.defaultTimestamp = defaultTimestamp
        for (let row = start; (row = this.#pass({ table, start: row, end })) < end;)
          await this.#hold.wait({ table, start: row, end })
      }
    }
  }
}
