import { unescape } from 'node:querystring'
import { RowBuffer } from './row-buffer.ts'
import type { CellKind, Row } from './row.ts'

/**
 * A partition column of a Spark or Hive table that is imported. Its value is not in the data files,
 * but in the names of their directories, such as `region=eu`.
 */
export interface PathColumn {
  readonly name: string
  readonly text: string | null
  readonly isNumber: boolean
}

const HIVE_NULL = '__HIVE_DEFAULT_PARTITION__'
/** Matches an integer. A text with a leading zero stays text, because it may be a postal code. */
const INTEGER = /^(?:0|-?[1-9]\d*)$/

/**
 * Returns the path columns of each file, given the names of the directories above each. A column is
 * numeric if it has an integer or a null for every file.
 */
export function pathColumnsOf(files: readonly (readonly string[])[]): PathColumn[][] {
  const columns = files.map((directories) =>
    directories.flatMap((directory) => {
      const [, name, text = ''] = /^([^=]+)=(.*)$/s.exec(directory) ?? []
      return name === undefined
        ? []
        : { name: unescape(name), text: text === HIVE_NULL ? null : unescape(text) }
    }),
  )
  const texts = new Set(
    columns.flat().flatMap(({ name, text }) => (INTEGER.test(text ?? '0') ? [] : name)),
  )
  return columns.map((ofFile) =>
    ofFile.map((column) => ({ ...column, isNumber: !texts.has(column.name) })),
  )
}

const buffer = new RowBuffer()

/**
 * Returns a function that extends a row of `count` columns by the path columns. The extended row is
 * valid until that function is called again.
 */
export function withPathColumns(count: number, columns: readonly PathColumn[]): (row: Row) => Row {
  const cells = columns.map(({ text }) => Buffer.from(text ?? ''))
  // A numeric column `partition` must be JSON, because text in it would be taken for the name of a
  // partition directory.
  const kinds = columns.map(({ name, text, isNumber }): CellKind =>
    text === null ? 'null' : isNumber && name === 'partition' ? 'json' : 'text',
  )
  const members = columns.map(
    ({ name, text, isNumber }) =>
      `${JSON.stringify(name)}:${isNumber ? text : JSON.stringify(text)}`,
  )
  const end = Buffer.from(`${count > 0 ? ',' : ''}${members.join()}}`)
  let own: Row
  const longer: Row = {
    kindOf: (column) => (column < count ? own.kindOf(column) : (kinds[column - count] ?? 'null')),
    bytesOf: (column) =>
      (column < count ? undefined : cells[column - count]) ?? own.bytesOf(column),
    jsonOf: (column) =>
      (column < count ? own.jsonOf?.(column) : undefined) ?? longer.bytesOf(column),
    isJson: (column) => column < count && own.isJson?.(column) === true,
    isTime: (column) => column < count && own.isTime?.(column) === true,
    timeOf: (column) => (column < count ? own.timeOf?.(column) : undefined),
    json: () => {
      buffer.length = 0
      buffer.bytes(own.json())
      // The row's closing brace is replaced by the path columns and a new brace.
      buffer.length--
      buffer.bytes(end)
      return buffer.since(0)
    },
  }
  return (row) => {
    own = row
    return longer
  }
}
