import { Flags } from '@oclif/core'
import { DECODERS, decoderOf } from '../../operations/decode/decoder.ts'
import { decodedSource, type DecoderFactory } from '../../operations/decode/source.ts'
import type { RecordSource } from '../../operations/read/record-source.ts'
import { printNote } from '../note.ts'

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

/** Makes sources decode as the flags say. Throws InvalidArgumentError for a decoder or schema that is missing. */
export async function decodingOf(
  flags: DecoderFlags,
): Promise<(sources: readonly RecordSource[]) => readonly RecordSource[]> {
  const registry = flags['schema-registry']
  const create = (
    name: string | undefined,
    schema: string | undefined,
  ): Promise<DecoderFactory> | undefined =>
    name === undefined ? undefined : decoderOf(name, { schema, registry, onNote: printNote })
  const key = await create(flags['key-decoder'], flags['key-schema'])
  const value = await create(flags['value-decoder'], flags['value-schema'])
  if (key === undefined && value === undefined) return (sources) => sources
  return (sources) =>
    sources.map((source) => decodedSource(source, { key: key?.(source), value: value?.(source) }))
}
