/**
 * The entry point of decoding for commands and the library. It loads the decoders that the options
 * name, and returns the functions with which a read wraps its record sources. A "part" is the key
 * or the value of a record, or here also a header.
 */
import { basename } from 'node:path'
import { findFile } from '../../base/platform/file-identity.ts'
import type { Decoding, DecodingMessage } from '../../read/decoding.ts'
import { readsSchemas } from '../../read/latest/key-schemas.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import {
  findBinaryKeys,
  findDeclaredType,
  type FindDeclaredType,
  findTypeOfEnds,
  type PartDecoder,
} from './types/declared-types.ts'
import { decoderOf, findDecoderModule } from './named-decoders.ts'
import { namesSchema } from './schemas/ids.ts'
import { decoderHint, keepsText } from './decoder-hint.ts'
import { DecoderCache } from './decoder-cache.ts'
import { withImpliedDecoders } from './implied-decoders.ts'
import { keyIdentityOf } from './key-identity.ts'
import { MIRROR_MAKER_DECODERS } from './mirror-maker.ts'
import { decodedSource, type DecoderFactory } from './decoded-source.ts'
import type { PartitionDecoders } from './record-decoder.ts'
import { findDebeziumTableWrapper } from './connect/debezium-table.ts'
import { truncationCheck } from './connect/debezium-truncations.ts'
import type { Part } from './part.ts'

/**
 * The options that choose how keys and values are decoded. Their names are those of the flags of
 * `kafkats read`.
 */
export interface DecodingOptions {
  /**
   * The decoder of values: `json`, `string`, `int`, `long`, `double`, `uuid`, `hex`, `avro`,
   * `protobuf`, `json-schema`, `schema`, `connect`, `debezium`, `checkpoints`, `offset-syncs`,
   * `heartbeats`, or the path of a module. The default is the decoder that `valueSchema` or
   * `schemaRegistry` needs.
   */
  readonly valueDecoder?: string | undefined
  /**
   * The decoder of keys, with the same choices as `valueDecoder`. For the windowed keys of Kafka
   * Streams, put `window:`, `window-store:` or `session:` in front.
   */
  readonly keyDecoder?: string | undefined
  /**
   * One decoder for both keys and values: `debezium`, or MirrorMaker's `checkpoints`,
   * `offset-syncs` or `heartbeats`.
   */
  readonly decoder?: string | undefined
  /**
   * The decoders of headers, keyed by the header's name. The values of these headers are returned
   * as text.
   */
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
  /**
   * The schema of the values: a file, a directory with a file for each id, or a partition directory
   * `_schemas-0`. The default is the topic `_schemas` beside the partition that is read.
   */
  readonly valueSchema?: string | undefined
  readonly keySchema?: string | undefined
  /** The URL of a schema registry, or the comma-separated URLs of its servers. */
  readonly schemaRegistry?: string | undefined
  /**
   * The file of `--command-config`, which may have the registry's login.
   * @internal
   */
  readonly loginFile?: string | undefined
  /** @internal The flag that names that file, for hints. */
  readonly loginFlag?: string | undefined
}

/** The choices of `decoder` that name the decoder of both keys and values. */
export const PAIR_DECODERS = [...MIRROR_MAKER_DECODERS, 'debezium'] as const

export type PairDecoder = (typeof PAIR_DECODERS)[number]

export function isPairDecoder(name: string | undefined): name is PairDecoder {
  return PAIR_DECODERS.some((each) => each === name)
}

/**
 * Returns the options with `keyDecoder` and `valueDecoder` filled in, from `decoder` if that covers
 * both, and otherwise from the schemas that are given.
 */
export function withPartDecoders<O extends DecodingOptions>(options: O): O {
  const { decoder, keyDecoder = decoder, valueDecoder = decoder } = options
  return isPairDecoder(decoder)
    ? { ...options, decoder: undefined, keyDecoder, valueDecoder }
    : withImpliedDecoders(options)
}

/**
 * A `Decoding` that can also find the column types for an export
 * (formats/decode/types/declared-types.ts).
 */
export interface TypedDecoding extends Decoding {
  /** @param stored the partitions with all their records, before any selection */
  readonly declaredTypes: (stored: readonly PartitionSource[]) => FindDeclaredType
}

/**
 * Returns the decoders for a partition. They depend on the partition because its schemas may be
 * stored beside it.
 */
export type DecodersOf = (source: Parameters<DecoderFactory>[0]) => PartitionDecoders

/**
 * Loads the decoders that the options name, or returns undefined if they name none. Throws
 * InvalidArgumentError for a missing decoder or schema.
 */
export function loadDecoders(
  options: DecodingOptions,
  onNote: (text: string) => void,
): Promise<DecodersOf | undefined> {
  return decodersWith(options, new DecoderCache(onNote))
}

function factoryOf(
  options: DecodingOptions,
  cache: DecoderCache,
  part: string,
  name: string | undefined,
): Promise<DecoderFactory> | undefined {
  if (typeof name !== 'string') return undefined
  const { keySchema = findSharedSchemas(options), valueSchema, schemaRegistry, loginFile } = options
  const schema = part === 'key' ? keySchema : part === 'value' ? valueSchema : undefined
  return decoderOf(name, {
    schema,
    registry: schemaRegistry,
    loginFile,
    loginFlag: options.loginFlag,
    cache: cache.of(part),
  })
}

async function decodersWith(
  options: DecodingOptions,
  cache: DecoderCache,
): Promise<(DecodersOf & Record<Part, DecoderFactory | undefined>) | undefined> {
  const key = await factoryOf(options, cache, 'key', options.keyDecoder)
  const value = await factoryOf(options, cache, 'value', options.valueDecoder)
  const headers: [string, DecoderFactory][] = []
  for (const [name, decoder] of Object.entries(options.headerDecoders ?? {})) {
    const factory = await factoryOf(options, cache, `header ${name}`, decoder)
    if (factory !== undefined) headers.push([name, factory])
  }
  if (key === undefined && value === undefined && headers.length === 0) return undefined
  const namesJson = { key: nameJsonOf(options, 'key'), value: nameJsonOf(options, 'value') }
  const decodersOf: DecodersOf = (source) => ({
    namesJson,
    key: key?.(source),
    value: value?.(source),
    headers:
      headers.length === 0 ? undefined : new Map(headers.map(([name, of]) => [name, of(source)])),
  })
  return Object.assign(decodersOf, { key, value })
}

/**
 * Returns the member `keyDecoder` or `valueDecoder` for a record's JSON, or undefined if the
 * decoder keeps the stored bytes. The member prevents an import from mistaking the decoded text for
 * the original bytes.
 */
function nameJsonOf(options: DecodingOptions, part: Part): string | undefined {
  const name = basename(options[`${part}Decoder`] ?? 'json').toLowerCase()
  const keepsBytes = /^(?:json|string|uuid|(?:json.?)?schema)$/.test(name)
  return keepsBytes ? undefined : `,"${part}Decoder":${JSON.stringify(name)}`
}

/**
 * Returns `valueSchema` if the keys should use it too. `debezium` decodes keys and values with one
 * flag, so one directory of schemas serves both.
 */
function findSharedSchemas({
  keyDecoder,
  valueSchema,
  schemaRegistry,
}: DecodingOptions): string | undefined {
  if (keyDecoder !== 'debezium' || valueSchema === undefined || schemaRegistry) return undefined
  return findFile(valueSchema)?.isDirectory() ? valueSchema : undefined
}

/**
 * Loads the decoders as {@link loadDecoders} does, and returns the functions that apply them to
 * record sources.
 */
export function decodingOf(
  options: DecodingOptions,
  onNote: (text: string) => void,
): Promise<TypedDecoding> {
  return decodingWith(options, new DecoderCache(onNote))
}

/**
 * Recreates the decoding in a worker thread, from the options and the cached state that the main
 * thread has sent.
 */
export function workerDecoding({ options, cache }: DecodingMessage): Promise<Decoding> {
  return decodingWith(options, new DecoderCache(undefined, cache))
}

/** Returns the paths of the user's decoder modules. */
export function decoderModules({
  keyDecoder,
  valueDecoder,
  headerDecoders,
}: DecodingOptions): string[] {
  return [keyDecoder, valueDecoder, ...Object.values(headerDecoders ?? {})]
    .filter((name) => typeof name === 'string')
    .flatMap((name) => findDecoderModule(name) ?? [])
}

async function decodingWith(options: DecodingOptions, cache: DecoderCache): Promise<TypedDecoding> {
  const decodersOf = await decodersWith(options, cache)
  const { keyDecoder, valueDecoder, headerDecoders, keySchema, valueSchema, schemaRegistry } =
    options
  const workerOptions = {
    keyDecoder,
    valueDecoder,
    headerDecoders,
    keySchema,
    valueSchema,
    schemaRegistry,
  }
  const withDecoded = (part: Part) => (source: PartitionSource) =>
    decodedSource(source, { [part]: decodersOf?.(source)[part] }, { needsKeys: true })
  const hasKeySchemas = readsSchemas(keyDecoder) || decoderModules({ keyDecoder }).length > 0
  return {
    // This is what worker threads need to create the same decoders. There is none if a decoder is
    // the user's module.
    message:
      decoderModules(options).length > 0
        ? undefined
        : { options: workerOptions, cache: cache.entries },
    keyDecoder,
    decoded: (sources) =>
      decodersOf ? sources.map((source) => decodedSource(source, decodersOf(source))) : sources,
    // This and `newTableCheck` make `--latest-per-key` on a Debezium topic match the database
    // table.
    withoutDeleted: findDebeziumTableWrapper(valueDecoder, cache.note),
    newTableCheck:
      String(valueDecoder).toLowerCase() === 'debezium'
        ? () => truncationCheck(withDecoded('value'))
        : undefined,
    // The same key has other bytes under another schema, so `--latest-per-key` compares such keys
    // after decoding.
    decodedKeys: hasKeySchemas
      ? { decoded: withDecoded('key'), identityOf: keyIdentityOf }
      : undefined,
    needsValueDecoder: keepsText(valueDecoder)
      ? ({ value, headers }) => value !== null && namesSchema(value, { headers, part: 'value' })
      : undefined,
    declaredTypes:
      (stored) =>
      // `seen` has the schemas of the first selected records. `needsOtherValues` asks for a type
      // from the records at the ends of the log if there is no schema.
      async ({ seen, needsOtherValues }) => {
        const [name, factory] = [options[`${seen.part}Decoder`], decodersOf?.[seen.part]]
        // Without a decoder, the only question is whether the keys need a column of bytes.
        if (!name || !factory) return seen.part === 'key' ? findBinaryKeys(stored) : undefined
        const createSilent = async (): ReturnType<PartDecoder['createSilent']> =>
          factoryOf(options, cache.silentCopy(), seen.part, name)
        // The type of plain JSON, or of a module's results, can only be inferred from values.
        const mayDeclare = findDecoderModule(name) === undefined && !/^json$/i.test(name)
        const decoder = { factory, hasSchemas: readsSchemas(name), createSilent }
        const declared = mayDeclare ? await findDeclaredType(stored, decoder, seen) : undefined
        // `json-schema` may find no schema, and then reads plain JSON.
        const lacksSchema = !mayDeclare || (declared === undefined && decoder.hasSchemas)
        const silentFactory = lacksSchema && needsOtherValues ? await createSilent() : undefined
        return silentFactory ? findTypeOfEnds(stored, silentFactory, seen.part) : declared
      },
    hintFor: (record, filter) => decoderHint(record, filter, options),
  }
}
