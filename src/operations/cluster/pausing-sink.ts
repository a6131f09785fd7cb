import { TableFiller } from '../../formats/input/table-filler.ts'
import type { InputRecord, InputRows } from '../../records/input-table.ts'
import type { RecordSink } from '../append/sink.ts'

export interface Pause {
  /** It is asked again for the same rows after {@link prepare}. */
  readonly mustWait: (rows: InputRows) => boolean
  readonly prepare: () => Promise<void>
}

/** Holds rows back until their destination is prepared. A sink takes rows without waiting, and may send them at once. */
export class PausingSink implements RecordSink {
  readonly #sink: RecordSink
  readonly #pause: Pause
  #held: InputRecord[] = []

  constructor(sink: RecordSink, pause: Pause) {
    this.#sink = sink
    this.#pause = pause
  }

  get hasPending(): boolean {
    return this.#held.length > 0 || this.#sink.hasPending
  }

  add(rows: InputRows): void {
    if (this.#held.length === 0 && !this.#pause.mustWait(rows)) return this.#sink.add(rows)
    const { table, start, end } = rows
    for (let row = start; row < end; row++) {
      const timestamp = table.timestampOf(row) ?? table.defaultTimestamp
      this.#held.push({ ...table.recordAt(row), timestamp, place: table.placeOf(row) })
    }
  }

  async appendReady(): Promise<void> {
    await this.#release()
    await this.#sink.appendReady()
  }

  async flush(): Promise<void> {
    try {
      await this.#release()
    } finally {
      await this.#sink.flush()
    }
  }

  async #release(): Promise<void> {
    const held = this.#held
    if (held.length === 0) return
    this.#held = []
    await this.#pause.prepare()
    for (const rows of new TableFiller().rowsOf(held)) this.add(rows)
  }
}
