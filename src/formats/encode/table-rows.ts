import { nameFinder } from '../../base/text/name-like.ts'
import type { TableOrigin } from '../input/origin.ts'
import { Cells, takesText } from './cells.ts'
import { type JsonNodes, ROOT } from './json-nodes.ts'
import { inside, Mismatch } from './mismatch.ts'
import type { FieldType, Serializer } from './serializer.ts'

/** The names that pandas gives to an index that has none. */
const PANDAS_INDEX = /^(?:Unnamed: 0(?:\.\d+)?|__index_level_0__)$/

interface Column {
  readonly quotedName: string
  /** Undefined if the schema has no such field. */
  readonly field: FieldType | undefined
}

/** Turns the rows of one table into the objects that a schema expects. */
export class TableRows {
  /** False if the rows are those objects already. */
  readonly changesRows: boolean
  readonly #columns = new Map<string, Column>()
  readonly #onNote: (text: string) => void
  readonly #cells: Cells | undefined

  constructor(
    { names, layout, dates, text }: TableOrigin,
    { fields, isOpen }: Serializer,
    onNote: (text: string) => void,
  ) {
    this.#onNote = onNote
    const cells = (this.#cells = text && new Cells(dates, text.delimiter))
    const given = new Set(names)
    const findUnnamed = cells && nameFinder([...fields.keys()].filter((name) => !given.has(name)))
    this.changesRows = cells !== undefined
    for (const [column, header] of names.entries()) {
      if (header === undefined) continue
      const name = fields.has(header) ? header : (findUnnamed?.(header) ?? header)
      const field = fields.get(name)
      // The record has the column of its key or timestamp, so the value need not.
      const isElsewhere = column === layout.key || column === layout.timestamp
      const isIndex = (column === 0 && header === '') || PANDAS_INDEX.test(header)
      const hasNoPlace = field === undefined && !isOpen && fields.size > 0
      if (hasNoPlace && isIndex && !isElsewhere) {
        const which =
          header === '' ? 'the first column has no name, so it' : `the column "${header}"`
        onNote(`${which} is taken for the index that pandas writes, and is left out`)
      }
      if (isOpen && isIndex && field === undefined && !isElsewhere)
        onNote(
          `the column "${header}" stays in the values; if it is the index of pandas, save the table with index=False`,
        )
      if (hasNoPlace && (isElsewhere || isIndex)) this.changesRows = true
      else this.#columns.set(header, { quotedName: JSON.stringify(name), field })
      for (const row of text?.sample ?? []) cells?.learn(row[column] ?? '', field?.kinds ?? [])
    }
  }

  /** Throws Mismatch. */
  jsonOf(row: JsonNodes): string {
    let members = ''
    for (const [header, node] of row.membersOf(ROOT)) {
      const column = this.#columns.get(header)
      if (column === undefined) continue
      try {
        const json = this.#cellJson(row, node, column.field)
        if (json !== undefined) members += `${members && ','}${column.quotedName}:${json}`
      } catch (error) {
        throw inside(header, error)
      }
    }
    return `{${members}}`
  }

  /** Undefined for a field that is left out. */
  #cellJson(row: JsonNodes, node: number, field: FieldType | undefined): string | undefined {
    if (this.#cells === undefined || field === undefined) return row.jsonOf(node)
    const { kinds, isOptional } = field
    const text = row.kindOf(node) === 'null' ? undefined : row.textOf(node)
    if (text === '' && takesText(kinds) && kinds.includes('null')) {
      this.#onNote(
        'an empty cell in quotes becomes an empty string; one without quotes becomes null',
      )
    }
    if (text !== undefined && (takesText(kinds) || text.trim() !== ''))
      return this.#cells.jsonOf(text, kinds)
    if (kinds.includes('null')) return 'null'
    if (isOptional) return undefined
    if (takesText(kinds)) return '""'
    throw new Mismatch('the cell is empty, but the field needs a value')
  }
}
