import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { DECODERS } from '../../formats/decode/named-decoders.ts'
import { type DecodingOptions, withPartDecoders } from '../../formats/decode/decoding.ts'

/**
 * The flags that say how keys, values and headers are decoded, and where their schemas are. A
 * command spreads them into its `flags`.
 */
export const decoderFlags = {
  'value-decoder': Flags.string({
    summary: `Decode values: ${DECODERS.join(', ')}, or a module's path.`,
    helpValue: 'NAME',
    helpGroup: 'FORMAT',
  }),
  'key-decoder': Flags.string({
    summary:
      'Decode keys likewise; those of Kafka Streams with window:NAME, window-store:NAME or session:NAME.',
    helpValue: 'NAME',
    helpGroup: 'FORMAT',
  }),
  'header-decoder': Flags.string({
    summary: 'Decode the values of this header likewise; repeatable.',
    helpValue: 'NAME=DECODER',
    helpGroup: 'FORMAT',
    multiple: true,
    multipleNonGreedy: true,
  }),
  'value-schema': Flags.string({
    summary:
      'Decode values by this schema: a file, a directory with a file for each id, or _schemas-0.',
    helpValue: 'PATH',
    helpGroup: 'FORMAT',
  }),
  'key-schema': Flags.string({
    summary: 'Decode keys by the schema in this file or directory.',
    helpValue: 'PATH',
    helpGroup: 'FORMAT',
  }),
  'schema-registry': Flags.string({
    summary: "Decode by the schemas of this registry (Confluent's REST API).",
    helpValue: 'URL',
    helpGroup: 'FORMAT',
  }),
  // A command that can also read a cluster replaces this flag with that of `clusterFlags`.
  'command-config': Flags.string({
    summary: "Take the registry's login from this client.properties.",
    helpValue: 'FILE',
    helpGroup: 'FORMAT',
    dependsOn: ['schema-registry'],
  }),
}

export interface DecoderFlags {
  readonly decoder?: string | undefined
  readonly 'header-decoder'?: readonly string[] | undefined
  readonly 'value-decoder'?: string | undefined
  readonly 'key-decoder'?: string | undefined
  readonly 'value-schema'?: string | undefined
  readonly 'key-schema'?: string | undefined
  readonly 'schema-registry'?: string | undefined
  readonly 'command-config'?: string | undefined
}

export function decodingOptionsOf(flags: DecoderFlags): DecodingOptions {
  const headers = flags['header-decoder']?.map(parseHeaderDecoder)
  return withPartDecoders({
    decoder: flags.decoder,
    valueDecoder: flags['value-decoder'],
    keyDecoder: flags['key-decoder'],
    headerDecoders: headers && Object.fromEntries(headers),
    valueSchema: flags['value-schema'],
    keySchema: flags['key-schema'],
    schemaRegistry: flags['schema-registry'],
    loginFile: flags['command-config'],
  })
}

function parseHeaderDecoder(text: string): [name: string, decoder: string] {
  const at = text.indexOf('=')
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)]
  throw new InvalidArgumentError(`--header-decoder takes NAME=DECODER, not "${text}"`, {
    hint: 'write kafka_dlt-original-offset=long, for example',
  })
}
