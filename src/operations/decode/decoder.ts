import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { InvalidArgumentError, InvalidInputError } from '../../errors.ts'
import type { RecordHeader } from '../../records/record.ts'
import { messageOf } from '../../platform/system-errors.ts'
import { avroDecoder } from './avro.ts'
import { TypedValue } from './column-type.ts'
import { unframe, type FramedBytes } from './framing.ts'
import { decodeJson } from './json-text.ts'
import { protobufDecoder } from './protobuf.ts'
import { schemasAt, schemasIn, type SchemaSource } from './schemas.ts'
import { nameLike } from '../../text/name-like.ts'

/**
 * What keys and values are, by Kafka's serializers: numbers are big-endian, a UUID is its text or 16 bytes. `avro`, `protobuf` and
 * `json-schema` are those of Confluent's Schema Registry, with or without it.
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
] as const

type DecoderName = (typeof DECODERS)[number]

/** What the function of a decoder module gets beside the bytes. */
export interface DecoderContext {
  readonly topic: string
  readonly part: 'key' | 'value'
  readonly headers: readonly RecordHeader[]
}

/** Returns anything that JSON can show; a bigint, a Date, a Map and bytes too. Throws for bytes that it cannot read. */
export type Decoder = (bytes: Buffer, context: DecoderContext) => unknown

export interface DecoderOptions {
  /** A file, a directory of schemas by id, or the URL of a registry. For Protobuf `#Message` may follow a file. */
  readonly schema: string | undefined
  readonly registry: string | undefined
  readonly onNote?: ((text: string) => void) | undefined
}

/**
 * The decoder of a name, or of a module: a path with a slash or a dot, whose default export is a {@link Decoder}.
 *
 * Throws InvalidArgumentError for another name, a missing schema, and a module that cannot be loaded.
 */
export async function decoderOf(name: string, options: DecoderOptions): Promise<Decoder> {
  const known = nameLike(name, DECODERS)
  if (known !== undefined) return builtIn(known, options)
  if (!/[./\\]/.test(name)) {
    throw new InvalidArgumentError(`"${name}" is not a decoder`, {
      hint: `there are ${DECODERS.join(', ')}, or give the path of a module`,
    })
  }
  try {
    const module = (await import(pathToFileURL(resolve(name)).href)) as { default?: unknown }
    if (typeof module.default === 'function') return module.default as Decoder
  } catch (error) {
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

function builtIn(name: DecoderName, options: DecoderOptions): Decoder | Promise<Decoder> {
  switch (name) {
    case 'json':
      return decodeJson
    case 'string':
      return (bytes) => bytes.toString()
    case 'hex':
      return (bytes) => bytes.toString('hex')
    case 'int':
      return (bytes) => new TypedValue(sized(bytes, 4).readInt32BE(), { kind: 'int' })
    case 'long':
      return (bytes) => new TypedValue(sized(bytes, 8).readBigInt64BE(), { kind: 'long' })
    case 'double':
      return (bytes) => new TypedValue(sized(bytes, 8).readDoubleBE(), { kind: 'double' })
    case 'uuid':
      return uuidOf
    case 'json-schema':
      return (bytes, { headers, part }) => decodeJson(unframe(bytes, headers, part).bytes)
    case 'avro':
      return avro(schemasOf(name, options))
    case 'protobuf':
      return protobuf(schemasOf(name, options))
  }
}

function sized(bytes: Buffer, size: number): Buffer {
  if (bytes.length === size) return bytes
  throw new InvalidInputError(`it has ${bytes.length} bytes, not ${size}`)
}

function uuidOf(bytes: Buffer): string {
  const text = bytes.length === 16 ? bytes.toString('hex') : bytes.toString().replaceAll('-', '')
  const parts = /^([\da-f]{8})([\da-f]{4})([\da-f]{4})([\da-f]{4})([\da-f]{12})$/i.exec(text)
  if (parts === null) throw new InvalidInputError('it is not a UUID')
  return parts.slice(1).join('-').toLowerCase()
}

interface Schemas {
  readonly source: SchemaSource
  /** The file that has the schema of all records, if it is one. */
  readonly file?: string | undefined
  /** Of Protobuf. */
  readonly message?: string | undefined
}

function schemasOf(name: DecoderName, { schema, registry, onNote }: DecoderOptions): Schemas {
  if (schema !== undefined) {
    const [path = '', message] = name === 'protobuf' ? schema.split('#') : [schema]
    const source = schemasIn(path, onNote)
    return { source, message, file: statSync(path).isDirectory() ? undefined : path }
  }
  if (registry !== undefined) return { source: schemasAt(registry) }
  throw new InvalidArgumentError(`the decoder ${name} needs a schema`, {
    hint: 'give --value-schema or --key-schema with a file or a directory, or --schema-registry URL',
  })
}

/** Loads what belongs to an id once. Failures are kept too: a registry is not asked again for each record. */
function cached<T>(
  load: (id: string | undefined) => Promise<T>,
): (id: string | undefined) => Promise<T> {
  const found = new Map<string | undefined, Promise<T>>()
  return (id) => {
    const known = found.get(id)
    if (known !== undefined) return known
    const loading = load(id)
    loading.catch(() => undefined) // reported where it is awaited
    found.set(id, loading)
    return loading
  }
}

/** Bytes that begin like the id of a schema, and cannot be read after it, may be written without one. */
async function withOrWithoutId(
  bytes: Buffer,
  framed: FramedBytes,
  decode: (framed: FramedBytes) => Promise<unknown>,
): Promise<unknown> {
  try {
    return await decode(framed)
  } catch (error) {
    if (framed.schema === undefined || framed.bytes === bytes) throw error
    try {
      return await decode({ schema: undefined, bytes, indexes: bytes })
    } catch {
      throw error
    }
  }
}

/** Tries the schema of all records, so that a mistake in it is not taken for one in each of them. Throws InvalidArgumentError. */
async function tryOut(
  decoderFor: (id: string | undefined) => Promise<unknown>,
  { file }: Schemas,
): Promise<void> {
  if (file === undefined) return
  try {
    await decoderFor(undefined)
  } catch (error) {
    throw new InvalidArgumentError(`${file} cannot be used as a schema: ${messageOf(error)}`, {
      file,
      cause: error,
    })
  }
}

async function avro(schemas: Schemas): Promise<Decoder> {
  const decoderFor = cached(async (id) => avroDecoder(await schemas.source(id)))
  await tryOut(decoderFor, schemas)
  return (bytes, { headers, part }) =>
    withOrWithoutId(bytes, unframe(bytes, headers, part), async (framed) =>
      (await decoderFor(framed.schema))(framed.bytes),
    )
}

async function protobuf(schemas: Schemas): Promise<Decoder> {
  const decoderFor = cached(async (id) =>
    protobufDecoder(await schemas.source(id), schemas.message),
  )
  await tryOut(decoderFor, schemas)
  return (bytes, { headers, part }) =>
    withOrWithoutId(bytes, unframe(bytes, headers, part), async (framed) => {
      const decoder = await decoderFor(framed.schema)
      if (framed.schema === undefined) return decoder.decode(framed.bytes, undefined)
      const isInHeader = framed.bytes === bytes
      const skipped = isInHeader ? 0 : decoder.indexesLength(framed.bytes)
      return decoder.decode(framed.bytes.subarray(skipped), framed.indexes)
    })
}
