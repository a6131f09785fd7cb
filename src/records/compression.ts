import {
  InvalidArgumentError,
  KafkatsError,
  UnsupportedCompressionError,
  type Place,
} from '../base/errors.ts'
import { DecompressedOutput } from './decompressed-output.ts'
import { GZIP_LEVELS, readGzip, writeGzip } from './gzip.ts'
import { LZ4_LEVELS, readLz4, writeLz4 } from './lz4-frame.ts'
import { readSnappy, writeSnappy } from './snappy-framing.ts'
import { readZstd, writeZstd, ZSTD_LEVELS } from './zstd.ts'

/**
 * Compresses and decompresses the records of a batch with Kafka's codecs. A v2 batch compresses all
 * its records as one stream, and a v0 or v1 wrapper message compresses its value.
 *
 * Kafka: common/record/CompressionType.java, common/compress/Compression.java
 */

/**
 * Kafka's names of the codecs. The index of a name is the id in bits 0-2 of a batch's attributes.
 */
export const COMPRESSION_TYPES = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

export type CompressionType = (typeof COMPRESSION_TYPES)[number]

/** The default limit of the size to which one stream may decompress. */
export const DEFAULT_MAX_DECOMPRESSED_BYTES = 128 * 1024 * 1024

/**
 * If a caller lowers that limit, the number of pieces (blocks, chunks or frames) of a stream is
 * limited too, because each costs time: to one for each `LIMIT_BYTES_PER_PIECE` of the limit, but
 * at least `MIN_ALLOWED_PIECES`. Real writers put 32 KiB or more in a piece.
 */
const LIMIT_BYTES_PER_PIECE = 2048
const MIN_ALLOWED_PIECES = 100

const NEWEST_MAGIC = 2

interface Levels {
  readonly min: number
  readonly max: number
  readonly default: number
}

interface Codec {
  /**
   * The codec's compression levels. If they are absent, the codec has none, and ignores a given
   * level.
   */
  readonly levels?: Levels
  write(bytes: Buffer, options: { level: number; magic: number }): Buffer[]
  read(bytes: Buffer, magic: number, output: DecompressedOutput): void
}

const CODECS: Record<Exclude<CompressionType, 'none'>, Codec> = {
  gzip: {
    levels: GZIP_LEVELS,
    write: (bytes, { level }) => [writeGzip(bytes, level)],
    read: (bytes, _magic, output) => readGzip(bytes, output),
  },
  snappy: {
    write: (bytes) => writeSnappy(bytes),
    read: (bytes, _magic, output) => readSnappy(bytes, output),
  },
  lz4: {
    levels: LZ4_LEVELS,
    write: (bytes, { magic }) => writeLz4(bytes, magic),
    read: readLz4,
  },
  zstd: {
    levels: ZSTD_LEVELS,
    write: (bytes, { level }) => [writeZstd(bytes, level)],
    read: (bytes, _magic, output) => readZstd(bytes, output),
  },
}

/**
 * Returns the codec's name for an id from 0 to 4, and throws {@link UnsupportedCompressionError}
 * for any other id.
 */
export function compressionTypeForId(id: number, place: Place = {}): CompressionType {
  const type = COMPRESSION_TYPES[id]
  if (type === undefined) {
    throw new UnsupportedCompressionError(
      `compression id ${id} is unknown; Kafka has 0 to 4`,
      place,
    )
  }
  return type
}

export function compressionTypeId(type: CompressionType): number {
  return COMPRESSION_TYPES.indexOf(type)
}

export interface CompressOptions {
  /** Kafka's level of gzip (1..9, -1), lz4 (1..17) or zstd (-131072..22); Kafka's default if absent. */
  readonly level?: number | undefined
  /**
   * The magic of the message that will hold the stream, 2 by default. Magic 0 has a different lz4
   * header checksum.
   */
  readonly magic?: number | undefined
}

/**
 * Compresses all of `bytes` as one stream: the records of a v2 batch, or the message set inside a
 * v0 or v1 wrapper. With `none`, it returns `bytes` itself.
 *
 * Throws {@link InvalidArgumentError} for a level that Kafka does not allow, and
 * {@link UnsupportedCompressionError} for zstd below magic 2.
 */
export function compress(
  type: CompressionType,
  bytes: Buffer,
  options: CompressOptions = {},
): Buffer {
  const pieces = compressInPieces(type, bytes, options)
  return (pieces.length === 1 ? pieces[0] : undefined) ?? Buffer.concat(pieces)
}

/**
 * Like {@link compress}, but returns the stream as consecutive pieces, for a caller that copies it
 * anyway. A piece may be a view of `bytes`.
 */
export function compressInPieces(
  type: CompressionType,
  bytes: Buffer,
  options: CompressOptions,
): Buffer[] {
  const magic = options.magic ?? NEWEST_MAGIC
  if (type === 'none') return [bytes]
  checkMagic(type, magic, {})
  const codec = CODECS[type]
  const level = options.level ?? codec.levels?.default ?? 0
  checkCompressionLevel(type, level)
  return codec.write(bytes, { level, magic })
}

export interface DecompressOptions {
  /** The limit of the decompressed size; {@link DEFAULT_MAX_DECOMPRESSED_BYTES} by default. */
  readonly maxBytes?: number | undefined
  /**
   * The magic of the message that holds the stream, 2 by default. With magic 0, lz4's header
   * checksum is not verified.
   */
  readonly magic?: number | undefined
  /** The file, position and offset of the stream's batch, for error messages. */
  readonly place?: Place | undefined
}

/**
 * Returns the whole decompressed stream, or with `none`, `bytes` itself. The result may share
 * memory with `bytes`, so treat both as read-only.
 *
 * Throws CompressionFailedError for bytes that are not a stream of `type`, and
 * {@link UnsupportedCompressionError} for zstd below magic 2. Throws DecompressedTooLargeError as
 * soon as the output would exceed `maxBytes`, before memory of that size is allocated. `none` has
 * no limit, because its bytes are in memory already.
 */
export function decompress(
  type: CompressionType,
  bytes: Buffer,
  options: DecompressOptions = {},
): Buffer {
  const magic = options.magic ?? NEWEST_MAGIC
  const place = options.place ?? {}
  if (type === 'none') return bytes
  checkMagic(type, magic, place)
  const { maxBytes = DEFAULT_MAX_DECOMPRESSED_BYTES } = options
  const isLowered = maxBytes < DEFAULT_MAX_DECOMPRESSED_BYTES
  const maxPieces = isLowered
    ? Math.max(MIN_ALLOWED_PIECES, maxBytes / LIMIT_BYTES_PER_PIECE)
    : Infinity
  const output = new DecompressedOutput(maxBytes, place, maxPieces)
  try {
    CODECS[type].read(bytes, magic, output)
    return output.join()
  } catch (cause) {
    if (cause instanceof KafkatsError) throw cause
    throw output.broken(type, 'the stream does not decompress', cause)
  }
}

function checkMagic(type: CompressionType, magic: number, place: Place): void {
  if (type === 'zstd' && magic < NEWEST_MAGIC) {
    throw new UnsupportedCompressionError(
      `zstd is not allowed in messages of magic ${magic}`,
      place,
    )
  }
}

/**
 * Whether the compression level changes the output of a codec. Kafka has levels for lz4 too, but
 * {@link writeLz4} has only one compressor.
 */
export function usesLevel(type: CompressionType): boolean {
  return type === 'gzip' || type === 'zstd'
}

/** Throws {@link InvalidArgumentError} if the codec has levels, and this is not one of them. */
export function checkCompressionLevel(type: CompressionType, level: number): void {
  const levels = type === 'none' ? undefined : CODECS[type].levels
  if (levels === undefined) return
  const allowed =
    level === levels.default ||
    (Number.isInteger(level) && level >= levels.min && level <= levels.max)
  if (allowed) return
  throw new InvalidArgumentError(
    `${type} has no compression level ${level}; it has ${levels.min} to ${levels.max}, default ${levels.default}`,
  )
}
