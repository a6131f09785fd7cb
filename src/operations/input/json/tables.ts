import { InvalidArgumentError } from '../../../errors.ts'
import { Table, type TableOptions } from '../table.ts'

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
  /** The objects become whole values, although the user has not asked for that. */
  #isGuessed = false
  #takesKeysAlone = false
  /** A record has had a field that records do not have. */
  #hasOtherFields = false

  constructor(options: TableOptions) {
    this.#options = options
  }

  /**
   * The table of the next object; undefined if more of the input must be seen first. Throws InvalidArgumentError.
   *
   * @param names as a list of JSON
   * @param someAhead whether the names of a later object pass a test; undefined if that is not known yet
   */
  next(
    names: string,
    someAhead: (test: (names: string) => boolean) => boolean | undefined,
  ): Table | undefined {
    let table = this.#tableOf(names)
    const isFirst = this.#last === undefined
    let { isWholeRow } = table.layout
    if (table.layout.hasKeysAlone && !this.#takesKeysAlone) {
      const isData = this.#hasOtherFields || someAhead((later) => this.#isData(later))
      if (isData === undefined) return undefined
      isWholeRow = isData
      this.#takesKeysAlone = !isData
    }
    if (isWholeRow && isFirst) table = this.#takeWholeRows(names)
    else if (isWholeRow && this.#last?.layout.isWholeRow === false) {
      throw new InvalidArgumentError(
        'it has no "value" field, but the objects before it were read as records',
        {
          hint: '--whole-row makes a JSON value of every object; to append a null value, write "value":null',
        },
      )
    }
    this.#hasOtherFields ||= hasOtherFields(table)
    if (this.#isGuessed && table.hasColumn('value'))
      this.#options.onNote(
        'a later object has a field "value", but becomes a JSON value as a whole, like the first one',
      )
    this.#announce(table)
    return (this.#last = table)
  }

  /** An object that would be refused as a record, such as one with the field `values`, counts as data too. */
  #isData(names: string): boolean {
    try {
      return hasOtherFields(this.#tableOf(names))
    } catch (error) {
      if (error instanceof InvalidArgumentError) return true
      throw error
    }
  }

  #takeWholeRows(names: string): Table {
    this.#isGuessed = this.#options.columns?.isWholeRow !== true
    this.#options = { ...this.#options, columns: { ...this.#options.columns, isWholeRow: true } }
    this.#tables.clear()
    return this.#tableOf(names)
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
    table.announce(dropped)
  }
}

function hasOtherFields({ layout }: Table): boolean {
  return layout.isWholeRow || layout.dropped.length > 0
}
