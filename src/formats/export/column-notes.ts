import { columnCount, type ColumnType, MAX_COLUMNS, MAX_FIELDS } from '../decode/column-type.ts'
import { unitName } from './time-conversion.ts'

/** Parquet stores the length of a list again in each of its columns. With more than these, that can outweigh the values by far. */
const WIDE_LIST_COLUMNS = 1000

interface Field {
  readonly path: string
  readonly type: ColumnType
}

/** What the user should know about the columns of decoded keys or values. */
export function columnNotes(root: ColumnType, part: 'key' | 'value'): string[] {
  const fields = [...fieldsOf(root, part)]
  const notes = [
    ...widthNotes(fields, part),
    ...fields.flatMap(unitNotes),
    ...fields.flatMap(durationNotes),
  ]
  const untyped = fields.find(({ type }) => type.needsDebezium)
  if (untyped !== undefined) {
    notes.push(
      `the column ${JSON.stringify(untyped.path)} is a time or a decimal of Connect or Debezium; --${part}-decoder debezium gives such columns their types`,
    )
  }
  return notes
}

function unitNotes({ path, type: { units, time } }: Field): string[] {
  if (units === undefined) return []
  const cause = `the schemas disagree on the type of time in the column ${JSON.stringify(path)}`
  return time === undefined
    ? [`${cause}, and its values stay as they are stored, so their units may differ`]
    : [`${cause}, so all its values are converted to ${unitName(time.unit)}`]
}

function durationNotes({ path, type: { isDuration, time } }: Field): string[] {
  if (!isDuration || time === undefined) return []
  return [
    `the column ${JSON.stringify(path)} has a time outside one day, which Parquet's TIME cannot hold, so it has numbers of ${unitName(time.unit)}`,
  ]
}

/** Tells of fields that stay JSON because of their width, and of a list whose width makes the export slow. */
function widthNotes(fields: readonly Field[], part: 'key' | 'value'): string[] {
  const notes: string[] = []
  const [first, ...others] = fields.filter(({ type }) => 'isTooWide' in type)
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
