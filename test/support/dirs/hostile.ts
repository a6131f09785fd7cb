import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  BASE_TIMESTAMP_POSITION,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
  MAX_TIMESTAMP_POSITION,
  OFFSET_POSITION,
  RECORD_BATCH_OVERHEAD,
  RECORDS_COUNT_POSITION,
  SIZE_POSITION,
} from '../../../src/records/layout.ts'

const LOG = '00000000000000000000.log'
const MAX_INT32 = 0x7fffffff
const MAX_INT64 = 0x7fffffffffffffffn

/** Small files that promise much: counts, offsets, times and sizes that no work may depend on. Each has valid checksums. */
export const HOSTILE: Readonly<Record<string, () => Readonly<Record<string, Buffer>>>> = {
  'a batch that promises 2^31 records': () => ({
    [LOG]: changed(batch(), (bytes) => {
      bytes.writeInt32BE(MAX_INT32, LAST_OFFSET_DELTA_POSITION)
      bytes.writeInt32BE(MAX_INT32, RECORDS_COUNT_POSITION)
    }),
  }),
  'thirty empty batches of 2^31 offsets each': () => ({
    [LOG]: Buffer.concat(
      Array.from({ length: 30 }, (_, i) =>
        changed(batch().subarray(0, RECORD_BATCH_OVERHEAD), (bytes) => {
          bytes.writeBigInt64BE(BigInt(i) * 2n ** 31n, OFFSET_POSITION)
          bytes.writeInt32BE(MAX_INT32, LAST_OFFSET_DELTA_POSITION)
          bytes.writeInt32BE(0, RECORDS_COUNT_POSITION)
        }),
      ),
    ),
  }),
  'segments 2^62 offsets apart': () => ({
    [LOG]: batch(),
    '04611686018427387904.log': batch({ baseOffset: 2n ** 62n }),
    '09223372036854775800.log': batch({ baseOffset: MAX_INT64 - 7n }),
  }),
  'times from one end of int64 to the other': () => ({
    [LOG]: Buffer.concat([
      changed(batch(), (bytes) => {
        bytes.writeBigInt64BE(MAX_INT64, BASE_TIMESTAMP_POSITION)
        bytes.writeBigInt64BE(MAX_INT64, MAX_TIMESTAMP_POSITION)
      }),
      changed(batch({ baseOffset: 3n }), (bytes) => {
        bytes.writeBigInt64BE(-MAX_INT64 - 1n, BASE_TIMESTAMP_POSITION)
        bytes.writeBigInt64BE(-MAX_INT64 - 1n, MAX_TIMESTAMP_POSITION)
      }),
    ]),
  }),
  'a record that promises 2^31 headers': () => ({
    [LOG]: withBody([30, 0, 0, 0, 1, 1, ...VARINT_MAX]),
  }),
  'a record that promises a key of 2^31 bytes': () => ({
    [LOG]: withBody([30, 0, 0, 0, ...VARINT_MAX]),
  }),
  'a payload of every codec that is none': () => ({
    [LOG]: Buffer.concat(
      [1, 2, 3, 4, 5, 7].map((codec, i) =>
        changed(batch({ baseOffset: BigInt(3 * i) }), (bytes) => {
          bytes.writeInt16BE(codec, ATTRIBUTES_POSITION)
        }),
      ),
    ),
  }),
  'a producer for each of a hundred batches, all in open transactions': () => ({
    [LOG]: Buffer.concat(
      Array.from({ length: 100 }, (_, i) =>
        batch({
          baseOffset: BigInt(3 * i),
          producerId: BigInt(i) * 2n ** 50n,
          producerEpoch: 0,
          baseSequence: 0,
          isTransactional: true,
        }),
      ),
    ),
  }),
  'side files that promise 2^31 entries': () => ({
    [LOG]: batch(),
    'leader-epoch-checkpoint': Buffer.from(`0\n${MAX_INT32}\n0 0\n`),
    '00000000000000000003.snapshot': Buffer.from('0001000000007fffffff', 'hex'),
    '00000000000000000000.index': Buffer.alloc(8_000, 0x7f),
    '00000000000000000000.timeindex': Buffer.alloc(12_000, 0x7f),
    '00000000000000000000.txnindex': Buffer.alloc(3_400, 0x7f),
  }),
}

/** 2^31 − 1 as a varint in zigzag form. */
const VARINT_MAX = [0xfe, 0xff, 0xff, 0xff, 0x0f]

/** Writes one of {@link HOSTILE} as the partition directory `dir`. */
export function makeHostile(dir: string, files: Readonly<Record<string, Buffer>>): void {
  mkdirSync(dir, { recursive: true })
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(dir, name), bytes)
}

/** Three records. */
function batch(options: BatchBuilderOptions = {}): Buffer {
  const builder = new BatchBuilder(options)
  for (const value of ['a', 'b', 'c']) {
    builder.append(1_767_225_600_000n, { key: null, value: Buffer.from(value) })
  }
  return Buffer.from(builder.build() ?? expectBatch())
}

function expectBatch(): never {
  throw new Error('no batch was built')
}

/** One record whose bytes are given. */
function withBody(body: readonly number[]): Buffer {
  const bytes = Buffer.concat([
    batch().subarray(0, RECORD_BATCH_OVERHEAD),
    Buffer.from(body),
    Buffer.alloc(16),
  ])
  return changed(bytes, () => {
    bytes.writeInt32BE(1, RECORDS_COUNT_POSITION)
    bytes.writeInt32BE(0, LAST_OFFSET_DELTA_POSITION)
  })
}

/** A copy with the right size and checksum for what `change` made of it. */
function changed(original: Buffer, change: (bytes: Buffer) => void): Buffer {
  change(original)
  const bytes = Buffer.from(original)
  bytes.writeInt32BE(bytes.length - 12, SIZE_POSITION)
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}
