import { InvalidArgumentError } from '../../../base/errors.ts'
import type { ColumnChoice, Layout } from '../columns.ts'
import { Table, type TableOptions } from '../table.ts'
import { TimeColumn } from '../time-column.ts'
import { withValueColumn } from '../value-column.ts'

/** The tables of so many sets of names are kept, if their names are short. */
const MAX_TABLES = 1000
const MAX_KEPT_NAMES_LENGTH = 4096
/** Objects whose names are data could each have another column to note. */
const MAX_NOTED_COLUMNS = 20

/**
 * The tables of a JSON input, one for each set of names. Either all objects are records, or all become values as a whole, and the
 * first one decides. An object with nothing but a key could be either, so the objects after it are looked at too.
 */
export class JsonTables {
  #options: TableOptions
  readonly #tables = new Map<string, Table>()
  readonly #noted = new Set<string>()
  #last: Table | undefined
  /** The objects become whole values for want of a field `value`, although the user has not asked for that. */
  #isGuessed = false
  #takesKeysAlone = false

  constructor(options: TableOptions) {
    this.#options = { ...options, times: new TimeColumn(options) }
  }

  /** Lets the first object show what its field `value` holds. */
  begin(names: string, isPlain: (column: number) => boolean): void {
    this.#options = withValueColumn(this.#options, JSON.parse(names) as string[], isPlain)
  }

  /**
   * The table of the next object; undefined if more of the input must be seen first. Throws InvalidArgumentError.
   *
   * @param names as a list of JSON
   * @param someAhead whether the names of a later object pass a test; undefined if it `waits` for more of the input
   */
  next(
    names: string,
    someAhead: (test: (names: string) => boolean, waits: boolean) => boolean | undefined,
  ): Table | undefined {
    const isFirst = this.#last === undefined
    // Only the first object waits, so that a tombstone does not hold up the records of a pipe.
    const ahead = (test: (layout: Layout | undefined) => boolean): boolean | undefined =>
      someAhead((later) => test(this.#layoutOf(later)), isFirst)
    if (isFirst && this.#options.columns !== undefined) {
      const { layout } = this.#tableOf(names)
      const isOpen = !layout.hasOtherColumns && (layout.isWholeRow || layout.hasKeysAlone)
      const { key, isWholeRow } = this.#options.columns
      const omitsNulls =
        isOpen && key === undefined && isWholeRow !== true ? ahead(hasValues) : hasValues(layout)
      if (omitsNulls === undefined) return undefined
      this.#choose({ omitsNulls })
    }
    let table = this.#tableOf(names)
    let { isWholeRow } = table.layout
    if (table.layout.hasKeysAlone && !this.#takesKeysAlone) {
      const isData = ahead((later) => later === undefined || later.isWholeRow)
      if (isData === undefined) return undefined
      isWholeRow = isData
      this.#takesKeysAlone = !isData
    }
    if (isWholeRow && isFirst) table = this.#takeWholeRows(names)
    else if (isWholeRow && this.#last?.layout.isWholeRow === false) {
      const hasValue = table.hasColumn('value')
      throw new InvalidArgumentError(
        `it has ${hasValue ? 'other fields beside "value"' : 'no "value" field'}, but the objects before it were read as records`,
        {
          hint: `--whole-row makes a JSON value of every object; ${hasValue ? '--value-column value takes that field alone' : 'to append a null value, write "value":null'}`,
        },
      )
    }
    if (this.#isGuessed && table.hasColumn('value'))
      this.#options.onNote(
        'a later object has a field "value", but becomes a JSON value as a whole, like the first one',
      )
    this.#announce(table)
    return (this.#last = table)
  }

  /** Undefined for an object that would be refused as a record, such as one with the field `values`. */
  #layoutOf(names: string): Layout | undefined {
    try {
      return this.#tableOf(names).layout
    } catch (error) {
      if (error instanceof InvalidArgumentError) return undefined
      throw error
    }
  }

  #takeWholeRows(names: string): Table {
    this.#isGuessed =
      this.#options.columns?.isWholeRow !== true && !this.#tableOf(names).hasColumn('value')
    this.#choose({ isWholeRow: true })
    return this.#tableOf(names)
  }

  #choose(choice: ColumnChoice): void {
    this.#options = { ...this.#options, columns: { ...this.#options.columns, ...choice } }
    this.#tables.clear()
  }

  #tableOf(names: string): Table {
    const options = this.#options
    const table =
      this.#tables.get(names) ??
      new Table(JSON.parse(names) as string[], options, options.encodings.value)
    if (this.#tables.size < MAX_TABLES && names.length <= MAX_KEPT_NAMES_LENGTH)
      this.#tables.set(names, table)
    return table
  }

  #announce(table: Table): void {
    const hasRoom = this.#noted.size < MAX_NOTED_COLUMNS
    const dropped = hasRoom ? table.layout.dropped.filter((name) => !this.#noted.has(name)) : []
    for (const name of dropped) this.#noted.add(name)
    table.announce(dropped, this.#last === undefined)
  }
}

function hasValues(layout: Layout | undefined): boolean {
  return layout !== undefined && layout.value !== -1
}
