import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { asDataView } from '../../src/base/bytes/views.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { compress } from '../../src/records/compression.ts'
import { RECORD_BATCH_OVERHEAD } from '../../src/records/layout.ts'
import { readSmallLz4 } from '../../src/records/lz4-frame.ts'
import { PayloadBuffer } from '../../src/records/payload-buffer.ts'
import { RecordBatch } from '../../src/records/record-batch.ts'
import { runs } from '../support/part.ts'

/** It has matches of every short distance, and long runs of literals. */
const content = fc
  .array(
    fc.tuple(
      fc.oneof(fc.uint8Array({ minLength: 1 }), fc.uint8Array({ minLength: 280, maxLength: 300 })),
      fc.nat(600),
    ),
    { maxLength: 5 },
  )
  .map((parts) =>
    Buffer.concat([Buffer.alloc(99), ...parts.map(([fill, size]) => Buffer.alloc(size, fill))]),
  )

test('a small lz4 frame needs no library', async () => {
  await fc.assert(
    fc.property(content, (bytes) => {
      const frame = compress('lz4', bytes)
      const room = Buffer.alloc(bytes.length + 9)
      const end = readSmallLz4(
        { words: asDataView(frame), start: 0, end: frame.length },
        { words: asDataView(room), start: 1, end: room.length },
      )
      expect(room.subarray(1, end)).toEqual(bytes)
    }),
    { numRuns: runs(100) },
  )
})

test.each(['lz4', 'zstd'] as const)(
  'a changed %s payload is declined, or is what the library finds',
  async (compressionType) => {
    const payloads = new PayloadBuffer(8192)
    const changes = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 15 })
    await fc.assert(
      fc.property(content, changes, (value, all) => {
        const builder = new BatchBuilder({ compressionType })
        builder.append(0n, { key: null, value })
        const intact = builder.build() ?? Buffer.alloc(0)
        for (const [place, byte] of all) {
          const changed = new RecordBatch(Buffer.from(intact))
          changed.buffer[
            RECORD_BATCH_OVERHEAD + (place % (intact.length - RECORD_BATCH_OVERHEAD))
          ] = byte
          payloads.clear()
          expect(payloads.add(new RecordBatch(intact))).toBe(true)
          const start = payloads.length
          if (payloads.add(changed))
            expect(payloads.bytes.subarray(start, payloads.length)).toEqual(changed.payload())
        }
      }),
      { numRuns: runs(60) },
    )
  },
)
