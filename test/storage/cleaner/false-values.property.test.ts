import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { MAX_INT64 } from '../../../src/base/bytes/limits.ts'
import { BatchBuilder, KafkatsError, Log } from '../../../src/index.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LAST_OFFSET_DELTA_POSITION,
} from '../../../src/records/layout.ts'
import { SLOT_BYTES } from '../../../src/storage/cleaner/offset-map.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = 1_800_000_000_000n
const TIME = fc.constantFrom(NOW, NOW, NOW, -1n, -2n, 0n, MAX_INT64, -MAX_INT64 - 1n)

/** What an append does not check. */
interface Claims {
  readonly keys: readonly string[]
  readonly firstDelta?: bigint
  readonly timestamp?: bigint
  readonly deleteHorizonMs?: bigint | undefined
  readonly areTombstones?: boolean
}

function batchOf({ keys, firstDelta = 0n, timestamp = NOW, ...rest }: Claims): Buffer {
  const builder = new BatchBuilder({
    allowsBefore1970: true,
    deleteHorizonMs: rest.deleteHorizonMs,
  })
  const value = rest.areTombstones === true ? null : Buffer.from('v')
  for (const [i, key] of keys.entries())
    builder.appendWithOffset(firstDelta + BigInt(i), timestamp, { key: Buffer.from(key), value })
  const bytes = builder.build() ?? expect.fail('no batch')
  bytes.writeInt32BE(keys.length - 1, LAST_OFFSET_DELTA_POSITION)
  bytes.writeUInt32BE(crc32c(bytes.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return bytes
}

/** With an empty active segment. */
function logOf(batches: readonly Claims[], deleteRetentionMs = 0n): Log {
  const config = {
    'cleanup.policy': 'compact',
    'delete.retention.ms': String(deleteRetentionMs),
    'message.timestamp.after.max.ms': String(MAX_INT64),
  }
  const log = Log.open(join(temporaryDir(), 'orders-0'), { config, now: () => NOW })
  for (const claims of batches) log.appendAsLeader(batchOf(claims))
  log.roll()
  return log
}

function bytesOf({ dir }: Log): Buffer {
  const names = readdirSync(dir).filter((name) => name.endsWith('.log'))
  return Buffer.concat(names.map((name) => readFileSync(join(dir, name))))
}

const allOf = (log: Log, slotCount: number): Parameters<Log['clean']>[0] => ({
  firstDirtyOffset: 0n,
  firstUncleanableOffset: log.logEndOffset,
  dedupeBufferBytes: slotCount * SLOT_BYTES,
})

it('whatever a producer claims, compaction keeps the records of others, and the log takes more', async () => {
  const claims = fc.record({
    keys: fc.array(fc.constantFrom('a', 'b', 'c', 'd', 'e'), { minLength: 1, maxLength: 4 }),
    firstDelta: fc.constantFrom(0n, 1n, 7n, 1_000_000_000n),
    timestamp: TIME,
    deleteHorizonMs: fc.option(TIME, { nil: undefined, freq: 2 }),
    areTombstones: fc.boolean(),
  })
  const batches = fc.array(claims, { minLength: 1, maxLength: 4 })
  const retention = fc.constantFrom(0n, MAX_INT64 - NOW, MAX_INT64)
  const slots = fc.integer({ min: 2, max: 9 })
  await fc.assert(
    fc.property(batches, retention, slots, (claimed, retentionMs, slotCount) => {
      const honest = ['<first>', '<last>']
      const log = logOf([{ keys: ['<first>'] }, ...claimed, { keys: ['<last>'] }], retentionMs)
      const append = (): void => {
        honest.push(`<${honest.length}>`)
        log.appendAsLeader(batchOf({ keys: honest.slice(-1) }))
      }
      const steps = log.cleanInSteps(allOf(log, slotCount))
      try {
        while (steps.next().done !== true) if (honest.length < 200) append()
      } catch (error) {
        // Kafka gives such a log up, too.
        if (!(error instanceof KafkatsError)) throw error
      }
      append()
      const bytes = bytesOf(log)
      log.close()
      expect(honest.filter((key) => !bytes.includes(key))).toEqual([])
    }),
    { numRuns: 100 },
  )
})

it('a pass whose map fills at a false offset ends with that batch', () => {
  const log = logOf([{ keys: ['a', 'b'], firstDelta: 1000n }, { keys: ['c'] }])
  expect(log.clean(allOf(log, 2))).toMatchObject({ endOffset: 2n, segmentsBefore: 1 })
  log.close()
})

it('a pass whose map would fill in a batch that reaches into the next segment refuses it', () => {
  const log = logOf([{ keys: ['a', 'b'] }])
  const path = log.segments[0]?.file.path ?? expect.fail('no segment')
  const bytes = readFileSync(path)
  bytes.writeBigInt64BE(1000n)
  writeFileSync(path, bytes)
  expect(() => log.clean(allOf(log, 2))).toThrow(
    "a batch's offsets 1000 to 1001 reach into the next segment, which begins at 2",
  )
  expect(bytesOf(log)).toEqual(bytes)
  log.close()
})

it('a tombstone gets no horizon with the largest delete.retention.ms', () => {
  const log = logOf([{ keys: ['a'], areTombstones: true }], MAX_INT64)
  const before = bytesOf(log)
  log.clean(allOf(log, 9))
  expect(bytesOf(log)).toEqual(before)
  log.close()
})
