import type { TableOptions } from './table.ts'

/** Whether a cell is a number or a text, and neither nested JSON nor an encoded value. */
export function isPlainCell(text: string): boolean {
  return /^\s*[^\s{[]/.test(text) && text.charCodeAt(0) > 1 && text !== 'null'
}

/**
 * A column `value` can hold whole values, or a schema's field of that name. Where the names of the
 * columns allow both, its contents decide, because a whole value would be an object.
 *
 * @param isPlain whether a column is known to hold no objects
 * @returns the options for the table
 */
export function withValueColumn<Options extends TableOptions>(
  options: Options,
  names: readonly (string | undefined)[],
  isPlain: (column: number) => boolean,
): Options {
  const { columns, schemas, encodings } = options
  if (columns === undefined || columns.value !== undefined || encodings.value !== 'utf8')
    return options
  if (columns.isWholeRow === true) return options
  if (schemas?.findField?.('value') === undefined || !schemas.areValuesNested) return options
  const lowerNames = names.map((name) => name?.toLowerCase())
  const column = lowerNames.indexOf('value')
  const isExport = lowerNames.includes('timestamptype') || lowerNames.includes('valueencoding')
  if (column === -1 || isExport || !isPlain(column)) return options
  return { ...options, columns: { ...columns, isWholeRow: true } }
}
