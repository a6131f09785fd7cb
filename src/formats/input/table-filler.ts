import type { InputName } from '../../records/input-place.ts'
import { type InputRecord, InputTable } from '../../records/input-table.ts'
import type { RecordGroup } from './record-groups.ts'

/**
 * Lets an input reader fill one `InputTable` repeatedly, and yields the rows of each filling. The
 * reader runs ahead of the append, so its notes for the user and its error are delayed until the
 * rows before them have been consumed.
 */
export class TableFiller {
  readonly input: InputName
  readonly #table = new InputTable()
  readonly #onNote: ((text: string) => void) | undefined
  /**
   * The notes of the current filling, each with the row that it precedes. Undefined between
   * fillings.
   */
  #notes: { readonly row: number; readonly text: string }[] | undefined
  #hasFirstRow = false

  constructor(onNote?: (text: string) => void, input: InputName = {}) {
    this.input = this.#table.input = input
    this.#onNote = onNote
  }

  /** The function to which the reader passes its notes. */
  readonly onNote = (text: string): void => {
    if (this.#notes === undefined) this.#onNote?.(text)
    else this.#notes.push({ row: this.#table.count, text })
  };

  /**
   * Yields the rows that `fill` adds.
   *
   * @param fill Adds rows until the table is full or it has no more. It is called again after each
   * full table.
   */
  *rows(fill: (table: InputTable) => void): RecordGroup {
    const table = this.#table
    for (let hasMore = true; hasMore;) {
      // The first filling has room for only one row. The first record decides how an import
      // proceeds, and it must do so before later rows change the reader's state.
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

  /** Yields the rows of records that are given as objects. */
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
