import { Flags } from '@oclif/core'
import { DECODERS } from '../../formats/decode/decoder.ts'
import type { DecodingOptions } from '../../formats/decode/decoding.ts'

/** How keys and values are decoded; spread them into `flags`. */
export const decoderFlags = {
  'value-decoder': Flags.string({
    summary: `Decode values: ${DECODERS.join(', ')}, or a module's path.`,
    helpValue: 'NAME',
    helpGroup: 'FORMAT',
  }),
  'key-decoder': Flags.string({
    summary: 'Decode keys likewise.',
    helpValue: 'NAME',
    helpGroup: 'FORMAT',
  }),
  'value-schema': Flags.string({
    summary: 'Schema of values: a file, a directory with a file for each id, or _schemas-0.',
    helpValue: 'PATH',
    helpGroup: 'FORMAT',
    dependsOn: ['value-decoder'],
  }),
  'key-schema': Flags.string({
    summary: 'Read the schema of keys from this file or directory.',
    helpValue: 'PATH',
    helpGroup: 'FORMAT',
    dependsOn: ['key-decoder'],
  }),
  'schema-registry': Flags.string({
    summary: "Ask this registry for schemas (Confluent's REST API).",
    helpValue: 'URL',
    helpGroup: 'FORMAT',
  }),
}

interface DecoderFlags {
  readonly 'value-decoder'?: string | undefined
  readonly 'key-decoder'?: string | undefined
  readonly 'value-schema'?: string | undefined
  readonly 'key-schema'?: string | undefined
  readonly 'schema-registry'?: string | undefined
}

export function decodersOf(flags: DecoderFlags): DecodingOptions {
  return {
    valueDecoder: flags['value-decoder'],
    keyDecoder: flags['key-decoder'],
    valueSchema: flags['value-schema'],
    keySchema: flags['key-schema'],
    schemaRegistry: flags['schema-registry'],
  }
}
