import { basename } from 'node:path'
import { findFile } from '../../base/platform/file-identity.ts'
import type { Decoding, DecodingMessage } from '../../sources/read/decoding.ts'
import { readsSchemas } from '../../sources/read/key-schemas.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import {
  findBinaryKeys,
  findDeclaredType,
  type FindDeclaredType,
  findTypeOfEnds,
  type PartDecoder,
} from './declared-types.ts'
import { decoderOf, findDecoderModule } from './decoder.ts'
import { namesSchema } from './schema-ids.ts'
import { decoderHint, keepsText } from './decoder-hint.ts'
import { DecoderFindings } from './findings.ts'
import { withImpliedDecoders } from './implied-decoders.ts'
import { keyIdentityOf } from './key-identity.ts'
import { MIRROR_MAKER_DECODERS } from './mirror-maker.ts'
import { decodedSource, type DecoderFactory } from './source.ts'
import type { Decoders } from './record-decoder.ts'
import { findTableSources } from './table-source.ts'
import { truncationCheck } from './truncations.ts'

/** How keys and values are decoded. The names are those of the flags of `kafkats read`. */
export interface DecodingOptions {
  /**
   * `json`, `string`, `int`, `long`, `double`, `uuid`, `hex`, `avro`, `protobuf`, `json-schema`,
   * `schema`, `connect`, `debezium`, `checkpoints`, `offset-syncs`, `heartbeats`, or the path of a module.
   * By default it is the one that `valueSchema` or `schemaRegistry` needs.
   */
  readonly valueDecoder?: string | undefined
  /** The same, and for Kafka Streams with `window:`, `window-store:` or `session:` in front. */
  readonly keyDecoder?: string | undefined
  /** For keys and values alike: `debezium`, or MirrorMaker's `checkpoints`, `offset-syncs` or `heartbeats`. */
  readonly decoder?: string | undefined
  /** Decoders by the names of headers, whose values then come as text. */
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
  /** A file, a directory with a file for each id, or `_schemas-0`; by default the topic `_schemas` beside the partition. */
  readonly valueSchema?: string | undefined
  readonly keySchema?: string | undefined
  /** The URL of a registry to ask for schemas, or those of its servers with commas between them. */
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

/** Names the decoders of keys and values that such a `decoder` stands for, or that their schemas need. */
export function withPartDecoders<O extends DecodingOptions>(options: O): O {
  const { decoder, keyDecoder = decoder, valueDecoder = decoder } = options
  return isPairDecoder(decoder)
    ? { ...options, decoder: undefined, keyDecoder, valueDecoder }
    : withImpliedDecoders(options)
}

type Part = 'key' | 'value'

export interface TypedDecoding extends Decoding {
  /** @param stored the partitions before any record is chosen */
  readonly declaredTypes: (stored: readonly RecordSource[]) => FindDeclaredType
}

/** Gives the decoders of a partition, whose schemas may lie beside it. */
export type DecodersOf = (source: Parameters<DecoderFactory>[0]) => Decoders

/** Undefined if none is named. Throws InvalidArgumentError for a decoder or schema that is missing. */
export function loadDecoders(
  options: DecodingOptions,
  onNote: (text: string) => void,
): Promise<DecodersOf | undefined> {
  return decodersWith(options, new DecoderFindings(onNote))
}

function factoryOf(
  options: DecodingOptions,
  findings: DecoderFindings,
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
    findings: findings.of(part),
  })
}

async function decodersWith(
  options: DecodingOptions,
  findings: DecoderFindings,
): Promise<(DecodersOf & Record<Part, DecoderFactory | undefined>) | undefined> {
  const key = await factoryOf(options, findings, 'key', options.keyDecoder)
  const value = await factoryOf(options, findings, 'value', options.valueDecoder)
  const headers: [string, DecoderFactory][] = []
  for (const [name, decoder] of Object.entries(options.headerDecoders ?? {})) {
    const factory = await factoryOf(options, findings, `header ${name}`, decoder)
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

/** A row names a decoder that changes the bytes, so that an import does not take its text for them. */
function nameJsonOf(options: DecodingOptions, part: Part): string | undefined {
  const name = basename(options[`${part}Decoder`] ?? 'json').toLowerCase()
  const keepsBytes = /^(?:json|string|uuid|(?:json.?)?schema)$/.test(name)
  return keepsBytes ? undefined : `,"${part}Decoder":${JSON.stringify(name)}`
}

/** One flag decodes both parts with `debezium`, so a directory of schemas serves both too. */
function findSharedSchemas({
  keyDecoder,
  valueSchema,
  schemaRegistry,
}: DecodingOptions): string | undefined {
  if (keyDecoder !== 'debezium' || valueSchema === undefined || schemaRegistry) return undefined
  return findFile(valueSchema)?.isDirectory() ? valueSchema : undefined
}

/** {@link loadDecoders} for sources of records. */
export function decodingOf(
  options: DecodingOptions,
  onNote: (text: string) => void,
): Promise<TypedDecoding> {
  return decodingWith(options, new DecoderFindings(onNote))
}

/** The decoders of a worker. */
export function copiedDecoding({ options, findings }: DecodingMessage): Promise<Decoding> {
  return decodingWith(options, new DecoderFindings(undefined, findings))
}

/** The paths of the user's own decoders. */
export function decoderModules({
  keyDecoder,
  valueDecoder,
  headerDecoders,
}: DecodingOptions): string[] {
  return [keyDecoder, valueDecoder, ...Object.values(headerDecoders ?? {})]
    .filter((name) => typeof name === 'string')
    .flatMap((name) => findDecoderModule(name) ?? [])
}

async function decodingWith(
  options: DecodingOptions,
  findings: DecoderFindings,
): Promise<TypedDecoding> {
  const decodersOf = await decodersWith(options, findings)
  const { keyDecoder, valueDecoder, headerDecoders, keySchema, valueSchema, schemaRegistry } =
    options
  const plain = { keyDecoder, valueDecoder, headerDecoders, keySchema, valueSchema, schemaRegistry }
  const withDecoded = (part: Part) => (source: RecordSource) =>
    decodedSource(source, { [part]: decodersOf?.(source)[part] }, { needsKeys: true })
  const hasKeySchemas = readsSchemas(keyDecoder) || decoderModules({ keyDecoder }).length > 0
  return {
    message:
      decoderModules(options).length > 0
        ? undefined
        : { options: plain, findings: findings.entries },
    keyDecoder,
    decoded: (sources) =>
      decodersOf ? sources.map((source) => decodedSource(source, decodersOf(source))) : sources,
    withoutDeleted: findTableSources(valueDecoder, findings.note),
    newTableCheck:
      String(valueDecoder).toLowerCase() === 'debezium'
        ? () => truncationCheck(withDecoded('value'))
        : undefined,
    decodedKeys: hasKeySchemas
      ? { decoded: withDecoded('key'), identityOf: keyIdentityOf }
      : undefined,
    needsValueDecoder: keepsText(valueDecoder)
      ? ({ value, headers }) => value !== null && namesSchema(value, { headers, part: 'value' })
      : undefined,
    declaredTypes:
      (stored) =>
      async ({ met, needsOtherValues }) => {
        const [name, factory] = [options[`${met.part}Decoder`], decodersOf?.[met.part]]
        if (!name || !factory) return met.part === 'key' ? findBinaryKeys(stored) : undefined
        const aside = async (): ReturnType<PartDecoder['aside']> =>
          factoryOf(options, findings.aside(), met.part, name)
        // Only values tell what plain JSON or a module gives.
        const mayDeclare = findDecoderModule(name) === undefined && !/^json$/i.test(name)
        const decoder = { factory, hasSchemas: readsSchemas(name), aside }
        const declared = mayDeclare ? await findDeclaredType(stored, decoder, met) : undefined
        // `json-schema` may find no schema, and then reads plain JSON.
        const lacksSchema = !mayDeclare || (declared === undefined && decoder.hasSchemas)
        const other = lacksSchema && needsOtherValues ? await aside() : undefined
        return other ? findTypeOfEnds(stored, other, met.part) : declared
      },
    hintFor: (record, filter) => decoderHint(record, filter, options),
  }
}
