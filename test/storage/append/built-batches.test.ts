import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { BatchBuilder, batchAt, RecordBatch } from '../../../src/index.ts'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { recordSummaryOf } from '../../../src/records/record-summary.ts'
import {
  type LeaderAppendParams,
  planLeaderAppend,
} from '../../../src/storage/append/append-plan.ts'
import { parseLogConfig } from '../../../src/storage/config/log-config.ts'

const NOW = 1_700_000_000_000n
const CODECS = COMPRESSION_TYPES.slice(1)
const PARAMS: LeaderAppendParams = {
  config: parseLogConfig({}),
  origin: 'client',
  leaderEpoch: 0,
  logEndOffset: 0n,
  now: NOW,
  maxDecompressedBytes: undefined,
  topicPartition: 't-0',
}

function attempt(work: () => unknown): unknown {
  try {
    return work()
  } catch (error) {
    return String(error)
  }
}

const bytes = fc
  .oneof(
    { weight: 9, arbitrary: fc.nat(70) },
    { weight: 1, arbitrary: fc.integer({ min: 8180, max: 8200 }) },
  )
  .map((size) => Buffer.alloc(size, size))
const records = fc.array(
  fc.record({
    time: fc.oneof(
      { weight: 9, arbitrary: fc.bigInt(NOW, NOW + 200n) },
      { weight: 1, arbitrary: fc.constantFrom(-1n, 0n, 2n ** 62n) },
    ),
    key: fc.option(bytes),
    value: fc.option(bytes),
    headers: fc.constantFrom([], [], [], [{ key: Buffer.from('h') }]),
  }),
  { minLength: 1, maxLength: 4 },
)

test.each(CODECS)(
  'a batch that was built with %s is not decompressed, but a copy is',
  (compressionType) => {
    const payload = vi.spyOn(RecordBatch.prototype, 'payload')
    onTestFinished(() => payload.mockRestore())
    const builder = new BatchBuilder({ compressionType })
    builder.append(NOW, { key: Buffer.from('k'), headers: [{ key: Buffer.from('h') }] })
    const built = builder.build() ?? Buffer.alloc(0)
    planLeaderAppend(built, { ...PARAMS, config: parseLogConfig({ 'cleanup.policy': 'compact' }) })
    expect(payload).toHaveBeenCalledTimes(0)
    planLeaderAppend(Buffer.from(built), PARAMS)
    expect(payload).toHaveBeenCalledTimes(1)
  },
)

test('a built batch fares as its copy does, whatever its owner has changed', async () => {
  const config = fc.constantFrom(
    {},
    { 'cleanup.policy': 'compact' },
    { 'message.timestamp.before.max.ms': '9', 'message.timestamp.after.max.ms': '150' },
    { 'message.timestamp.type': 'LogAppendTime' },
  )
  const change = fc.constantFrom(
    'nothing',
    'payload',
    'batch',
    'batch and checksum',
    'limit',
    'bounds',
  )
  await fc.assert(
    fc.property(
      records,
      fc.constantFrom(...CODECS),
      config,
      change,
      fc.nat(500),
      fc.nat(255),
      (all, compressionType, configs, changed, at, byte) => {
        const builder = new BatchBuilder({ compressionType })
        for (const record of all) builder.append(record.time, record)
        const { payload } = builder
        if (changed === 'payload') payload[at % payload.length] = byte
        const built = builder.build() ?? Buffer.alloc(0)
        if (changed.startsWith('batch')) built[21 + (at % (built.length - 21))] = byte
        if (changed === 'batch and checksum') built.writeUInt32BE(batchAt(built).computeCrc(), 17)
        const params = {
          ...PARAMS,
          config: parseLogConfig(configs),
          maxDecompressedBytes: changed === 'limit' ? payload.length - (at % 2) : undefined,
          bounds:
            changed === 'bounds' ? { headers: 0, keyBytes: 8192, rebuiltItems: 9 } : undefined,
        }
        const outcomeOf = (batch: Buffer): unknown =>
          attempt(() => planLeaderAppend(batch, params)?.bytes.toString('hex'))
        expect(outcomeOf(Buffer.from(built))).toBe(outcomeOf(built))
      },
    ),
    { numRuns: 500 },
  )
})

test('the summary of a damaged batch is what its records say', async () => {
  await fc.assert(
    fc.property(records, fc.nat(500), fc.nat(8), (all, at, bit) => {
      const builder = new BatchBuilder()
      for (const record of all) builder.append(record.time, record)
      const { payload } = builder
      payload[at % payload.length] = (payload[at % payload.length] ?? 0) ^ (1 << bit)
      const batch = new RecordBatch(builder.build() ?? Buffer.alloc(0))
      const expected = attempt(() => {
        const read = [...batch.records()]
        const deltas = read.map((it) =>
          Number(BigInt.asIntN(64, it.timestamp - batch.baseTimestamp)),
        )
        return {
          minDelta: Math.min(...deltas),
          maxDelta: Math.max(...deltas),
          hasNullKeys: read.some(({ key }) => key === null),
          isConsecutive: read.every(({ offset }, index) => offset === BigInt(index)),
        }
      })
      expect(attempt(() => recordSummaryOf(batch, {}))).toEqual(expected)
    }),
    { numRuns: 1000 },
  )
})
