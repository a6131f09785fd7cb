import { mkdirSync, writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  PRODUCER_ID_POSITION,
} from '../../../src/records/layout.ts'
import { Log } from '../../../src/storage/index.ts'
import { MANY_PRODUCERS } from '../../../src/storage/producers/producer-state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = 1_000_000_000n
const COUNT = MANY_PRODUCERS + 10_000

/** One batch of each producer. All have expired but the first two, of which one has an open transaction. */
function directory(): string {
  const [recent, open, old] = [NOW, 1n, 1n].map((timestamp, i) => {
    const producer = { producerId: 0n, producerEpoch: 0, baseSequence: 0 }
    const builder = new BatchBuilder({ ...producer, isTransactional: i === 1 })
    builder.append(timestamp, { key: null, value: null })
    return builder.build() ?? expect.fail('no batch')
  }) as [Buffer, Buffer, Buffer]
  const bytes = Buffer.alloc(COUNT * old.length, old)
  Buffer.concat([recent, open]).copy(bytes)
  for (let i = 0; i < COUNT; i++) {
    const batch = bytes.subarray(i * old.length, (i + 1) * old.length)
    batch.writeUInt32BE(i, 4)
    batch.writeUInt32BE(i, PRODUCER_ID_POSITION + 4)
    batch.writeUInt32BE(crc32c(batch.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  }
  const dir = `${temporaryDir()}/orders-0`
  mkdirSync(dir)
  writeFileSync(`${dir}/00000000000000000000.log`, bytes)
  return dir
}

it('a replay and a recovery drop expired producers once there are many', () => {
  const dir = directory()
  for (const readOnly of [true, false]) {
    const log = Log.open(dir, { readOnly, now: () => NOW })
    const { producerState } = log
    expect([producerState.producer(0n)?.lastTimestamp, log.lastStableOffset]).toEqual([NOW, 1n])
    const { length } = [...producerState.producers()]
    expect(readOnly ? length : producerState.latestSnapshotCount).toBeLessThanOrEqual(10_002)
    log.abandon()
  }
})
