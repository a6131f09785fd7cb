import {
  columnCount,
  type ColumnType,
  MAX_COLUMNS,
  MAX_FIELDS,
} from '../decode/types/column-type.ts'
import { unitName } from './time-conversion.ts'

/**
 * The number of columns above which a list gets a note. Parquet repeats the structure of a list in
 * each of its columns, which can then far outweigh the values.
 */
const WIDE_LIST_COLUMNS = 1000

interface Field {
  readonly path: string
  readonly type: ColumnType
}

/**
 * Returns the notes that `export` prints about the columns of decoded keys or values: fields that
 * stay JSON, lists that are slow, and times whose type may surprise the user.
 */
export function columnNotes(root: ColumnType, part: 'key' | 'value', isParquet: boolean): string[] {
  const fields = [...fieldsOf(root, part)]
  const notes = [
    ...widthNotes(fields),
    ...(isParquet ? wideListNotes(fields, part) : []),
    ...fields.flatMap(unitNotes),
    ...fields.flatMap((field) => durationNotes(field, isParquet)),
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

function durationNotes({ path, type: { isDuration, time } }: Field, isParquet: boolean): string[] {
  if (!isDuration || time === undefined) return []
  const limited = isParquet ? "Parquet's TIME" : 'ISO 8601'
  return [
    `the column ${JSON.stringify(path)} has a time outside one day, which ${limited} cannot hold, so it has numbers of ${unitName(time.unit)}`,
  ]
}

/** Returns a note on the fields that stay JSON because they would need too many columns. */
function widthNotes(fields: readonly Field[]): string[] {
  const [first, ...others] = fields.filter(({ type }) => 'isTooWide' in type)
  if (first === undefined) return []
  const stay = others.length === 0 ? 'stays' : `and ${others.length} more stay`
  return [
    `the column ${JSON.stringify(first.path)} ${stay} JSON text, because an object gets at most ${MAX_FIELDS} fields and ${MAX_COLUMNS} columns`,
  ]
}

/** Returns a note on the first list that has enough columns to make the export slow. */
function wideListNotes(fields: readonly Field[], part: 'key' | 'value'): string[] {
  const list = fields.find(
    ({ type }) => type.kind === 'list' && columnCount(type) > WIDE_LIST_COLUMNS,
  )
  if (list === undefined) return []
  return [
    `the list ${JSON.stringify(list.path)} has ${columnCount(list.type)} columns, and each item takes time and room in all of them; --${part}-as json avoids that`,
  ]
}

function* fieldsOf(type: ColumnType, path: string): Generator<Field, void, void> {
  yield { path, type }
  if (type.kind === 'list') yield* fieldsOf(type.item, `${path}[]`)
  if (type.kind !== 'record') return
  for (const [name, each] of type.fields) yield* fieldsOf(each, `${path}.${name}`)
}
