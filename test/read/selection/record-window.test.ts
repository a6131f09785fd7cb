import { expect, test } from 'vitest'
import { RecordWindow } from '../../../src/read/selection/record-window.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { RecordBatch } from '../../../src/records/record-batch.ts'
import { recordContextOf } from '../../../src/records/record-context.ts'

const ALL = { startOffset: 0n, onEnd: () => undefined }
const PRODUCER = { producerId: 7n, producerEpoch: 1, baseSequence: 5 }
const HEADERS: readonly BatchBuilderOptions[] = [
  {},
  { partitionLeaderEpoch: 3 },
  { logAppendTime: 99n },
  { compressionType: 'lz4' },
  PRODUCER,
  { ...PRODUCER, producerId: 8n },
  { ...PRODUCER, producerId: 7n + 2n ** 32n },
  { ...PRODUCER, producerEpoch: 2 },
  { ...PRODUCER, isTransactional: true },
]

function batchOf(options: BatchBuilderOptions, count: number): RecordBatch {
  const builder = new BatchBuilder(options)
  for (let index = 0; index < count; index++)
    builder.append(BigInt(index), { key: null, value: Buffer.from(`the value of record ${index}`) })
  return new RecordBatch(builder.build() ?? Buffer.alloc(0))
}

test('a reused view keeps nothing of the batch before', () => {
  const batches = HEADERS.flatMap((header) => [batchOf(header, 1), batchOf(header, 3)])
  const views = new RecordWindow(ALL)
  for (const before of batches) {
    for (const batch of batches) {
      for (const each of [before, batch]) expect(views.open(each)).toBe(true)
      for (const record of batch.records()) {
        const view = views.next()
        expect([view?.toRecord(), view?.context]).toEqual([record, recordContextOf(batch, null)])
      }
      expect(views.next()).toBeUndefined()
    }
  }
})

test.each(['gzip', 'lz4', 'zstd'] as const)(
  '%s batches fill a window by their decompressed size',
  (compressionType) => {
    const zeros = (bytes: number): RecordBatch => {
      const builder = new BatchBuilder({ compressionType })
      builder.append(0n, { key: null, value: Buffer.alloc(bytes) })
      return new RecordBatch(builder.build() ?? Buffer.alloc(0))
    }
    const window = new RecordWindow(ALL)
    expect(window.add(zeros(1_000_000), true)).toBe(false)
    window.clear()
    const batch = zeros(60_000)
    while (window.add(batch, true));
    expect(window.table.rowCount).toBe(5)
    expect(new RecordWindow({ ...ALL, maxDecompressedBytes: 60_000 }).add(batch, true)).toBe(false)
  },
)
