import { InvalidArgumentError } from '../../../base/errors.ts'
import { atLine, withInputName } from '../record-groups.ts'
import { Table, type TableOptions } from '../table.ts'
import { TimeColumn } from '../time-column.ts'
import { withValueColumn } from '../value-column.ts'
import { NamedFields } from './named-fields.ts'

/**
 * The number of tables that are cached. A table whose names are longer than the next limit is not
 * cached.
 */
const MAX_TABLES = 1000
const MAX_KEPT_NAMES_LENGTH = 4096
/**
 * The most dropped columns that get a note. Objects whose member names are data could each bring
 * another one.
 */
const MAX_NOTED_COLUMNS = 20

/**
 * The result of searching the later objects for a field. It is `unknown` if the search gave up
 * before the end of the input.
 */
export type LookAheadResult = 'found' | 'absent' | 'unknown'

/** The object at which the JSON reader stands. */
export interface CurrentObject {
  readonly line: number
  /** Whether a member is known to hold no object. */
  readonly isPlain: (column: number) => boolean
  /**
   * Tests the member names of the later objects, given as a JSON list. Returns undefined if more
   * input is needed.
   */
  readonly search: (test: (names: string) => boolean) => LookAheadResult | undefined
}

/**
 * Provides the `Table` that converts each object of a JSON input to a record. There is one for each
 * list of member names, which are its columns. An object's own names decide whether it is a record
 * or becomes a value as a whole, so a line gives the same record in every file. An input that has
 * both kinds is refused.
 */
export class JsonTables {
  #options: TableOptions
  readonly #tables = new Map<string, Table>()
  /** The dropped columns that have been reported. */
  readonly #noted = new Set<string>()
  readonly #named: NamedFields
  #last: Table | undefined

  constructor(options: TableOptions) {
    const columns = options.columns && { ...options.columns, mayBeAbsent: true }
    this.#options = { ...options, columns, times: new TimeColumn(options) }
    this.#named = options.namedFields ?? new NamedFields()
  }

  /**
   * Returns the table of the next object, or undefined if more input is needed. Throws
   * InvalidArgumentError.
   *
   * @param names The object's member names, as a JSON list.
   */
  next(names: string, object: CurrentObject): Table | undefined {
    const last = this.#last
    // With a value schema, a plain member `value` shows that whole objects are the values. That is
    // decided anew until an object has been read as a record, and a change invalidates the cached
    // tables.
    if (this.#options.schemas?.value === true && last?.layout.isWholeRow !== false) {
      const options = withValueColumn(this.#options, JSON.parse(names) as string[], object.isPlain)
      if (options !== this.#options) this.#tables.clear()
      this.#options = options
    }
    const table = this.#tableOf(names)
    if (!this.#checkNamedFields(table, object)) return undefined
    if (last !== undefined && last.layout.isWholeRow !== table.layout.isWholeRow)
      throw mixedKinds(table, last)
    this.#announce(table)
    return (this.#last = table)
  }

  /**
   * Checks that the key and timestamp fields that flags name exist. An object may lack them, and
   * gets a null, unless no object has them. Returns false if more input is needed.
   */
  #checkNamedFields(table: Table, object: CurrentObject): boolean {
    const { columns, file, namedFields } = this.#options
    for (const field of ['key', 'timestamp'] as const) {
      if (columns?.[field] === undefined || (field === 'timestamp' && columns[field] === ''))
        continue
      const has = ({ layout }: Table): boolean => layout[field] !== -1
      if (has(table)) this.#named.markFound(field)
      if (this.#named.isTracked(field)) continue
      // If there are several files, a later one may have the field, so searching this one proves
      // nothing.
      const ahead =
        file === undefined ? object.search((names) => has(this.#tableOf(names))) : 'unknown'
      if (ahead === undefined) return false
      const error = withInputName(atLine(table.absentError(field), object.line), { file })
      // Without `namedFields` nobody checks at the end of the input, so an undecided search is an
      // error now.
      if (ahead === 'absent' || (ahead === 'unknown' && namedFields === undefined)) throw error
      this.#named.expect(field, error)
    }
    return true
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

function mixedKinds(table: Table, earlier: Table): InvalidArgumentError {
  const kindOf = ({ layout }: Table): string =>
    layout.isWholeRow
      ? 'a value as a whole'
      : layout.lacksValue
        ? 'a key without a value'
        : 'a record'
  return new InvalidArgumentError(
    `its fields make it ${kindOf(table)}, but an earlier object is ${kindOf(earlier)}`,
    { hint: '--whole-row makes a JSON value of every object' },
  )
}
