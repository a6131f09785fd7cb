import type { Decoding } from '../../sources/read/record-search.ts'
import { decoderOf } from './decoder.ts'
import { decodedSource, type DecoderFactory } from './source.ts'
import type { Decoders } from './record-decoder.ts'

/** How keys and values are decoded. The names are those of the flags of `kafkats read`. */
export interface DecodingOptions {
  /** `json`, `string`, `int`, `long`, `double`, `uuid`, `hex`, `avro`, `protobuf`, `json-schema`, or the path of a module. */
  readonly valueDecoder?: string | undefined
  readonly keyDecoder?: string | undefined
  /** A file, a directory with a file for each id, or `_schemas-0`; by default the topic `_schemas` beside the partition. */
  readonly valueSchema?: string | undefined
  readonly keySchema?: string | undefined
  /** The URL of a registry to ask for schemas, or those of its servers with commas between them. */
  readonly schemaRegistry?: string | undefined
}

/** Gives the decoders of a partition, whose schemas may lie beside it. */
export type DecodersOf = (source: Parameters<DecoderFactory>[0]) => Decoders

/** Undefined if none is named. Throws InvalidArgumentError for a decoder or schema that is missing. */
export async function loadDecoders(
  options: DecodingOptions,
  onNote: (text: string) => void,
): Promise<DecodersOf | undefined> {
  const create = (
    name: string | undefined,
    schema: string | undefined,
  ): Promise<DecoderFactory> | undefined =>
    typeof name !== 'string'
      ? undefined
      : decoderOf(name, { schema, registry: options.schemaRegistry, onNote })
  const key = await create(options.keyDecoder, options.keySchema)
  const value = await create(options.valueDecoder, options.valueSchema)
  if (key === undefined && value === undefined) return undefined
  return (source) => ({ key: key?.(source), value: value?.(source) })
}

/** {@link loadDecoders} for sources of records. */
export async function decodingOf(
  options: DecodingOptions,
  onNote: (text: string) => void,
): Promise<Decoding> {
  const decodersOf = await loadDecoders(options, onNote)
  if (decodersOf === undefined) return (sources) => sources
  return (sources) => sources.map((source) => decodedSource(source, decodersOf(source)))
}
