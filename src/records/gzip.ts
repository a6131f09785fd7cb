import { constants, deflateRawSync, inflateRawSync } from 'node:zlib'
import { crc32 } from '../base/bytes/checksum.ts'
import { errorCodeOf } from '../base/platform/system-errors.ts'
import type { DecompressedOutput } from './decompressed-output.ts'

/**
 * A gzip member (RFC 1952), as Kafka writes it:
 *
 *   id        2 bytes     1f 8b
 *   method    uint8       8, deflate
 *   flags     uint8       0
 *   mtime     uint32 LE   0
 *   xfl       uint8       0 at every level
 *   os        uint8       0xff, unknown (JDK 16 and newer)
 *   body      bytes       raw deflate
 *   crc       uint32 LE   CRC-32 of the decompressed bytes
 *   isize     uint32 LE   their count, modulo 2^32
 *
 * node:zlib would write other xfl and os bytes, so only its raw deflate is used.
 *
 * Kafka: common/compress/GzipCompression.java; reading follows java.util.zip.GZIPInputStream.
 */
export const GZIP_HEADER = Buffer.from('1f8b08000000000000ff', 'hex')
const TRAILER_BYTES = 8
const METHOD_DEFLATE = 8
const FLAG_HEADER_CRC = 0x02
const FLAG_EXTRA = 0x04
const FLAG_NAME = 0x08
const FLAG_COMMENT = 0x10

/** The most bytes to which one byte of deflate data can expand. */
const MAX_EXPANSION = 1032
/**
 * The size of the chunks that node:zlib allocates if the decompressed size is unknown. Its default
 * of 16 KiB makes many pieces.
 */
const CHUNK_BYTES = 64 * 1024

/**
 * Even an empty member costs the time to create a zlib stream, so the number of members is limited:
 * to one for each `MEMBER_BYTES` of the size limit, but at least `MIN_ALLOWED_MEMBERS`.
 * `MEMBER_BYTES` is also the smallest chunk size.
 */
const MEMBER_BYTES = 2048
const MIN_ALLOWED_MEMBERS = 100

export const GZIP_LEVELS = { min: 1, max: 9, default: -1 } as const

/** The content of a member's trailer: the CRC-32 and the size of the decompressed bytes. */
export interface GzipSum {
  readonly crc: number
  readonly size: number
}

export function writeGzip(bytes: Buffer, level: number): Buffer {
  const trailer = trailerOf({ crc: crc32(bytes), size: bytes.length })
  return Buffer.concat([GZIP_HEADER, deflateRawSync(bytes, { level }), trailer])
}

/**
 * Compresses one part of a member's body. A part ends on a whole byte and refers to no earlier
 * data, so parts can be compressed independently and concatenated.
 */
export function writeGzipPart(bytes: Buffer): Buffer {
  return deflateRawSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH })
}

/**
 * Returns the bytes that follow the last part of {@link writeGzipPart}: an empty final block, and
 * the trailer.
 */
export function writeGzipEnd(sum: GzipSum): Buffer {
  return Buffer.concat([deflateRawSync(Buffer.alloc(0)), trailerOf(sum)])
}

function trailerOf({ crc, size }: GzipSum): Buffer {
  const trailer = Buffer.allocUnsafe(TRAILER_BYTES)
  trailer.writeUInt32LE(crc, 0)
  trailer.writeUInt32LE(size >>> 0, 4)
  return trailer
}

/**
 * Decompresses a gzip stream into `output`. Concatenated members form one stream. Bytes after a
 * member that do not begin with a gzip header are ignored.
 */
export function readGzip(bytes: Buffer, output: DecompressedOutput): void {
  let at = endOfHeader(bytes, 0)
  if (at === undefined) throw output.broken('gzip', 'the stream does not start with a gzip header')
  const maxMembers = Math.max(MIN_ALLOWED_MEMBERS, output.room / MEMBER_BYTES)
  for (let member = 0; at !== undefined; member++) {
    if (member >= maxMembers) throw output.tooLarge()
    const chunkBytes = member === 0 ? firstChunkBytes(bytes, output) : MEMBER_BYTES
    at = endOfHeader(bytes, readMember(bytes, at, output, chunkBytes))
  }
}

/** Reads the body and trailer whose first byte is at `at`; returns the index after them. */
function readMember(
  bytes: Buffer,
  at: number,
  output: DecompressedOutput,
  chunkBytes: number,
): number {
  const { buffer, engine } = inflate(bytes.subarray(at), at, output, chunkBytes)
  const trailerAt = at + engine.bytesWritten
  if (trailerAt + TRAILER_BYTES > bytes.length) {
    throw output.broken('gzip', `the stream ends inside the trailer at byte ${trailerAt}`)
  }
  const storedCrc = bytes.readUInt32LE(trailerAt)
  const computedCrc = crc32(buffer)
  if (storedCrc !== computedCrc) {
    throw output.broken(
      'gzip',
      `crc differs: stored 0x${storedCrc.toString(16)}, computed 0x${computedCrc.toString(16)}`,
    )
  }
  const storedSize = bytes.readUInt32LE(trailerAt + 4)
  if (storedSize !== buffer.length >>> 0) {
    throw output.broken('gzip', `size differs: stored ${storedSize}, decompressed ${buffer.length}`)
  }
  output.add(buffer)
  return trailerAt + TRAILER_BYTES
}

interface Inflated {
  readonly buffer: Buffer
  /**
   * zlib's stream object, whose `bytesWritten` is the number of input bytes that the deflate data
   * took.
   */
  readonly engine: { readonly bytesWritten: number }
}

function inflate(
  body: Buffer,
  at: number,
  output: DecompressedOutput,
  chunkSize: number,
): Inflated {
  try {
    // `info` makes node return the engine as well; its typings leave that out.
    const options = {
      info: true,
      chunkSize,
      // Node requires a limit of at least 1. `add` checks the exact limit.
      maxOutputLength: Math.max(1, output.room),
    }
    return inflateRawSync(body, options) as unknown as Inflated
  } catch (cause) {
    if (errorCodeOf(cause) === 'ERR_BUFFER_TOO_LARGE') throw output.tooLarge()
    throw output.broken('gzip', `the deflate data at byte ${at} is broken or cut`, cause)
  }
}

/**
 * Returns the chunk size for the first member, which is the decompressed size that the stream's
 * last trailer states. A large member, which is the only one if Kafka wrote the stream, then needs
 * no second copy to join its pieces. One extra byte keeps node:zlib from allocating another chunk.
 */
function firstChunkBytes(bytes: Buffer, output: DecompressedOutput): number {
  const stated = bytes.readUInt32LE(bytes.length - 4)
  // Deflate hardly ever enlarges data, so a size far below the stream's is that of a last member among several.
  if (stated < bytes.length / 2) return CHUNK_BYTES
  return Math.max(MEMBER_BYTES, Math.min(stated, output.room, bytes.length * MAX_EXPANSION) + 1)
}

/** The index after the gzip header at `at`, or undefined when there is none. */
function endOfHeader(bytes: Buffer, at: number): number | undefined {
  if (bytes.length - at < GZIP_HEADER.length) return undefined
  if (bytes[at] !== 0x1f || bytes[at + 1] !== 0x8b || bytes[at + 2] !== METHOD_DEFLATE) {
    return undefined
  }
  const flags = bytes[at + 3] ?? 0
  let end = at + GZIP_HEADER.length
  if ((flags & FLAG_EXTRA) !== 0) {
    if (end + 2 > bytes.length) return undefined
    end += 2 + bytes.readUInt16LE(end)
  }
  for (const flag of [FLAG_NAME, FLAG_COMMENT]) {
    if ((flags & flag) === 0) continue
    const zero = bytes.indexOf(0, end)
    if (zero < 0) return undefined
    end = zero + 1
  }
  if ((flags & FLAG_HEADER_CRC) !== 0) {
    if (end + 2 > bytes.length) return undefined
    if (bytes.readUInt16LE(end) !== (crc32(bytes.subarray(at, end)) & 0xffff)) return undefined
    end += 2
  }
  return end <= bytes.length ? end : undefined
}
