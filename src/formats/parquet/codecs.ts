import type { Compressors } from 'hyparquet'
import { brotliDecompressSync } from 'node:zlib'
import { asBuffer } from '../../base/bytes/views.ts'
import { decompress } from '../../records/compression.ts'
import { readLz4Block } from '../../records/lz4-frame.ts'

/**
 * The functions that decompress a Parquet page of a known uncompressed size, keyed by codec. They
 * use the same libraries as record batches do.
 */
export const CODECS = {
  SNAPPY: (bytes, size) => decompress('snappy', asBuffer(bytes), { maxBytes: size }),
  GZIP: (bytes, size) => decompress('gzip', asBuffer(bytes), { maxBytes: size }),
  ZSTD: (bytes, size) => decompress('zstd', asBuffer(bytes), { maxBytes: size }),
  BROTLI: (bytes, size) => brotliDecompressSync(bytes, { maxOutputLength: Math.max(size, 1) }),
  LZ4_RAW: (bytes, size) => readLz4Block(asBuffer(bytes), size),
  LZ4: (bytes, size) => readHadoopLz4(asBuffer(bytes), size) ?? readLz4Block(asBuffer(bytes), size),
} as const satisfies Compressors

/**
 * Decompresses LZ4 in Hadoop's framing, or returns undefined if the bytes are not such frames.
 * Under the codec name LZ4, Hadoop writes frames, whereas older releases of Arrow wrote a bare
 * block. A frame has its uncompressed size and then blocks, each after its compressed size. The
 * sizes are big-endian uint32.
 */
function readHadoopLz4(bytes: Buffer, size: number): Buffer | undefined {
  const blocks: Buffer[] = []
  let at = 0
  let done = 0
  const nextSize = (): number => ((at += 4) > bytes.length ? Infinity : bytes.readUInt32BE(at - 4))
  while (at < bytes.length) {
    const frameEnd = done + nextSize()
    if (frameEnd > size) return undefined
    while (done < frameEnd) {
      const stored = nextSize()
      if (at + stored > bytes.length) return undefined
      const block = readLz4Block(bytes.subarray(at, (at += stored)), frameEnd - done)
      blocks.push(block)
      done += block.length
    }
  }
  return Buffer.concat(blocks)
}
