/**
 * Prepares whole rows of a table (CSV, Parquet or JSON) for a serializer, when each row becomes a
 * value. It matches the columns to the schema's fields, drops the columns that the schema need not
 * hold, and converts text cells to the fields' types.
 */
import { nameFinder } from '../../base/text/name-like.ts'
import type { TableOrigin } from '../input/row-origin.ts'
import { RowBuffer } from '../input/row-buffer.ts'
import { Cells, takesText } from './cells.ts'
import { type JsonNodes, ROOT } from './json-nodes.ts'
import { withPathStep, Mismatch } from './mismatch.ts'
import type { PlainCells } from './plain-cells.ts'
import type { SerializerField, Serializer } from './serializer.ts'

/** The column names that pandas gives to an unnamed index. */
const PANDAS_INDEX = /^(?:Unnamed: 0(?:\.\d+)?|__index_level_0__)$/

interface Column {
  readonly header: string
  /** The range of the field's quoted name in `#names`, and so in the buffer of `convert`. */
  readonly nameStart: number
  readonly nameEnd: number
  /** The column's field; undefined if the schema has none of that name. */
  readonly field: SerializerField | undefined
  readonly takesNull: boolean
  /** The test for cells that are already written as the field's JSON, if its type has one. */
  readonly plain: PlainCells | undefined
}

interface Member {
  readonly quotedName: Buffer
  /** The member's column; undefined if that is left out. */
  readonly column: Column | undefined
}

/** Converts the rows of one table into the objects that a schema expects. */
export class TableRows {
  /** Whether {@link convert} is needed. False if the rows are those objects already. */
  readonly changesRows: boolean
  readonly #columns = new Map<string, Column>()
  readonly #onNote: (text: string) => void
  /** The converter of text cells. Undefined unless the table is CSV or TSV. */
  readonly #cells: Cells | undefined
  /**
   * An opening brace followed by the quoted names of the fields. `JsonNodes.assemble` needs a
   * source that begins with a brace.
   */
  readonly #names = new RowBuffer(0)
  /** The members of the last row, which are cached because the next row seldom has others. */
  #members: readonly Member[] = []
  /**
   * The start and end of each name and each value of the converted object, as positions in the
   * buffer of `convert`.
   */
  readonly #parts: number[] = []

  constructor(
    { names, layout, dates, text }: TableOrigin,
    { fields, allowsOtherMembers }: Serializer,
    onNote: (text: string) => void,
  ) {
    this.#onNote = onNote
    const cells = (this.#cells = text && new Cells(dates, text.delimiter))
    const given = new Set(names)
    // In CSV, a header may match a field loosely, unless another column has that field's exact
    // name.
    const findUnnamed = cells && nameFinder([...fields.keys()].filter((name) => !given.has(name)))
    this.changesRows = cells !== undefined
    this.#names.ascii('{')
    for (const [column, header] of names.entries()) {
      if (header === undefined) continue
      const name = fields.has(header) ? header : (findUnnamed?.(header) ?? header)
      const field = fields.get(name)
      // The column of the key or timestamp is stored in the record itself, so the schema needs no
      // field for it.
      const isKeyOrTimestamp = column === layout.key || column === layout.timestamp
      const isIndex = (column === 0 && header === '') || PANDAS_INDEX.test(header)
      const lacksField = field === undefined && !allowsOtherMembers && fields.size > 0
      if (lacksField && isIndex && !isKeyOrTimestamp) {
        const which =
          header === '' ? 'the first column has no name, so it' : `the column "${header}"`
        onNote(`${which} is taken for the index that pandas writes, and is left out`)
      }
      if (allowsOtherMembers && isIndex && field === undefined && !isKeyOrTimestamp)
        onNote(
          `the column "${header}" stays in the values; if it is the index of pandas, save the table with index=False`,
        )
      if (lacksField && (isKeyOrTimestamp || isIndex)) this.changesRows = true
      else this.#addColumn(header, name, field)
      for (const row of text?.sample ?? []) cells?.learn(row[column] ?? '', field?.kinds ?? [])
    }
  }

  #addColumn(header: string, name: string, field: SerializerField | undefined): void {
    const nameStart = this.#names.length
    this.#names.text(JSON.stringify(name))
    this.#columns.set(header, {
      header,
      nameStart,
      nameEnd: this.#names.length,
      field,
      takesNull: field?.kinds.includes('null') === true,
      plain: field && this.#cells?.findPlain(field.kinds),
    })
  }

  /**
   * Makes `row` index the converted object instead of the table's row. Throws Mismatch.
   *
   * @param buffer Scratch space, which is overwritten with the names, the row, and the cells that
   * had to be converted.
   */
  convert(row: JsonNodes, buffer: RowBuffer): void {
    const parts = this.#parts
    buffer.length = 0
    buffer.range(this.#names.views, 0, this.#names.length)
    // Adding `shift` to a position in the row's source gives the position in the row's copy in
    // `buffer`.
    const shift = buffer.length - row.startOf(ROOT)
    buffer.range(row.source, row.startOf(ROOT), row.endOf(ROOT) - row.startOf(ROOT))
    let count = 0
    let name = ROOT + 1
    for (const { column } of this.#membersOf(row)) {
      // The node of a member's value directly follows the node of its name.
      const node = name + 1
      name = row.after(node)
      if (column === undefined) continue
      let start = row.startOf(node) + shift
      let end = row.endOf(node) + shift
      if (this.#cells !== undefined && column.field !== undefined) {
        const quoteBytes = findQuoteBytes(row, node, column)
        if (quoteBytes === undefined) {
          start = buffer.length
          try {
            buffer.text(this.#cellJson(row, node, column.field, this.#cells) ?? '')
          } catch (error) {
            throw withPathStep(column.header, error)
          }
          end = buffer.length
          // Nothing was written for an empty cell of an optional field, so the member is left out.
          if (end === start) continue
        } else {
          start += quoteBytes
          end -= quoteBytes
        }
      }
      parts[count++] = column.nameStart
      parts[count++] = column.nameEnd
      parts[count++] = start
      parts[count++] = end
    }
    if (parts.length > count) parts.length = count
    row.assemble(buffer.views, parts)
  }

  #membersOf(row: JsonNodes): readonly Member[] {
    // The CSV reader writes the same names into each row.
    if (this.#cells !== undefined && this.#members.length > 0) return this.#members
    if (!row.hasInOrder(ROOT, this.#members)) {
      this.#members = [...row.membersOf(ROOT)].map(([header, node]) => ({
        quotedName: Buffer.from(row.jsonOf(node - 1)),
        column: this.#columns.get(header),
      }))
    }
    return this.#members
  }

  /**
   * Converts a cell to the JSON of its field. Returns undefined for an empty cell of an optional
   * field, which is left out.
   */
  #cellJson(
    row: JsonNodes,
    node: number,
    field: SerializerField,
    cells: Cells,
  ): string | undefined {
    const { kinds, isOptional } = field
    const text = row.kindOf(node) === 'null' ? undefined : row.textOf(node)
    if (text === '' && takesText(kinds) && kinds.includes('null')) {
      this.#onNote(
        'an empty cell in quotes becomes an empty string; one without quotes becomes null',
      )
    }
    if (text !== undefined && (takesText(kinds) || text.trim() !== ''))
      return cells.jsonOf(text, kinds)
    if (kinds.includes('null')) return 'null'
    if (isOptional) return undefined
    if (takesText(kinds)) return '""'
    throw new Mismatch('the cell is empty, but the field needs a value')
  }
}

/**
 * Returns how many bytes to strip from each end of a cell to get its field's JSON: 1 to drop the
 * quotes, or 0. Returns undefined if the cell needs a real conversion.
 */
function findQuoteBytes(
  row: JsonNodes,
  node: number,
  { takesNull, plain }: Column,
): 0 | 1 | undefined {
  const kind = row.kindOf(node)
  if (kind !== 'string') return kind === 'null' && takesNull ? 0 : undefined
  const start = row.startOf(node) + 1
  const end = row.endOf(node) - 1
  if (start === end || plain?.includes(row.source.bytes, start, end) !== true) return undefined
  return plain.hasQuotes ? 0 : 1
}
