import type { ImportDecisions } from '../formats/input/decisions.ts'
import type { PreviewRecord } from '../operations/import/preview.ts'
import type { ImportDryRun } from '../operations/import/run.ts'
import { escapeLine } from '../base/text/escape.ts'
import { formatTime } from './format.ts'
import { renderTable } from './table.ts'

const MAX_CELL_LENGTH = 200

/**
 * Returns the preview of an import: how the input's columns are interpreted, and a table of the
 * first records.
 */
export function previewText({ layout, firstRecords }: ImportDryRun, width: number): string {
  const rows = firstRecords.map(({ timestamp, key, value }) => [
    timestamp === null ? '(now)' : formatTime(timestamp),
    cellOf(key),
    cellOf(value),
  ])
  const table = renderTable({ head: ['timestamp', 'key', 'value'], rows, names: [], width })
  return `${layoutText(layout)}\n${table.trimEnd()}\n\n`
}

function layoutText(layout: ImportDecisions): string {
  const column = (name: string | undefined, otherwise: string): string =>
    name === undefined ? otherwise : `column "${escapeLine(name)}"`
  const facts = {
    files: layout.files === 1 ? undefined : layout.files,
    format: layout.format,
    delimiter: layout.delimiter,
    names: layout.headerLine && `line ${layout.headerLine}`,
    ...(layout.isWholeRow !== undefined && {
      key: column(layout.keyColumn, 'null'),
      value: column(
        layout.valueColumn,
        layout.isWholeRow ? 'the whole row as JSON' : 'null (a tombstone)',
      ),
      timestamp: column(layout.timestampColumn, 'the time of the import'),
      headers: column(layout.headersColumn, 'none'),
    }),
  }
  return Object.entries(facts)
    .map(([name, fact]) => (fact === undefined ? '' : `${name.padEnd(11)}${fact}\n`))
    .join('')
}

function cellOf(bytes: PreviewRecord['key']): string {
  if (bytes === null) return '(null)'
  const characters = [...(typeof bytes === 'string' ? bytes : JSON.stringify(bytes))]
  const start = escapeLine(characters.slice(0, MAX_CELL_LENGTH).join(''))
  return characters.length > MAX_CELL_LENGTH ? `${start}…` : start
}
