import { readsSchemas } from '../../read/latest/key-schemas.ts'
import { decoderOfSchemas } from './schemas/schema-type.ts'

/** The options of decoding that decide which decoders are used. */
interface DecoderChoices {
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly decoder?: string | undefined
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
  readonly keySchema?: string | undefined
  readonly valueSchema?: string | undefined
  readonly schemaRegistry?: string | undefined
}

/**
 * Returns the options with a decoder filled in for keys or values that have a schema but no
 * decoder. `schemaRegistry` implies the decoder `schema` for both, unless the user has named a
 * decoder for values, or another decoder that uses schemas.
 */
export function withImpliedDecoders<O extends DecoderChoices>(options: O): O {
  const { keyDecoder, valueDecoder, decoder = 'auto', headerDecoders = {} } = options
  const isRegistryForAll =
    options.schemaRegistry !== undefined &&
    decoder === 'auto' &&
    valueDecoder === undefined &&
    ![keyDecoder, ...Object.values(headerDecoders)].some(readsSchemas)
  const implied = (path: string | undefined): string | undefined =>
    path !== undefined ? decoderOfSchemas(path) : isRegistryForAll ? 'schema' : undefined
  return {
    ...options,
    keyDecoder: keyDecoder ?? implied(options.keySchema),
    valueDecoder: valueDecoder ?? implied(options.valueSchema),
  }
}
