import type { DecodingOptions } from '../decode/decoding.ts'
import type { ColumnKind, ParquetOptions } from './parquet.ts'

/**
 * The forms in which an export writes keys and values, as `--key-as` and `--value-as` choose them.
 */
export type ColumnKinds = Pick<ParquetOptions, 'key' | 'value' | 'mayKeysBeBytes'>

/**
 * Whether a column of this kind needs a decoder. The default decoder for such a column is `json`.
 */
export function isDecodedKind(kind: string): boolean {
  return kind === 'json' || kind === 'decoded'
}

/**
 * Returns the kinds of the key and value columns in Parquet. A kind in `given` wins, and otherwise
 * a key or value that has a decoder is `decoded`. Other values are `bytes`. Other keys are `utf8`,
 * unless the values are `bytes` too.
 */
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
