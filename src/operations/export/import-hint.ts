import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { DecodingOptions } from '../../formats/decode/decoding.ts'
import type { ExportFileOptions } from './run.ts'
import { formatOfName } from '../../formats/input/format-names.ts'

/**
 * Returns the note, printed after an export, that names the `import` command which reads it back.
 * With decoded headers, the note says that no import can. Returns undefined if the import needs no
 * flags, or if the export has a column for each field, from which the records cannot be restored.
 *
 * @param path The exported file; undefined for stdout.
 */
export function importCommandNote(
  path: string | undefined,
  { format, fieldColumns }: Pick<ExportFileOptions, 'format' | 'fieldColumns'>,
  { keyDecoder, valueDecoder, headerDecoders }: DecodingOptions,
): string | undefined {
  if (fieldColumns !== undefined) return undefined
  if (headerDecoders !== undefined)
    return 'an import cannot restore the bytes of decoded headers; for that, export without --header-decoder'
  if (format === 'parquet') return undefined
  const isJson = (name = 'json'): boolean => name.endsWith('json')
  const named = path === undefined ? format : formatOfName(path)
  const flags = named === format || (isJson(named) && isJson(format)) ? [] : [`--format ${format}`]
  if (isJson(format)) {
    if (keyDecoder !== undefined) flags.push('--key-column key')
    if (valueDecoder !== undefined) flags.push('--value-column value')
  }
  if (flags.length === 0) return undefined
  const file = path === undefined ? [] : [shellQuoted(path.replace(/^-/, './-'))]
  const how = (keyDecoder ?? valueDecoder) === undefined ? '' : ', in their decoded form'
  return `"${['kafkats import DIR', ...file, ...flags].join(' ')}" reads these records back${how}`
}
