import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { TypedValue } from './column-type.ts'
import { unframe } from './framing.ts'
import { decodeJson } from './json-text.ts'
import type { DecoderOptions } from './schema-decoders.ts'
import type { Decoder, DecoderFactory } from './source.ts'
import { nameLike } from '../../base/text/name-like.ts'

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

/**
 * The decoder of a name, or of a module: a path with a slash or a dot, whose default export is a {@link Decoder}.
 *
 * Throws InvalidArgumentError for another name, a missing schema, and a module that cannot be loaded.
 */
export async function decoderOf(name: string, options: DecoderOptions): Promise<DecoderFactory> {
  const known = nameLike(name, DECODERS)
  if (known === 'avro' || known === 'protobuf') {
    return (await import('./schema-decoders.ts')).schemaDecoders(known, options)
  }
  const decoder = known === undefined ? await ofModule(name) : builtIn(known)
  return () => decoder
}

async function ofModule(name: string): Promise<Decoder> {
  if (!/[./\\]/.test(name)) {
    throw new InvalidArgumentError(`"${name}" is not a decoder`, {
      hint: `choose one of ${DECODERS.join(', ')}, or give the path of a module`,
    })
  }
  try {
    const module = (await import(pathToFileURL(resolve(name)).href)) as { default?: unknown }
    if (typeof module.default === 'function') return module.default as Decoder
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

function builtIn(name: Exclude<DecoderName, 'avro' | 'protobuf'>): Decoder {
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
