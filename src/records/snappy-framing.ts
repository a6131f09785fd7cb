import type { DecompressedOutput } from './decompressed-output.ts'
import { loadCodecLibrary } from './codec-library.ts'

/**
 * The framing of snappy-java ("xerial") around raw snappy blocks. Big-endian, no end mark, no checksum:
 *
 *   magic              8 bytes   82 53 4e 41 50 50 59 00
 *   version            int32     1
 *   compatibleVersion  int32     1
 *   chunks, to the end:
 *     length           int32     of the block that follows
 *     block            bytes     raw snappy: uvarint of its uncompressed length, then its data
 *
 * Input without the magic is one raw snappy block. Writers may repeat the 16 bytes between chunks.
 *
 * Kafka: common/compress/SnappyCompression.java over org.xerial.snappy.SnappyOutputStream and SnappyInputStream.
 */
const MAGIC = Buffer.from('82534e4150505900', 'hex')
const HEADER = Buffer.from('82534e41505059000000000100000001', 'hex')
/**
 * The first four bytes of the header as an int32, by which a repeated header is recognized where a
 * chunk length is expected.
 */
const HEADER_START = MAGIC.readInt32BE(0)
const OLDEST_VERSION = 1
const WRITE_CHUNK_BYTES = 32 * 1024

/**
 * The most that a raw block can expand, because at best a copy element of 3 bytes yields 64. A
 * larger stated length must be false.
 */
const MAX_EXPANSION = 22

/**
 * A stream that decompresses to at least this size goes into one preallocated buffer, because
 * keeping its pieces as well as the joined result would take too much memory.
 */
const LARGE_BYTES = 1024 * 1024

/**
 * The option that makes the library return its results in memory that V8 accounts for. V8 collects
 * other memory too late, so the results for a large batch would pile up.
 */
const COPY_OUTPUT = { copyOutputData: true } as const

interface Snappy {
  compressSync(input: Buffer, options: typeof COPY_OUTPUT): Buffer
  uncompressSync(input: Buffer, options: typeof COPY_OUTPUT): string | Buffer
}

function snappy(): Snappy {
  return loadCodecLibrary('snappy') as Snappy
}

/**
 * Compresses `bytes` as one raw block without the framing, which is the form that Parquet's pages
 * use.
 */
export function writeSnappyBlock(bytes: Buffer): Buffer {
  return snappy().compressSync(bytes, COPY_OUTPUT)
}

export function writeSnappy(bytes: Buffer): Buffer[] {
  const pieces: Buffer[] = [Buffer.from(HEADER)]
  for (let at = 0; at < bytes.length; at += WRITE_CHUNK_BYTES) {
    const block = writeSnappyBlock(bytes.subarray(at, at + WRITE_CHUNK_BYTES))
    const length = Buffer.allocUnsafe(4)
    length.writeInt32BE(block.length)
    pieces.push(length, block)
  }
  return pieces
}

export function readSnappy(bytes: Buffer, output: DecompressedOutput): void {
  if (bytes.length === 0) throw output.broken('snappy', 'the stream is empty')
  if (!startsWithHeader(bytes, 0, output)) return readBlock(bytes, 0, output)
  const stated = statedTotal(bytes)
  if (stated >= LARGE_BYTES) output.expect(stated)
  let at = HEADER.length
  // A tail too short for a chunk length is ignored, as snappy-java does.
  while (at + 4 <= bytes.length) {
    const length = bytes.readInt32BE(at)
    if (length === HEADER_START && startsWithHeader(bytes, at, output)) {
      at += HEADER.length
      continue
    }
    if (length < 0) throw output.broken('snappy', `the chunk at byte ${at} has length ${length}`)
    const start = at + 4
    const end = start + length
    if (end > bytes.length) {
      throw output.broken(
        'snappy',
        `the chunk at byte ${at} needs ${end - bytes.length} more bytes`,
      )
    }
    readBlock(bytes.subarray(start, end), start, output)
    at = end
  }
}

/**
 * Returns the sum of the decompressed sizes that the chunks state, each capped by `MAX_EXPANSION`.
 * It stops at a repeated header or any other negative chunk length, so the sum is only an estimate.
 */
function statedTotal(bytes: Buffer): number {
  let total = 0
  for (let at = HEADER.length; at + 4 < bytes.length;) {
    const length = bytes.readInt32BE(at)
    if (length < 0) break
    const block = bytes.subarray(at + 4, at + 4 + length)
    total += Math.min(statedLength(block) ?? 0, block.length * MAX_EXPANSION)
    at += 4 + length
  }
  return total
}

function startsWithHeader(bytes: Buffer, at: number, output: DecompressedOutput): boolean {
  if (bytes.length - at < HEADER.length) return false
  if (bytes.compare(MAGIC, 0, MAGIC.length, at, at + MAGIC.length) !== 0) return false
  const version = bytes.readInt32BE(at + MAGIC.length)
  // snappy-java looks at the version of repeated headers only.
  if (at > 0 && version < OLDEST_VERSION) {
    throw output.broken('snappy', `the header at byte ${at} has version ${version}`)
  }
  return true
}

function readBlock(block: Buffer, at: number, output: DecompressedOutput): void {
  const stated = statedLength(block)
  if (stated === undefined) {
    throw output.broken('snappy', `the block at byte ${at} does not state its length`)
  }
  if (stated > block.length * MAX_EXPANSION) {
    throw output.broken(
      'snappy',
      `the block at byte ${at} cannot hold the ${stated} bytes it states`,
    )
  }
  output.claim(stated)
  const library = snappy()
  let piece: string | Buffer
  try {
    piece = library.uncompressSync(block, COPY_OUTPUT)
  } catch (cause) {
    throw output.broken('snappy', `the block at byte ${at} is broken`, cause)
  }
  output.add(typeof piece === 'string' ? Buffer.from(piece) : piece)
}

/**
 * Returns the decompressed size that a raw block states in its leading unsigned varint, or
 * undefined if that varint does not end within 32 bits.
 */
function statedLength(block: Buffer): number | undefined {
  let value = 0
  for (let i = 0; i < 5 && i < block.length; i++) {
    const byte = block[i] ?? 0
    value += (byte & 0x7f) * 2 ** (7 * i)
    if (byte < 0x80) return value < 2 ** 32 ? value : undefined
  }
  return undefined
}
