import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { KafkatsError } from '../../../src/base/errors.ts'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { planPlainAppend } from '../../../src/storage/append/plain-append.ts'
import {
  planLeaderAppend,
  type AppendPlan,
  type LeaderAppendParams,
} from '../../../src/storage/append/append-plan.ts'
import { parseLogConfig } from '../../../src/storage/config/log-config.ts'
import { runs } from '../../support/part.ts'

const NOW = 1_700_000_000_000n
const CONFIGS = [
  {},
  { 'cleanup.policy': 'compact' },
  { 'message.timestamp.before.max.ms': '1000', 'message.timestamp.after.max.ms': '1000' },
  { 'message.timestamp.before.max.ms': '9007199254740993' },
  { 'message.timestamp.type': 'LogAppendTime' },
  { 'max.message.bytes': '120' },
].map(parseLogConfig)

const timestamps = fc.oneof(
  { weight: 20, arbitrary: fc.bigInt(NOW - 1200n, NOW + 1200n) },
  { weight: 1, arbitrary: fc.constantFrom(-1n, 0n, 2n ** 52n + 1n, 2n ** 63n - 1n) },
)
const bytesOrNull = fc.option(fc.uint8Array({ maxLength: 80 }))

const appends = fc.record({
  records: fc.array(fc.tuple(timestamps, bytesOrNull, bytesOrNull), {
    minLength: 1,
    maxLength: 12,
  }),
  hasProducer: fc.boolean(),
  /** A byte that is changed without its checksum, or with the checksum corrected. */
  damage: fc.option(fc.record({ at: fc.nat(200), to: fc.nat(255), isSummed: fc.boolean() }), {
    freq: 1,
  }),
  config: fc.constantFrom(...CONFIGS),
  logEndOffset: fc.constantFrom(0n, 5n, 2n ** 40n, 2n ** 62n),
})

function outcome(plan: () => AppendPlan | undefined): unknown {
  try {
    const made = plan()
    return made === undefined ? undefined : { ...made, batches: made.batches.length }
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
    return { code: error.code, message: error.message }
  }
}

/** What most producers send: nothing in it may be refused, and every timestamp is exact as a number. */
const plainAppends = fc
  .record({
    records: fc.array(fc.tuple(fc.bigInt(NOW - 1000n, NOW + 1000n), bytesOrNull, bytesOrNull), {
      minLength: 1,
      maxLength: 12,
    }),
    hasProducer: fc.boolean(),
    logEndOffset: fc.constantFrom(0n, 5n, 2n ** 40n, 2n ** 62n),
  })
  .map((append) => ({ ...append, damage: null, config: parseLogConfig({}), isPlain: true }))

test('a plain append is planned as any other, or left to that', async () => {
  const any = appends.map((append) => ({ ...append, isPlain: false }))
  await fc.assert(
    fc.property(fc.oneof(any, plainAppends), (append) => {
      const { records, hasProducer, damage, config, logEndOffset, isPlain } = append
      const builder = new BatchBuilder(
        hasProducer ? { producerId: 7n, producerEpoch: 0, baseSequence: 3 } : {},
      )
      for (const [timestamp, key, value] of records) builder.append(timestamp, { key, value })
      const bytes = builder.build() ?? Buffer.alloc(0)
      if (damage !== null) {
        bytes[damage.at % bytes.length] = damage.to
        if (damage.isSummed) bytes.writeUInt32BE(crc32c(bytes.subarray(21)), 17)
      }
      const before = Buffer.from(bytes)
      const other = Buffer.from(bytes)
      const params: LeaderAppendParams = {
        config,
        origin: 'client',
        leaderEpoch: 4,
        logEndOffset,
        now: NOW,
        maxDecompressedBytes: undefined,
        topicPartition: 'plain-0',
      }
      const fast = outcome(() => planPlainAppend(bytes, params))
      if (fast === undefined) {
        expect(isPlain).toBe(false)
        expect(bytes).toEqual(before)
        return
      }
      expect(fast).toEqual(outcome(() => planLeaderAppend(other, params)))
      expect(bytes).toEqual(other)
    }),
    { numRuns: runs(600) },
  )
})

test("a coordinator's trusted records are planned as if they had been checked", async () => {
  await fc.assert(
    fc.property(plainAppends, ({ records, hasProducer, logEndOffset }) => {
      const producer = { producerId: 7n, producerEpoch: 0, isTransactional: true }
      const builder = new BatchBuilder({ baseSequence: 0, ...(hasProducer && producer) })
      for (const [, key, value] of records) builder.append(NOW, { key: key ?? Buffer.of(1), value })
      const bytes = builder.build() ?? Buffer.alloc(0)
      const other = Buffer.from(bytes)
      const params: LeaderAppendParams = {
        config: parseLogConfig({ 'cleanup.policy': 'compact' }),
        origin: 'coordinator',
        leaderEpoch: 4,
        logEndOffset,
        now: NOW,
        maxDecompressedBytes: undefined,
        topicPartition: 'plain-0',
      }
      expect(outcome(() => planPlainAppend(bytes, { ...params, trustsRecords: true }))).toEqual(
        outcome(() => planLeaderAppend(other, params)),
      )
    }),
    { numRuns: runs(100) },
  )
})
