import { expect, test } from 'vitest'
import { DecompressedTooLargeError } from '../../src/base/errors.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { RecordBatch } from '../../src/records/record-batch.ts'
import { quickLimits, slowLimits } from '../../src/server/replicas/client-batches.ts'

test('the event loop leaves a batch with very many headers to the other thread', () => {
  const headers = Array.from({ length: 10_000 }, () => ({ key: Buffer.alloc(0), value: null }))
  const walked = (count: number, isQuick: boolean): number => {
    const builder = new BatchBuilder()
    for (let i = 0; i < count; i++) builder.append(0n, { key: null, value: null, headers })
    const bytes = builder.build() ?? expect.fail('no batch')
    const limits = isQuick ? quickLimits(bytes, Infinity) : slowLimits(Infinity)
    const cursor = new RecordBatch(bytes, undefined, 0).cursor(limits)
    let records = 0
    while (cursor.next()) records++
    return records
  }
  expect(walked(20, true)).toBe(20)
  expect(() => walked(21, true)).toThrow(DecompressedTooLargeError)
  expect(walked(21, false)).toBe(21)
})

test('the event loop does not unpack a tiny batch to a thousand times its size', () => {
  const unpacked = (valueBytes: number): number => {
    const builder = new BatchBuilder({ compressionType: 'zstd' })
    builder.append(0n, { key: null, value: Buffer.alloc(valueBytes) })
    const bytes = builder.build() ?? expect.fail('no batch')
    return [...new RecordBatch(bytes, undefined, 0).records(quickLimits(bytes, Infinity))].length
  }
  expect(unpacked(16_384)).toBe(1)
  expect(() => unpacked(100_000)).toThrow(DecompressedTooLargeError)
})
