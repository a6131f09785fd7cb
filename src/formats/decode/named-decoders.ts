/**
 * Resolves the name that `--key-decoder` or `--value-decoder` gives to a built-in decoder or to the
 * user's module. A decoder that has `findPlanRule` can hand further records to a faster decoder in
 * WebAssembly. That follows a plan, which is a compiled schema, and a rule says which records the
 * plan applies to (src/formats/decode/loop/plan.ts).
 */
import { isUtf8 } from 'node:buffer'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { findFile } from '../../base/platform/file-identity.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { OPEN_OBJECT } from '../../base/text/json-scan.ts'
import { type ColumnType, TypedValue } from './types/column-type.ts'
import { isGuid, unframe } from './schemas/framing.ts'
import { hasGlueHeader, unframeGlue } from './schemas/glue.ts'
import { decodeJson, JsonValue } from './json-text.ts'
import { MIRROR_MAKER_DECODERS, readMirrorMaker } from './mirror-maker.ts'
import { alwaysPlan, findFramedRule, planOfSchema } from './loop/plan-choice.ts'
import { type FindPlanRule, type Plan, PlannedValue } from './loop/plan.ts'
import { namesSchema } from './schemas/ids.ts'
import { WINDOW_KINDS, windowedDecoder } from './windowed-key.ts'
import { subjectTypes } from './types/subject-types.ts'
import type { DecoderOptions, SchemaLocations } from './schemas/locations.ts'
import type { Decoder, DecoderContext, DecoderFactory } from './decoded-source.ts'
import { nameLike } from '../../base/text/name-like.ts'

/**
 * The names of the built-in decoders. The simple ones follow Kafka's serializers: numbers are
 * big-endian, and a UUID is its text or 16 bytes. `avro`, `protobuf` and `json-schema` read the
 * formats of Confluent's Schema Registry, with or without a registry. `schema` chooses among those
 * three by each record's schema.
 */
export const DECODERS = [
  'json',
  'string',
  'int',
  'long',
  'double',
  'uuid',
  'hex',
  'avro',
  'protobuf',
  'json-schema',
  'schema',
  'connect',
  'debezium',
  ...MIRROR_MAKER_DECODERS,
] as const

interface DecoderModule {
  readonly default?: (bytes: Buffer, context: DecoderContext) => unknown
}

type DecoderName = (typeof DECODERS)[number]

const JSON_PLAN: Plan = { root: { kind: 'whole json' } }
const TEXT: ColumnType = { kind: 'string' }
const TEXT_PLAN: Plan = { root: { kind: 'whole text' }, type: TEXT }

/** The plans of the schemaless decoders whose work can be done in WebAssembly. */
const PLANS: Readonly<Partial<Record<DecoderName, FindPlanRule>>> = {
  json: alwaysPlan(JSON_PLAN),
  string: alwaysPlan(TEXT_PLAN),
  int: alwaysPlan({ root: { kind: 'whole int' }, type: { kind: 'int' } }),
  long: alwaysPlan({ root: { kind: 'whole long' }, type: { kind: 'long' } }),
  'json-schema': (_, bytes, ...rest) =>
    findFramedRule(JSON_PLAN, bytes.length - unframe(bytes, ...rest).bytes.length, bytes, ...rest),
}

/**
 * Returns the factory of a decoder. `name` is a built-in name or the path of a module, and may have
 * a window kind before it, as in `session:string`. A path must contain a slash or a dot, and the
 * module's default export is a {@link Decoder}.
 *
 * Throws InvalidArgumentError for an unknown name, a missing schema, or a module that cannot be
 * loaded.
 */
export async function decoderOf(name: string, options: DecoderOptions): Promise<DecoderFactory> {
  const [prefix = '', ...rest] = name.split(':')
  const kind = nameLike(prefix, WINDOW_KINDS)
  if (kind !== undefined) {
    if (!rest[0]) {
      throw new InvalidArgumentError(`the decoder ${kind} needs that of the key inside it`, {
        hint: `write ${kind}:string, for example`,
      })
    }
    const inner = await decoderOf(rest.join(':'), options)
    return (source) => windowedDecoder(kind, inner(source))
  }
  const builtInName = nameLike(name, DECODERS)
  if (builtInName === 'debezium') return debeziumDecoders(options)
  if (builtInName === 'schema') return anySchemaDecoders(options)
  if (builtInName === 'avro' || builtInName === 'protobuf') {
    return (await import('./schema-decoders.ts')).schemaDecoders(builtInName, options)
  }
  const decoder =
    builtInName === undefined
      ? await loadDecoderModule(name)
      : Object.assign(await builtIn(builtInName), { findPlanRule: PLANS[builtInName] })
  if (builtInName !== 'json-schema') return () => decoder
  return Object.assign(() => decoder, { typesOf: jsonSchemaTypes(options) })
}

/**
 * Returns `typesOf` for the decoder `json-schema`. Decoding JSON needs no schema, so schemas are
 * looked up only when an export needs its columns.
 */
function jsonSchemaTypes(options: DecoderOptions): NonNullable<DecoderFactory['typesOf']> {
  let locations: SchemaLocations | undefined
  return async (source, subject) => {
    locations ??= await (await import('./schemas/locations.ts')).schemaLocations(options)
    const location = locations.find(source)
    if (location === undefined) return undefined
    const { JSON_SCHEMA } = await import('./types/json-schema-type.ts')
    return subjectTypes(location, subject, JSON_SCHEMA)
  }
}

/**
 * Returns the factory of the decoder `schema`, which decodes each key or value by the schema that
 * it names. A key that names none is read as text, and such a value as JSON, because many topics
 * have text keys or began with plain JSON values.
 */
async function anySchemaDecoders(options: DecoderOptions): Promise<DecoderFactory> {
  const framedOf = await (await import('./schema-decoders.ts')).schemaDecoders(undefined, options)
  // A single schema file serves all records, including those that name no schema.
  if (options.schema !== undefined && findFile(options.schema)?.isDirectory() === false)
    return framedOf
  const findPlanRule: FindPlanRule = (decoded, ...stored) => {
    if (decoded instanceof PlannedValue) return planOfSchema(decoded, ...stored)
    if (decoded instanceof JsonValue) return PLANS['json-schema']?.(decoded, ...stored)
    const isText = decoded instanceof TypedValue && decoded.type === TEXT
    return isText ? findFramedRule(TEXT_PLAN, 0, ...stored) : undefined
  }
  const decoderFor: DecoderFactory = (source) => {
    const framed = framedOf(source)
    const decode: Decoder = (bytes, context, limit) => {
      const { headers, part } = context
      if (namesSchema(bytes, context) || isGuid(unframe(bytes, headers, part).schema ?? ''))
        return framed(bytes, context, limit)
      if (bytes[0] === 0 || !isUtf8(bytes)) throw new InvalidInputError('it names no schema')
      return part === 'key' ? new TypedValue(bytes.toString(), TEXT) : decodeJson(bytes)
    }
    return Object.assign(decode, { findPlanRule })
  }
  return Object.assign(decoderFor, { typesOf: framedOf.typesOf })
}

/**
 * Returns the factory of the decoder `debezium`, which chooses between Avro and Connect's JSON for
 * each key or value. Only Avro needs a source of schemas.
 */
async function debeziumDecoders(options: DecoderOptions): Promise<DecoderFactory> {
  const avroOf = await decoderOf('avro', { ...options, dialect: 'debezium' })
  const json = (await import('./connect/decoder.ts')).connectDecoder('debezium')
  const decoderFor: DecoderFactory = (source) => {
    let avro: Decoder | undefined
    const decode: Decoder = (bytes, context, limit) => {
      const isAvro =
        unframe(bytes, context.headers, context.part).schema !== undefined ||
        hasGlueHeader(bytes) ||
        (options.schema !== undefined && bytes[0] !== OPEN_OBJECT)
      return isAvro ? (avro ??= avroOf(source))(bytes, context, limit) : json(bytes)
    }
    return Object.assign(decode, { findPlanRule: planOfSchema })
  }
  return Object.assign(decoderFor, { typesOf: avroOf.typesOf })
}

/**
 * Returns the path of the module that {@link decoderOf} loads for a name, or undefined for a
 * built-in decoder.
 */
export function findDecoderModule(name: string): string | undefined {
  const [prefix = '', ...rest] = name.split(':')
  if (nameLike(prefix, WINDOW_KINDS) !== undefined) return findDecoderModule(rest.join(':'))
  return nameLike(name, DECODERS) === undefined ? name : undefined
}

async function loadDecoderModule(name: string): Promise<Decoder> {
  if (!/[./\\]/.test(name)) {
    throw new InvalidArgumentError(`"${name}" is not a decoder`, {
      hint: `choose one of ${DECODERS.join(', ')}, window:NAME, window-store:NAME, session:NAME, or give the path of a module`,
    })
  }
  try {
    const { default: decode } = (await import(pathToFileURL(resolve(name)).href)) as DecoderModule
    if (typeof decode === 'function') return (bytes, context) => decode(bytes, context)
  } catch (error) {
    throwIfMachineFailure(error)
    throw new InvalidArgumentError(`${name} cannot be loaded: ${messageOf(error)}`, {
      file: name,
      cause: error,
    })
  }
  throw new InvalidArgumentError(`${name} has no function as its default export`, {
    file: name,
    hint: 'write export default (bytes, { topic, part, headers }) => value',
  })
}

async function builtIn(
  name: Exclude<DecoderName, 'avro' | 'protobuf' | 'schema' | 'debezium'>,
): Promise<Decoder> {
  switch (name) {
    case 'json':
      return (bytes) => decodeJson(bytes)
    case 'string':
      return (bytes) => bytes.toString()
    case 'hex':
      return (bytes) => bytes.toString('hex')
    case 'int':
      return (bytes) => new TypedValue(requireSize(bytes, 4).readInt32BE(), { kind: 'int' })
    case 'long':
      return (bytes) => new TypedValue(requireSize(bytes, 8).readBigInt64BE(), { kind: 'long' })
    case 'double':
      return (bytes) => new TypedValue(requireSize(bytes, 8).readDoubleBE(), { kind: 'double' })
    case 'uuid':
      return uuidOf
    case 'json-schema':
      return (bytes, context, limit) => {
        const framed = hasGlueHeader(bytes)
          ? unframeGlue(bytes, limit)
          : unframe(bytes, context.headers, context.part)
        context.schemaId = framed.schema
        return decodeJson(framed.bytes)
      }
    case 'connect':
      return (await import('./connect/decoder.ts')).connectDecoder(name)
    default:
      return (bytes, { part }) => readMirrorMaker(name, part, bytes)
  }
}

function requireSize(bytes: Buffer, size: number): Buffer {
  if (bytes.length === size) return bytes
  throw new InvalidInputError(`it has ${bytes.length} bytes, not ${size}`)
}

function uuidOf(bytes: Buffer): string {
  const text = bytes.length === 16 ? bytes.toString('hex') : bytes.toString().replaceAll('-', '')
  const parts = /^([\da-f]{8})([\da-f]{4})([\da-f]{4})([\da-f]{4})([\da-f]{12})$/i.exec(text)
  if (parts === null) throw new InvalidInputError('it is not a UUID')
  return parts.slice(1).join('-').toLowerCase()
}
