import type { Compressors } from 'hyparquet'
import { brotliDecompressSync } from 'node:zlib'
import { asBuffer } from '../../../bytes/views.ts'
import { decompress } from '../../../records/compression.ts'
import { readLz4Block } from '../../../records/lz4-frame.ts'

/** Decompress a page of a known size, with the libraries that batches use too. */
export const CODECS = {
  SNAPPY: (bytes, size) => decompress('snappy', asBuffer(bytes), { maxBytes: size }),
  GZIP: (bytes, size) => decompress('gzip', asBuffer(bytes), { maxBytes: size }),
  ZSTD: (bytes, size) => decompress('zstd', asBuffer(bytes), { maxBytes: size }),
  BROTLI: (bytes, size) => brotliDecompressSync(bytes, { maxOutputLength: Math.max(size, 1) }),
  LZ4_RAW: (bytes, size) => readLz4Block(asBuffer(bytes), size),
} as const satisfies Compressors
