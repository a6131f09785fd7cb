/**
 * Creates the decoders that need a schema: `avro`, `protobuf` and `schema`. They remove the framing
 * that names a record's schema, fetch that schema from a file, a registry or the topic `_schemas`,
 * and compile it once.
 */
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { SCHEMAS_PARTITION } from '../../kafka/internal-topics/internal-topics.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { avroColumnType, avroDecoder } from './avro/decoder.ts'
import type { NoteOnce } from './decoder-cache.ts'
import { type FramedBytes, isGuid, unframe } from './schemas/framing.ts'
import { hasGlueHeader, unframeGlue } from './schemas/glue.ts'
import { decodeJson } from './json-text.ts'
import type { Dialect } from './types/logical-types.ts'
import { planOfSchema } from './loop/plan-choice.ts'
import { protobufTypes } from './protobuf/decoder.ts'
import { framedProtobufDecoder } from './protobuf/framing.ts'
import { NoSchemasError } from './schemas/errors.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'
import { secondIdCheck } from './schemas/ids.ts'
import { type DecoderOptions, type SchemaLocation, schemaLocations } from './schemas/locations.ts'
import { schemaTypeOf } from './schemas/schema-type.ts'
import { type SchemaFormat, subjectTypes } from './types/subject-types.ts'
import type { Decoder, DecoderFactory } from './decoded-source.ts'

/**
 * Decodes a key or value with one compiled schema. `whole` is the stored bytes, including any
 * framing.
 */
type Decode = (framed: FramedBytes, whole: Buffer) => unknown
type Compile = (schema: Schema, onNote: NoteOnce) => Promise<Decode>

/**
 * Returns the factory of the decoders for Avro or Protobuf. If `format` is undefined, each schema's
 * own type decides. Throws InvalidArgumentError for a schema that is missing or cannot be used.
 */
export async function schemaDecoders(
  format: 'avro' | 'protobuf' | undefined,
  options: DecoderOptions,
): Promise<DecoderFactory> {
  const { schema, dialect } = options
  const [path, message] = format === 'protobuf' ? (schema?.split('#') ?? []) : [schema]
  const type = format && (format === 'avro' ? 'AVRO' : 'PROTOBUF')
  const compile: Compile = async (found, onNote) => {
    const schemaType = type ?? schemaTypeOf(found)
    if (found.type !== undefined && found.type !== schemaType) {
      throw new InvalidInputError(
        `its schema is ${found.type}, and the decoder is ${format ?? 'schema'}`,
      )
    }
    if (schemaType === 'JSON') return ({ bytes }) => decodeJson(bytes)
    return schemaType === 'AVRO'
      ? avro(found, dialect)
      : framedProtobufDecoder(found, message, onNote)
  }
  const locations = await schemaLocations({ ...options, schema: path }, message)
  const decoders = new Map<SchemaLocation, Decoder>()
  const { given } = locations
  if (given?.file !== undefined)
    decoders.set(given, await decoderOfFile(format ?? 'avro', given.file, given, compile))
  const decoderFor: DecoderFactory = (source) => {
    const location = locations.find(source)
    if (location === undefined) {
      throw new NoSchemasError(`the decoder ${dialect ?? format ?? 'schema'} needs a schema`, {
        hint: `give --value-schema or --key-schema with a file or a directory, or --schema-registry URL; a log directory that holds ${SCHEMAS_PARTITION} needs neither`,
      })
    }
    const decoder = decoders.get(location) ?? decoderById(location, compile)
    decoders.set(location, decoder)
    return Object.assign(decoder, { findPlanRule: planOfSchema })
  }
  const types: SchemaFormat = {
    type,
    typesOf: async (found, seen) => {
      const schemaType = type ?? schemaTypeOf(found)
      if (schemaType === 'AVRO')
        return [await withLenientAvro(found, (it) => avroColumnType(it, dialect))]
      if (schemaType === 'PROTOBUF') return protobufTypes(found, message, seen.messages)
      return (await import('./types/json-schema-type.ts')).JSON_SCHEMA.typesOf(found, seen)
    },
  }
  const typesOf: DecoderFactory['typesOf'] = async (source, subject) => {
    const location = locations.find(source)
    return location && subjectTypes(location, subject, types)
  }
  return Object.assign(decoderFor, { typesOf })
}

/**
 * Calls `use` with an Avro schema, and again with its normalized text if it is not strict JSON. An
 * Avro file may have comments, which a registry and `append` accept.
 */
async function withLenientAvro<T>(
  schema: Schema,
  use: (schema: Schema) => T | Promise<T>,
): Promise<T> {
  try {
    return await use(schema)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    const { avroSchema } = await import('../../kafka/schema-types/avro/schema.ts')
    return use({ ...schema, text: avroSchema(schema, schema.references).text() })
  }
}

async function avro(schema: Schema, dialect: Dialect | undefined): Promise<Decode> {
  const decode = await withLenientAvro(schema, (it) => avroDecoder(it, dialect))
  // The second argument says whether the bytes came with Confluent's framing.
  return ({ bytes, schema: id, isGlue }) => decode(bytes, id !== undefined && !isGlue)
}

/**
 * Returns a decoder that looks up each record's schema by its id, and compiles it once. Failures
 * are cached too, so that a registry is not asked again for each record.
 */
function decoderById(
  { schemas: source, cache, readsGlue = false }: SchemaLocation,
  compile: Compile,
): Decoder {
  const compiled = new Map<string, Decode | Promise<Decode>>()
  const load = async (key: string, id: string | undefined, subject: string): Promise<Decode> => {
    const schemaCache = cache.of(key)
    const decode = await compile(
      await schemaCache.schema(() => source(id, subject)),
      schemaCache.note,
    )
    // The function replaces the promise, so that later records need not wait.
    compiled.set(key, decode)
    return decode
  }
  // Most records have the same schema as the previous one, which saves building a key for the map.
  let last: { id: string | undefined; topic: string; part: string; decode: Decode } | undefined
  return (bytes, context, limit) => {
    const { headers, part, topic } = context
    let framed = unframe(bytes, headers, part)
    if (framed.schema === undefined && hasGlueHeader(bytes)) {
      if (!readsGlue)
        throw new InvalidInputError(
          `it has the header of AWS Glue, so give its schema with --${part}-schema`,
        )
      framed = unframeGlue(bytes, limit)
    }
    const id = (context.schemaId = framed.schema)
    if (last?.topic === topic && last.id === id && last.part === part)
      return last.decode(framed, bytes)
    const subject = `${topic}-${part}`
    const key = `${id} ${subject}`
    let decode = compiled.get(key)
    if (decode === undefined) compiled.set(key, (decode = load(key, id, subject)))
    if (!(decode instanceof Promise)) last = { id, topic, part, decode }
    return decode instanceof Promise
      ? decode.then((each) => each(framed, bytes))
      : decode(framed, bytes)
  }
}

/**
 * Returns a decoder that uses one schema file for all records, which may be written with or without
 * a schema id. The schema is compiled at once, so that a mistake in it is not blamed on the
 * records.
 */
async function decoderOfFile(
  format: 'avro' | 'protobuf',
  file: string,
  { schemas: source, cache }: SchemaLocation,
  compile: Compile,
): Promise<Decoder> {
  let decode: Decode
  try {
    decode = await compile(await cache.schema(() => source(undefined, '')), cache.note)
  } catch (cause) {
    throwIfMachineFailure(cause)
    throw new InvalidArgumentError(`${file} cannot be used as a schema: ${messageOf(cause)}`, {
      file,
      cause,
    })
  }
  let isAmbiguityNoted = false
  const decodeAnyFraming: Decoder = (bytes, context, limit) => {
    const { headers, part } = context
    const read = (reading: FramedBytes): unknown => {
      context.schemaId = reading.schema
      return decode(reading, bytes)
    }
    const framed = unframe(bytes, headers, part)
    if (framed.schema === undefined && hasGlueHeader(bytes)) {
      // Avro without any header can begin with the same two bytes.
      const asBare = tryDecode(() => decode(framed, bytes))
      if (asBare === undefined) return read(unframeGlue(bytes, limit))
      if (
        !isAmbiguityNoted &&
        tryDecode(() => decode(unframeGlue(bytes, limit), bytes)) !== undefined
      ) {
        isAmbiguityNoted = true
        cache.note(
          `a ${part} fits ${file} both with and without the header of AWS Glue, and is read without it; for Glue, give --${part}-schema a directory of files that are named by UUID`,
        )
      }
      return asBare
    }
    // There is no prefix, or the id is in a header, so the bytes have only one reading.
    if (framed.schema === undefined || framed.bytes === bytes) return read(framed)
    // Bytes without an id may begin like one, so both readings are tried. A GUID is tried second,
    // because many values begin with its magic byte 1, and few records have a GUID there.
    const bare = { schema: undefined, bytes, indexes: bytes }
    const likely = isGuid(framed.schema) ? bare : framed
    try {
      return read(likely)
    } catch (error) {
      throwIfMachineFailure(error)
      try {
        return read(likely === bare ? framed : bare)
      } catch {
        context.schemaId = likely.schema
        throw error
      }
    }
  }
  const checkId = secondIdCheck(format, file, cache)
  return (bytes, context, limit) => {
    try {
      return decodeAnyFraming(bytes, context, limit)
    } catch (cause) {
      throwIfMachineFailure(cause)
      if (context.schemaId === undefined) throw cause
      throw new InvalidInputError(
        `${messageOf(cause)}; it has the schema id ${context.schemaId}, which may be another schema than ${file}`,
        { cause },
      )
    } finally {
      checkId(context.part, context.schemaId)
    }
  }
}

/** Returns the result of `decode`, or undefined if the bytes cannot be decoded. */
function tryDecode(decode: () => unknown): unknown {
  try {
    return decode()
  } catch (error) {
    throwIfMachineFailure(error)
    return undefined
  }
}
