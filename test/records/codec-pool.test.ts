import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test } from 'vitest'
import { workerEntry } from '../../src/base/platform/worker-entry.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { CodecSlots } from '../../src/records/codec-slots.ts'
import { CodecThreads } from '../../src/records/codec-threads.ts'
import { compress, decompress } from '../../src/records/compression.ts'
import { LazyBatch } from '../../src/records/lazy-batch.ts'

const GZIP = { codec: 'gzip', level: 1 } as const

test('a worker runs the jobs, and ends when the slots are closed', async () => {
  const slots = new CodecSlots()
  const worker = new Worker(workerEntry('codec'))
  onTestFinished(async () => void (await worker.terminate()))
  worker.postMessage(slots.shared)
  const bytes = Buffer.alloc(50_000, 'some words ')
  const slot = slots.submit(GZIP, bytes) ?? NaN
  await expect.poll(() => slots.isDone(slot), { timeout: 60_000 }).toBe(true)
  expect(slots.resultOf(slot).equals(compress('gzip', bytes, GZIP))).toBe(true)
  slots.close()
  expect(await once(worker, 'exit')).toEqual([0])
})

test('the caller repeats the job of a worker that has died, and leaves its slot alone', () => {
  const slots = new CodecSlots()
  const threads = new CodecThreads(slots)
  const texts = Array.from({ length: 100 }, (_, index) => `job ${index}`)
  const taken: string[] = []
  for (const text of texts) {
    threads.compress(GZIP, Buffer.from(text), (it) => taken.push(String(decompress('gzip', it))))
    // A worker marks the first slot as running like this.
    if (text === texts[0]) Atomics.store(new Int32Array(slots.shared), 0, 2)
  }
  threads.finish()
  expect(taken).toEqual(texts)
  expect(String(slots.inputOf(0))).toBe(texts[0])
})

test("a job that fails throws the codec's own error in the caller", () => {
  const threads = new CodecThreads(new CodecSlots())
  threads.compress({ codec: 'gzip', level: 12 }, Buffer.from('x'), () => expect.unreachable())
  expect(() => threads.finish()).toThrow('gzip has no compression level 12')
})

test('a result is not taken for a batch whose bytes have changed since', () => {
  const builder = new BatchBuilder()
  builder.append(0n, { value: Buffer.alloc(40_000, 'a') })
  const bytes = builder.build() ?? Buffer.alloc(0)
  const source = Buffer.alloc(8 * bytes.length, bytes)
  const threads = new CodecThreads(new CodecSlots())
  const recordsAt = (index: number) => {
    const words = new DataView(source.buffer)
    const batch = new LazyBatch(source).within(
      words,
      index * bytes.length,
      (index + 1) * bytes.length,
    )
    return threads.recordsOf(batch, 'none')?.equals(builder.payload)
  }
  expect([0, 1, 2, 3].map(recordsAt)).toEqual([undefined, undefined, true, true])
  source.write('b', 4 * bytes.length + 1000)
  expect([4, 5].map(recordsAt)).toEqual([undefined, true])
})
