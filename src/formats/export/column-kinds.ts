import type { DecodingOptions } from '../decode/decoding.ts'
import type { ColumnKind, ParquetOptions } from './parquet.ts'

export type ColumnKinds = Pick<ParquetOptions, 'key' | 'value' | 'mayKeysBeBytes'>

/** Whether a decoder fills such a column. Unless another one is given, that is `json`. */
export function isDecodedKind(kind: string): boolean {
  return kind === 'json' || kind === 'decoded'
}

/** What keys and values are in Parquet: as given, or else typed columns where there is a decoder. */
export function columnKindsOf(
  { keyDecoder, valueDecoder }: DecodingOptions,
  given: { readonly key?: ColumnKind | undefined; readonly value?: ColumnKind | undefined } = {},
): Omit<ParquetOptions, 'codec'> {
  const { value = valueDecoder === undefined ? 'bytes' : 'decoded' } = given
  const undecoded = value === 'bytes' ? 'bytes' : 'utf8'
  const { key = keyDecoder === undefined ? undecoded : 'decoded' } = given
  const mayKeysBeBytes = key === 'utf8' && given.key === undefined
  return { key, value, mayKeysBeBytes, keyDecoder, valueDecoder }
}
