import { readsSchemas } from '../../sources/read/key-schemas.ts'
import { decoderOfSchemas } from './schema-type.ts'

/** The options of decoding that decide which decoders are used. */
interface Given {
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly decoder?: string | undefined
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
  readonly keySchema?: string | undefined
  readonly valueSchema?: string | undefined
  readonly schemaRegistry?: string | undefined
}

/**
 * Gives keys and values that have a schema but no decoder the one that their schema needs. A registry has the schemas of both, unless
 * it was given for a decoder that the user has named.
 */
export function withImpliedDecoders<O extends Given>(options: O): O {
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
