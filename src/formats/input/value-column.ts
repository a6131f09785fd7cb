import type { TableOptions } from './table.ts'

/**
 * Whether a cell is a number or plain text, and neither nested JSON nor a value that begins with a
 * schema id.
 */
export function isPlainCell(text: string): boolean {
  return /^\s*[^\s{[]/.test(text) && text.charCodeAt(0) > 1 && text !== 'null'
}

/**
 * Resolves an ambiguity in a table that is imported with a value schema. A column `value` can hold
 * whole values, or the schema's field of that name. If the column names allow both, the contents
 * decide: a whole value would be an object, so plain cells mean that the whole row is the value.
 *
 * @param isPlain Whether a column is known to hold no objects.
 *
 * @returns The options for the table, with `isWholeRow` set in that case.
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
