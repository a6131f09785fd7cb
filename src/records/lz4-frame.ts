import type { DecompressedOutput } from './decompressed-output.ts'
import { loadCodecLibrary } from './codec-library.ts'
import { MIN_MATCH_BYTES, readSmallBlock, type Lz4Span } from './lz4-block.ts'

/**
 * The LZ4 frame, little-endian, in the shape that Kafka writes:
 *
 *   magic     uint32   0x184D2204
 *   FLG       uint8    0x60: version 1, independent blocks, no checksums, no content size
 *   BD        uint8    0x40: blocks of 64 KiB
 *   HC        uint8    second byte of xxh32 over FLG and BD; for magic 0 over the frame's magic as well
 *   blocks:
 *     length  uint32   of the data; bit 31 set: stored uncompressed
 *     data    bytes    stored if compression does not make it smaller
 *   end mark  uint32   0
 *
 * Readers also meet block checksums, a content size and a content checksum (which Kafka reads and does not verify),
 * and blocks of 256 KiB, 1 MiB and 4 MiB. What follows the first end mark is ignored.
 *
 * Kafka: common/compress/Lz4BlockOutputStream.java, Lz4BlockInputStream.java
 */
const FRAME_MAGIC = 0x184d2204
const WRITE_FLG = 0x60
const WRITE_BD = 0x40
const WRITE_HC = 0x82
const WRITE_BLOCK_BYTES = 64 * 1024
const STORED_BIT = 0x80000000

const FLG_RESERVED = 0x03
const FLG_CONTENT_CHECKSUM = 0x04
const FLG_CONTENT_SIZE = 0x08
const FLG_BLOCK_CHECKSUM = 0x10
const FLG_INDEPENDENT = 0x20
const BD_RESERVED = 0x8f
const SMALLEST_SIZE_CODE = 4

/**
 * The most bytes to which one byte of a block can expand: each further byte of a match length adds
 * at most 255.
 */
const MAX_EXPANSION = 255

/**
 * A block of up to this size is scanned for its exact decompressed size. That is faster than
 * allocating memory for the worst case, which it would not fill.
 */
const MEASURED_BLOCK_BYTES = 4096

/**
 * Kafka's lz4 levels. Level 9 selects its fast compressor, and all others its slower
 * high-compression one.
 */
export const LZ4_LEVELS = { min: 1, max: 17, default: 9 } as const

interface Lz4 {
  /** Returns the uncompressed length (uint32 LE), followed by the raw block. */
  compressSync(input: Buffer): Buffer
  /**
   * Takes the layout that `compressSync` returns, in which the length may be just an upper bound.
   */
  uncompressSync(input: Buffer): Buffer
}

function lz4(): Lz4 {
  return loadCodecLibrary('lz4-napi') as Lz4
}

function xxh32(bytes: Buffer): number {
  const library = loadCodecLibrary('js-xxhash') as {
    xxHash32(input: Uint8Array, seed: number): number
  }
  return library.xxHash32(bytes, 0) >>> 0
}

function headerChecksum(bytes: Buffer): number {
  return (xxh32(bytes) >>> 8) & 0xff
}

/**
 * Compresses `bytes` as one frame, and returns its consecutive pieces. It uses the fast compressor
 * at every level, because no library offers the high-compression one for raw blocks.
 */
export function writeLz4(bytes: Buffer, magic: number): Buffer[] {
  const library = lz4()
  const header = Buffer.allocUnsafe(7)
  header.writeUInt32LE(FRAME_MAGIC, 0)
  header[4] = WRITE_FLG
  header[5] = WRITE_BD
  // Producers of magic 0 included the frame's magic number in the checksum, and readers of that
  // format may still expect it.
  header[6] = magic === 0 ? headerChecksum(header.subarray(0, 6)) : WRITE_HC
  const pieces: Buffer[] = [header]
  for (let at = 0; at < bytes.length; at += WRITE_BLOCK_BYTES) {
    const raw = bytes.subarray(at, at + WRITE_BLOCK_BYTES)
    const packed = library.compressSync(raw)
    const packedLength = packed.length - 4
    if (packedLength >= raw.length) {
      pieces.push(uint32((raw.length | STORED_BIT) >>> 0), raw)
    } else {
      // The block length of the frame format overwrites the length that the library prepends.
      packed.writeUInt32LE(packedLength, 0)
      pieces.push(packed)
    }
  }
  pieces.push(uint32(0))
  return pieces
}

function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32LE(value)
  return bytes
}

export function readLz4(bytes: Buffer, magic: number, output: DecompressedOutput): void {
  const frame = readFrameHeader(bytes, magic, output)
  let at = frame.end
  const requireBytes = (length: number): void => {
    if (length > bytes.length - at) {
      throw output.broken(
        'lz4',
        `the frame needs ${length - (bytes.length - at)} more bytes at byte ${at}`,
      )
    }
  }
  for (;;) {
    requireBytes(4)
    const word = bytes.readUInt32LE(at)
    at += 4
    const stored = word >= STORED_BIT
    const length = stored ? word - STORED_BIT : word
    if (length === 0) break
    if (length > frame.maxBlockBytes) {
      throw output.broken(
        'lz4',
        `the block at byte ${at} has ${length} bytes, more than ${frame.maxBlockBytes}`,
      )
    }
    requireBytes(length)
    const data = bytes.subarray(at, at + length)
    if (stored) output.add(data)
    else output.add(readBlock(data, frame.maxBlockBytes, at, output))
    at += length
    if (frame.blockChecksums) {
      requireBytes(4)
      const storedSum = bytes.readUInt32LE(at)
      const computedSum = xxh32(data)
      if (storedSum !== computedSum) {
        throw output.broken(
          'lz4',
          `checksum of the block at byte ${at - length} differs: ` +
            `stored 0x${storedSum.toString(16)}, computed 0x${computedSum.toString(16)}`,
        )
      }
      at += 4
    }
  }
  if (frame.contentChecksum) requireBytes(4)
}

/**
 * Decompresses into `target` a frame of one block that has the header that Kafka and librdkafka
 * write for magic 2. Returns the position after the content, or -1 if the frame needs
 * {@link readLz4}.
 */
export function readSmallLz4({ words, start, end }: Lz4Span, target: Lz4Span): number {
  // The block follows the 7 bytes of the header and its own length of 4, and the end mark follows
  // it.
  const block = { words, start: start + 11, end: end - 4 }
  const isUsual =
    block.start < block.end &&
    words.getUint32(start, true) === FRAME_MAGIC &&
    words.getUint8(start + 4) === WRITE_FLG &&
    words.getUint8(start + 5) === WRITE_BD &&
    words.getUint8(start + 6) === WRITE_HC &&
    words.getUint32(start + 7, true) === block.end - block.start &&
    words.getUint32(block.end) === 0
  const contentEnd = isUsual ? readSmallBlock(block, target) : -1
  return contentEnd - target.start > WRITE_BLOCK_BYTES ? -1 : contentEnd
}

interface FrameHeader {
  readonly maxBlockBytes: number
  readonly blockChecksums: boolean
  readonly contentChecksum: boolean
  /** The position after the header, where the first block begins. */
  readonly end: number
}

function readFrameHeader(bytes: Buffer, magic: number, output: DecompressedOutput): FrameHeader {
  if (bytes.length < 7) throw output.broken('lz4', 'the frame ends inside its header')
  if (bytes.readUInt32LE(0) !== FRAME_MAGIC) {
    throw output.broken('lz4', 'the stream does not start with an LZ4 frame')
  }
  const flg = bytes.readUInt8(4)
  const bd = bytes.readUInt8(5)
  if ((flg & FLG_RESERVED) !== 0 || flg >>> 6 !== 1 || (flg & FLG_INDEPENDENT) === 0) {
    throw output.broken(
      'lz4',
      `the frame has flags 0x${flg.toString(16)}: only version 1 with independent blocks and no dictionary is read`,
    )
  }
  const sizeCode = bd >>> 4
  if ((bd & BD_RESERVED) !== 0 || sizeCode < SMALLEST_SIZE_CODE) {
    throw output.broken('lz4', `the frame has an unknown block size: 0x${bd.toString(16)}`)
  }
  const checksumAt = (flg & FLG_CONTENT_SIZE) === 0 ? 6 : 14
  if (bytes.length <= checksumAt) throw output.broken('lz4', 'the frame ends inside its header')
  if (magic > 0) {
    const stored = bytes.readUInt8(checksumAt)
    const computed = headerChecksum(bytes.subarray(4, checksumAt))
    if (stored !== computed) {
      throw output.broken(
        'lz4',
        `header checksum differs: stored 0x${stored.toString(16)}, computed 0x${computed.toString(16)}`,
      )
    }
  }
  return {
    maxBlockBytes: 1 << (2 * sizeCode + 8),
    blockChecksums: (flg & FLG_BLOCK_CHECKSUM) !== 0,
    contentChecksum: (flg & FLG_CONTENT_CHECKSUM) !== 0,
    end: checksumAt + 1,
  }
}

function readBlock(
  data: Buffer,
  maxBlockBytes: number,
  at: number,
  output: DecompressedOutput,
): Buffer {
  try {
    return readLz4Block(data, maxBlockBytes)
  } catch (cause) {
    throw output.broken('lz4', `the block at byte ${at} is broken`, cause)
  }
}

/** Decompresses a raw block, which has no frame around it. Throws what the library throws. */
export function readLz4Block(data: Buffer, maxBytes: number): Buffer {
  const sized = Buffer.allocUnsafe(4 + data.length)
  // The library allocates the size that it is given, so many tiny blocks must not each ask for the
  // maximum block size.
  const maxContentBytes =
    data.length <= MEASURED_BLOCK_BYTES ? contentBytes(data) : data.length * MAX_EXPANSION
  sized.writeUInt32LE(Math.min(maxBytes, maxContentBytes), 0)
  data.copy(sized, 4)
  return lz4().uncompressSync(sized)
}

/**
 * Returns the size to which a raw block decompresses, if the block is valid. Each of its sequences
 * has a token with two lengths of 4 bits, the literals, and the distance of a match in 2 bytes. A
 * length of 15 continues in further bytes, and the last sequence has no match.
 */
function contentBytes(block: Buffer): number {
  let total = 0
  for (let at = 0; at < block.length;) {
    const token = block[at++] ?? 0
    let literals = token >>> 4
    if (literals === 15)
      for (let byte = 255; byte === 255; literals += byte) byte = block[at++] ?? 0
    total += literals
    at += literals + 2
    if (at > block.length) break
    let match = token & 15
    if (match === 15) for (let byte = 255; byte === 255; match += byte) byte = block[at++] ?? 0
    total += match + MIN_MATCH_BYTES
  }
  return total
}
