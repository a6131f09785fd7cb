import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { compress, decompress } from '../../../src/records/compression.ts'
import { type BatchFilter, filterBatch } from '../../../src/storage/cleaner/batch-filter.ts'
import { BYTES_PER_STEP, runToCompletion } from '../../../src/base/concurrency/steps.ts'
import type { BatchCodecs } from '../../../src/storage/segments/stepwise-decompression.ts'

const KEEPS_ALL: BatchFilter = {
  checkBatch: () => ({ retention: 'delete-empty', containsMarkerForEmptyTxn: false }),
  retainsRecord: () => true,
  now: 2n ** 60n,
  deleteRetentionMs: 0n,
}

it('rebuilds a large batch in memory that does not grow, and prepares that in steps', async () => {
  const values = [null, Buffer.alloc(10 * BYTES_PER_STEP, 1), Buffer.alloc(100_000, 2)]
  const builder = new BatchBuilder({ compressionType: 'lz4' })
  for (const value of values) builder.append(1n, { key: Buffer.of(1), value })
  let unusedBytes = Infinity
  const codecs: BatchCodecs = {
    decompress: (type, bytes) => Promise.resolve(Buffer.from(decompress(type, bytes))),
    compress: (type, bytes) => {
      unusedBytes = bytes.buffer.byteLength - bytes.length
      const taken = structuredClone(bytes, { transfer: [bytes.buffer as ArrayBuffer] })
      return Promise.resolve(compress(type, Buffer.from(taken)))
    },
  }

  const steps = filterBatch(batchAt(builder.build() ?? Buffer.alloc(0)), KEEPS_ALL, codecs)
  let [step, count] = [steps.next(), 0]
  for (; step.done !== true; step = steps.next(), count++) await step.value

  expect(unusedBytes).toBeLessThan(1000)
  expect(count).toBeGreaterThan(10)
  const rebuilt = batchAt(step.value ?? Buffer.alloc(0))
  expect(rebuilt.deleteHorizonMs).toBe(KEEPS_ALL.now)
  const areSame = Array.from(rebuilt.records(), ({ value }, i) =>
    value === null ? values[i] === null : values[i]?.equals(value),
  )
  expect(areSame).toEqual([true, true, true])
})

it('bytes in headers take as many steps as bytes in values', () => {
  const [key, long] = [Buffer.of(1), Buffer.alloc(500_000)]
  const counts = [{ value: long }, { value: key, headers: [{ key, value: long }] }].map((rest) => {
    const builder = new BatchBuilder()
    for (let i = 0; i < 20; i++) builder.append(1n, { key, ...rest })
    return [...filterBatch(batchAt(builder.build() ?? Buffer.alloc(0)), KEEPS_ALL)].length
  })
  expect(counts).toEqual([4, 4])
})

it('keeps just the chosen records of a long batch', () => {
  const offsets = Array.from({ length: 200 }, (_, i) => BigInt(i))
  const isChosen = (offset: bigint): boolean => offset % 7n < 3n
  const builder = new BatchBuilder()
  for (const time of offsets) builder.append(time, { key: null, value: Buffer.of(1) })
  const filter: BatchFilter = { ...KEEPS_ALL, retainsRecord: (_, { offset }) => isChosen(offset) }
  const bytes = runToCompletion(filterBatch(batchAt(builder.build() ?? Buffer.alloc(0)), filter))
  const left = Array.from(batchAt(bytes ?? Buffer.alloc(0)).records(), ({ offset }) => offset)
  expect(left).toEqual(offsets.filter(isChosen))
})
