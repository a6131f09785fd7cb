import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { PartitionCopy } from '../../src/client/following/partition-copy.ts'
import { Log } from '../../src/storage/index.ts'
import { batch, heldLog } from '../storage/aside/held-syncs.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'

it('other threads sync a full segment before the copy begins the next', async () => {
  const { log, syncs } = heldLog()
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: '', log })
  copy.leaderEpoch = 0
  const waits: boolean[] = []
  for (const i of [0, 1, 2]) {
    const records = batch(i)
    records.writeBigInt64BE(BigInt(i), 0)
    records.writeInt32BE(0, 12) // the leader epoch
    const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records }
    const prepared = copy.prepare(answer, () => true)
    waits.push(prepared !== undefined)
    await Promise.all([prepared, syncs.release()])
    copy.take(answer)
  }
  expect([waits, log.segments.length]).toEqual([[false, false, true], 2])
  expect(syncs.onLoop.filter((name) => name.endsWith('.log'))).toEqual([])
})

it('refuses a batch after which no fetch could name an offset', () => {
  const { log } = heldLog()
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: '', log })
  copy.leaderEpoch = 0
  const records = batch(0)
  records.writeBigInt64BE(2n ** 63n - 1n)
  const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records }
  expect(() => copy.take(answer)).toThrow('leaves none for the log end')
  expect(log.logEndOffset).toBe(0n)
})

it('copies nothing into a folder that is gone', () => {
  const log = Log.open(join(temporaryFolder(), 'orders-0'), { create: true })
  atEndOfTest(() => log.abandon())
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: '', log })
  rmSync(log.dir, { recursive: true })
  const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records: batch(0) }
  expect(() => copy.take(answer)).toThrow('was removed, moved or replaced')
  expect(log.logEndOffset).toBe(0n)
})
