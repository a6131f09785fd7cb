import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { DecodingOptions } from '../decode/decoding.ts'
import type { ExportFormat } from '../export/destination.ts'
import type { Encodings } from '../../sources/read/record-json.ts'
import { formatOfName } from './format-names.ts'

/** These decoders give strings, which an export writes without its encoding. */
const TEXT_DECODERS = /^(?:string|hex|uuid)$/i

/**
 * The note that names the command which imports an export; undefined if that needs no flags. Parquet describes itself, and CSV has
 * columns for its encodings, but JSON says neither how it is encoded nor that it is decoded.
 *
 * @param path undefined for stdout
 */
export function importCommandNote(
  path: string | undefined,
  { format, encodings }: { readonly format: ExportFormat; readonly encodings: Encodings },
  { keyDecoder, valueDecoder, headerDecoders }: DecodingOptions,
): string | undefined {
  if (headerDecoders !== undefined)
    return 'an import cannot restore the bytes of decoded headers; for that, export without --header-decoder'
  if (format === 'parquet') return undefined
  const isJson = (name = 'json'): boolean => name.endsWith('json')
  const named = path === undefined ? format : formatOfName(path)
  const flags = named === format || (isJson(named) && isJson(format)) ? [] : [`--format ${format}`]
  if (isJson(format)) {
    const { value } = encodings
    const key = TEXT_DECODERS.test(keyDecoder ?? '') ? 'utf8' : encodings.key
    if (value !== 'utf8' && TEXT_DECODERS.test(valueDecoder ?? ''))
      return `the decoded values are text and the headers are ${value}, so an import leaves the headers encoded; CSV and Parquet bring back both`
    if (key !== 'utf8') flags.push(key === value ? `--encoding ${key}` : `--key-encoding ${key}`)
    if (value !== 'utf8' && value !== key) flags.push(`--value-encoding ${value}`)
    if (keyDecoder !== undefined) flags.push('--key-column key')
    if (valueDecoder !== undefined) flags.push('--value-column value')
  }
  if (flags.length === 0) return undefined
  const file = path === undefined ? [] : [shellQuoted(path.replace(/^-/, './-'))]
  const how = (keyDecoder ?? valueDecoder) === undefined ? '' : ', in their decoded form'
  return `"${['kafkats import DIR', ...file, ...flags].join(' ')}" reads these records back${how}`
}
