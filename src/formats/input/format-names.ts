export const IMPORT_FORMATS = ['parquet', 'csv', 'tsv', 'json', 'ndjson', 'console'] as const

export type ImportFormat = (typeof IMPORT_FORMATS)[number]

/**
 * Returns the format that a file's extension shows, ignoring `.gz` and `.zst`, or undefined if it
 * shows none.
 */
export function formatOfName(path: string): ImportFormat | undefined {
  const extension = /\.(\w+)(?:\.gz|\.zst)?$/i.exec(path)?.[1]?.toLowerCase() ?? ''
  const name = { jsonl: 'ndjson', tab: 'tsv' }[extension] ?? extension
  return IMPORT_FORMATS.find((format) => format === name && format !== 'console')
}
