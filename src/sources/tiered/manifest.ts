/**
 * The manifest of a segment that Aiven's plug-in has uploaded. It is JSON:
 *
 *   version                    "1"
 *   chunkIndex                 type, originalChunkSize, originalFileSize, and the sizes of the chunks as they are stored
 *   segmentIndexes             position and size of each index in the .indexes object, as it is stored
 *   compression                whether chunks are zstd frames
 *   encryption                 absent, or dataKey "KEYID:base64" and aad
 *   remoteLogSegmentMetadata   Kafka's metadata of the segment, without its state
 *
 * Aiven: SegmentManifestV1.java, ChunkSizesBinaryCodec.java
 */
import { MAX_INT32, MAX_INT64 } from '../../base/bytes/limits.ts'
import { CorruptObjectError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { parseJsonWith } from '../../base/text/exact-json.ts'
import {
  afterBlanks,
  afterColon,
  afterString,
  afterValue,
  OPEN_OBJECT,
  QUOTE,
  stringAt,
} from '../../base/text/json-scan.ts'
import { decompress } from '../../records/compression.ts'
import { type EpochEntry, isValidTopicName } from '../../storage/index.ts'
import type { Encryption } from './encryption.ts'
import type { IndexKind } from './remote-segment.ts'

/**
 * The maximum size of a chunk that has to be decoded, which is done in memory. The plug-in's
 * recommended size is 4 MiB.
 */
const MAX_CHUNK_BYTES = 256 * 1024 * 1024
/** The maximum number of chunks. It is enough for the largest segment in chunks of 512 bytes. */
const MAX_CHUNKS = 4 * 1024 * 1024

/** A range of bytes in an object. */
export interface ObjectRange {
  readonly position: number
  readonly size: number
}

export interface Manifest {
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly startOffset: bigint
  /** The last offset of the segment, which is included. */
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  readonly uploadedMs: number
  readonly epochs: readonly EpochEntry[]
  /** The size of the segment as Kafka wrote it, before compression and encryption. */
  readonly sizeInBytes: number
  /** The original size of each chunk except the last. */
  readonly chunkBytes: number
  /**
   * The position at which each chunk begins in the `.log` object, followed by the size of that
   * object.
   */
  readonly chunkPositions: readonly number[]
  readonly isCompressed: boolean
  readonly encryption: Encryption | undefined
  readonly indexes: Readonly<Record<IndexKind, ObjectRange>>
}

/**
 * Parses a manifest. Throws CorruptObjectError if it is damaged or has an unknown version.
 * @param file the name of the object, for errors
 */
export function readSegmentManifest(bytes: Buffer, file: string): Manifest {
  try {
    const json = new Json(parseJsonWith(bytes.toString(), String), '')
    refuseRepeatedNames(bytes, afterBlanks(bytes, 0, bytes.length))
    const version = json.at('version').scalar()
    if (version === '1') return manifestOf(json)
    throw new CorruptObjectError(`the manifest ${file} has version ${version}, which is unknown`, {
      file,
      hint: 'kafkats reads version 1; a newer plug-in may have written it',
    })
  } catch (cause) {
    throwIfMachineFailure(cause)
    if (cause instanceof CorruptObjectError) throw cause
    throw new CorruptObjectError(`the manifest ${file} is damaged: ${messageOf(cause)}`, {
      file,
      cause,
    })
  }
}

/**
 * Throws if an object in valid JSON has two different values for one name, because `JSON.parse`
 * would silently drop the first.
 */
function refuseRepeatedNames(json: Buffer, start: number): void {
  if (json[start] !== OPEN_OBJECT) return
  const end = json.length
  const values = new Map<string, string>()
  for (let at = afterBlanks(json, start + 1, end); json[at] === QUOTE;) {
    const nameEnd = afterString(json, at, end)
    const valueStart = afterColon(json, nameEnd, end)
    const valueEnd = afterValue(json, valueStart, end)
    const name = stringAt(json, at, nameEnd)
    const value = json.toString('latin1', valueStart, valueEnd)
    if ((values.get(name) ?? value) !== value) throw new Error(`it has two values for "${name}"`)
    values.set(name, value)
    refuseRepeatedNames(json, valueStart)
    at = afterBlanks(json, afterBlanks(json, valueEnd, end) + 1, end)
  }
}

function manifestOf(json: Json): Manifest {
  const metadata = json.at('remoteLogSegmentMetadata')
  const owner = metadata.at('remoteLogSegmentId').at('topicIdPartition')
  const topic = owner.at('topicPartition').at('topic').scalar()
  if (!isValidTopicName(topic)) throw new Error('its topic has no valid name')
  const chunkIndex = json.at('chunkIndex')
  const sizeInBytes = chunkIndex.at('originalFileSize').int32()
  const chunkBytes = chunkIndex.at('originalChunkSize').int32()
  const isCompressed = json.at('compression').scalar() === 'true'
  const encryption = json.at('encryption').isAbsent
    ? undefined
    : encryptionOf(json.at('encryption'))
  if ((isCompressed || encryption) && Math.min(chunkBytes, sizeInBytes) > MAX_CHUNK_BYTES) {
    throw new Error(`its chunks have ${chunkBytes} bytes, and at most ${MAX_CHUNK_BYTES} are read`)
  }
  const piece = (kind: IndexKind): ObjectRange => {
    const index = json.at('segmentIndexes').at(kind)
    if (kind === 'transaction' && index.isAbsent) return { position: 0, size: 0 }
    return { position: index.at('position').int32(), size: index.at('size').int32() }
  }
  const epochs = metadata.at('segmentLeaderEpochs')
  return {
    topic,
    partition: owner.at('topicPartition').at('partition').int32(),
    topicId: owner.at('topicId').scalar(),
    startOffset: metadata.at('startOffset').int64(),
    lastOffset: metadata.at('endOffset').int64(),
    maxTimestamp: metadata.at('maxTimestampMs').int64(),
    uploadedMs: Number(metadata.at('eventTimestampMs').int64()),
    epochs: epochs
      .keys()
      .map((epoch) => ({ epoch: Number(epoch), startOffset: epochs.at(epoch).int64() })),
    sizeInBytes,
    chunkBytes,
    chunkPositions: positionsOf(chunkIndex, Math.ceil(sizeInBytes / chunkBytes)),
    isCompressed,
    encryption,
    indexes: {
      offset: piece('offset'),
      timestamp: piece('timestamp'),
      producerSnapshot: piece('producerSnapshot'),
      leaderEpoch: piece('leaderEpoch'),
      transaction: piece('transaction'),
    },
  }
}

function encryptionOf(json: Json): Encryption {
  const dataKey = json.at('dataKey').scalar()
  const colon = dataKey.lastIndexOf(':')
  if (colon < 0) throw new Error('its dataKey names no key')
  return {
    keyId: dataKey.slice(0, colon),
    dataKey: Buffer.from(dataKey.slice(colon + 1), 'base64'),
    aad: Buffer.from(json.at('aad').scalar(), 'base64'),
  }
}

function positionsOf(chunkIndex: Json, count: number): number[] {
  if (!(count <= MAX_CHUNKS)) throw new Error(`its chunk size makes ${count} chunks`)
  const type = chunkIndex.at('type').scalar()
  let sizeOf: (chunk: number) => number
  if (type === 'fixed') {
    const size = chunkIndex.at('transformedChunkSize').int32()
    const lastSize = chunkIndex.at('finalTransformedChunkSize').int32()
    sizeOf = (chunk) => (chunk === count - 1 ? lastSize : size)
  } else if (type === 'variable') {
    sizeOf = variableSizes(
      Buffer.from(chunkIndex.at('transformedChunks').scalar(), 'base64'),
      count,
    )
  } else throw new Error(`its chunk index has the unknown type ${type}`)
  const positions = [0]
  for (let chunk = 0, end = 0; chunk < count; chunk++) positions.push((end += sizeOf(chunk)))
  return positions
}

/**
 * Decodes the stored sizes of the chunks, and returns a function that gives the size of each. They
 * are one zstd frame with these big-endian fields:
 *
 *   count    int32
 *   base     int32                    if count > 1
 *   width    int8, 1 to 4             if count > 1
 *   sizes    (count - 1) x width      each but the last, minus base, unsigned
 *   last     int32                    if count > 0
 */
function variableSizes(frame: Buffer, count: number): (chunk: number) => number {
  const sizesPosition = 9
  const bytes = decompress('zstd', frame, { maxBytes: sizesPosition + 4 * (count + 1) })
  const stated = bytes.readInt32BE(0)
  if (stated !== count) throw new Error(`it has the sizes of ${stated} chunks instead of ${count}`)
  return (chunk) => {
    if (chunk === count - 1) return bytes.readUInt32BE(bytes.length - 4)
    const width = bytes.readInt8(8)
    return bytes.readUInt32BE(4) + bytes.readUIntBE(sizesPosition + chunk * width, width)
  }
}

/**
 * A JSON value in the manifest, with its path for error messages. Numbers are parsed as strings, so
 * that none is rounded.
 */
class Json {
  readonly #value: unknown
  readonly #path: string

  constructor(value: unknown, path: string) {
    this.#value = value
    this.#path = path
  }

  get isAbsent(): boolean {
    return this.#value === undefined || this.#value === null
  }

  at(name: string): Json {
    return new Json(this.#object()[name], this.#path === '' ? name : `${this.#path}.${name}`)
  }

  keys(): string[] {
    return Object.keys(this.#object())
  }

  /** Returns a string, a number or a boolean as text. */
  scalar(): string {
    const value = this.#value
    if (typeof value === 'string' || typeof value === 'boolean') return String(value)
    throw this.#wrong('a value')
  }

  int64(): bigint {
    const text = this.scalar()
    if (!/^-?\d{1,19}$/.test(text) || BigInt(text) > MAX_INT64) throw this.#wrong('a whole number')
    return BigInt(text)
  }

  /** Returns the value as a non-negative 32-bit integer. */
  int32(): number {
    const value = Number(this.int64())
    if (value < 0 || value > MAX_INT32) throw this.#wrong(`between 0 and ${MAX_INT32}`)
    return value
  }

  #object(): Readonly<Record<string, unknown>> {
    if (typeof this.#value !== 'object' || this.#value === null) throw this.#wrong('an object')
    return this.#value as Record<string, unknown>
  }

  #wrong(expected: string): Error {
    return new Error(`${this.#path || 'it'} is ${this.isAbsent ? 'missing' : `not ${expected}`}`)
  }
}
