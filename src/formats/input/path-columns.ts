import { unescape } from 'node:querystring'
import { RowBuffer } from './row-buffer.ts'
import type { CellKind, Row } from './row.ts'

/** A partition column of Spark or Hive. It is not in the files, but in the names of their directories, such as `region=eu`. */
export interface PathColumn {
  readonly name: string
  readonly text: string | null
  readonly isNumber: boolean
}

const HIVE_NULL = '__HIVE_DEFAULT_PARTITION__'
/** With a leading zero it stays text, because it may be a postal code. */
const INTEGER = /^(?:0|-?[1-9]\d*)$/

/** The columns of each file, from the names of its directories. A column has numbers if it has an integer or a null for every file. */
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

/** Returns the function that adds these columns to a row of `count` columns. Its result is valid until it is called again. */
export function withPathColumns(count: number, columns: readonly PathColumn[]): (row: Row) => Row {
  const cells = columns.map(({ text }) => Buffer.from(text ?? ''))
  // A partition that is text would be taken for the name of a partition directory.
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
