import type { InputName } from '../../records/input-place.ts'
import { type InputRecord, InputTable } from '../../records/input-table.ts'
import type { RecordGroup } from './record.ts'

/**
 * Lets a reader fill one table again and again. The reader is ahead of the append, so its notes and its error wait until the rows
 * before them were used.
 */
export class TableFiller {
  readonly input: InputName
  readonly #table = new InputTable()
  readonly #onNote: ((text: string) => void) | undefined
  /** The notes of the filling that is going on. */
  #notes: { readonly row: number; readonly text: string }[] | undefined
  #hasFirstRow = false

  constructor(onNote?: (text: string) => void, input: InputName = {}) {
    this.input = this.#table.input = input
    this.#onNote = onNote
  }

  /** The reader gives its notes to this function. */
  readonly onNote = (text: string): void => {
    if (this.#notes === undefined) this.#onNote?.(text)
    else this.#notes.push({ row: this.#table.count, text })
  };

  /** @param fill adds rows until the table is full or it has no more; it is called again after a full table */
  *rows(fill: (table: InputTable) => void): RecordGroup {
    const table = this.#table
    for (let hasMore = true; hasMore;) {
      // The first record decides about an import, and must do so before later ones change what the reader has found out.
      table.clear(this.#hasFirstRow ? undefined : 1)
      this.#notes = []
      const notes = this.#notes
      let failure: { readonly error: unknown } | undefined
      try {
        fill(table)
      } catch (error) {
        failure = { error }
      }
      this.#notes = undefined
      this.#hasFirstRow ||= table.count > 0
      hasMore = table.isFull
      let start = 0
      for (const { row, text } of notes) {
        if (row > start) yield { table, start, end: row }
        start = row
        this.#onNote?.(text)
      }
      if (table.count > start) yield { table, start, end: table.count }
      if (failure !== undefined) throw failure.error
    }
  }

  /** The rows of records that are objects. */
  rowsOf(records: Iterable<InputRecord>): RecordGroup {
    const iterator = records[Symbol.iterator]()
    return this.rows((table) => {
      while (!table.isFull) {
        const next = iterator.next()
        if (next.done === true) return
        table.add(next.value)
      }
    })
  }
}
