import {
  columnCount,
  type ColumnType,
  MAX_COLUMNS,
  MAX_FIELDS,
  TOO_WIDE_TYPE,
} from '../decode/column-type.ts'

/** Parquet stores the length of a list again in each of its columns. With more than these, that can outweigh the values by far. */
const WIDE_LIST_COLUMNS = 1000

interface Field {
  readonly path: string
  readonly type: ColumnType
}

/** Tells of fields that stay JSON because of their width, and of a list whose width makes the export slow. */
export function widthNotes(root: ColumnType, part: 'key' | 'value'): string[] {
  const notes: string[] = []
  const fields = [...fieldsOf(root, part)]
  const [first, ...others] = fields.filter(({ type }) => type === TOO_WIDE_TYPE)
  if (first !== undefined) {
    const stay = others.length === 0 ? 'stays' : `and ${others.length} more stay`
    notes.push(
      `the column ${JSON.stringify(first.path)} ${stay} JSON text, because an object gets at most ${MAX_FIELDS} fields and ${MAX_COLUMNS} columns`,
    )
  }
  const list = fields.find(
    ({ type }) => type.kind === 'list' && columnCount(type) > WIDE_LIST_COLUMNS,
  )
  if (list !== undefined) {
    notes.push(
      `the list ${JSON.stringify(list.path)} has ${columnCount(list.type)} columns, and each item takes time and room in all of them; --${part}-as json avoids that`,
    )
  }
  return notes
}

function* fieldsOf(type: ColumnType, path: string): Generator<Field, void, void> {
  yield { path, type }
  if (type.kind === 'list') yield* fieldsOf(type.item, `${path}[]`)
  if (type.kind !== 'record') return
  for (const [name, each] of type.fields) yield* fieldsOf(each, `${path}.${name}`)
}
