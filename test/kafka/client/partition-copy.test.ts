import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { PartitionCopy } from '../../../src/kafka/client/replica-fetcher/partition-copy.ts'
import { DecompressedTooLargeError } from '../../../src/base/errors.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import { Log } from '../../../src/storage/index.ts'
import { divergingEpoch } from '../../storage/log/diverging-epoch.ts'
import { batch, heldLog } from '../../storage/flush/manual-syncs.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

it('other threads sync a full segment before the copy begins the next', async () => {
  const { log, syncs } = heldLog()
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: '', log })
  copy.leaderEpoch = 0
  const waits: boolean[] = []
  for (const i of [0, 1, 2]) {
    const records = stored(batch(i), i)
    const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records }
    const prepared = copy.prepare(answer, () => true)
    waits.push(prepared !== undefined)
    await Promise.all([prepared, syncs.release()])
    copy.applyResponse(answer)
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
  expect(() => copy.applyResponse(answer)).toThrow('is the highest possible offset')
  expect(log.logEndOffset).toBe(0n)
})

it('copies nothing into a directory that is gone', () => {
  const log = Log.open(join(temporaryDir(), 'orders-0'), { create: true })
  atEndOfTest(() => log.abandon())
  const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: '', log })
  rmSync(log.dir, { recursive: true })
  const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records: batch(0) }
  expect(() => copy.applyResponse(answer)).toThrow('was removed, moved or replaced')
  expect(log.logEndOffset).toBe(0n)
})

it('refuses a marker that unpacks to far more than a marker', () => {
  const { log } = heldLog()
  const builder = new BatchBuilder({
    compressionType: 'gzip',
    producerId: 1n,
    producerEpoch: 0,
    baseSequence: 0,
    partitionLeaderEpoch: 0,
  })
  builder.append(0n, { key: Buffer.of(0, 0, 0, 1), value: Buffer.alloc(100_000) })
  const marker = builder.build() ?? expect.fail('no batch')
  marker.writeInt16BE(0x31, ATTRIBUTES_POSITION) // control, transactional, gzip
  marker.writeUInt32BE(crc32c(marker.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  expect(() => log.appendAsFollower(marker, { leaderEpoch: 0 })).toThrow(DecompressedTooLargeError)
  // Kafka has begun the epoch by the time it reads a marker.
  expect(log.leaderEpochs.latestEpoch).toBe(0)
  expect(log.logEndOffset).toBe(0n)
})

function stored(records: Buffer, baseOffset: number, leaderEpoch = 0): Buffer {
  records.writeBigInt64BE(BigInt(baseOffset), 0)
  records.writeInt32BE(leaderEpoch, 12)
  return records
}

it.each([{}, { 'segment.ms': '1000', 'segment.bytes': '150' }])(
  'a replica prepares a roll in the middle of an answer, with %o',
  async (config) => {
    const { log, syncs } = heldLog(config)
    const copy = new PartitionCopy({
      topic: 'orders',
      partition: 0,
      topicId: '',
      log,
      endsAtSync: true,
    })
    copy.leaderEpoch = 0
    const waits: boolean[] = []
    for (
      let records = Buffer.concat([0, 1, 2].map((i) => stored(batch(i), i)));
      records.length > 0;
    ) {
      const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 0n, records }
      const prepared = copy.prepare(answer, () => true)
      waits.push(prepared !== undefined)
      await Promise.all([prepared, syncs.release()])
      records = records.subarray(copy.applyResponse(answer))
    }
    expect(waits).toEqual([false, false, true])
    expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0n, 2n])
    expect(syncs.onLoop.filter((name) => name.endsWith('.log'))).toEqual([])
  },
)

/** The last lies at the end of the deposed leader, which is therefore told of no difference. */
it.each([1n, 2n, 3n, 4n, 5n, 6n, 7n])(
  'a deposed leader catches up with one that starts at offset %i',
  (start) => {
    const [log, leader] = [heldLog().log, heldLog().log]
    const write = (
      to: Log,
      leaderEpoch: number,
      count: number,
      builder = new BatchBuilder(),
    ): void => {
      for (let i = 0; i < count; i++) builder.append(0n, { key: null, value: null })
      to.appendAsLeader(builder.build() ?? expect.fail('no batch'), { leaderEpoch })
    }
    const producer = { producerId: 1n, producerEpoch: 0 }
    for (const each of [log, leader])
      write(each, 0, 1, new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true }))
    while (log.logEndOffset < 7n) write(log, 0, 1)
    const marker = buildEndTransactionMarker(
      { type: 'COMMIT', coordinatorEpoch: 0 },
      { ...producer, timestamp: 0n },
    )
    leader.appendAsLeader(marker, { leaderEpoch: 1, origin: 'coordinator' })
    while (leader.logEndOffset < 10n) write(leader, 1, 2)
    leader.deleteRecords(start)
    const copy = new PartitionCopy({ topic: 'orders', partition: 0, topicId: '', log })
    copy.leaderEpoch = 1
    const answer = { partitionIndex: 0, errorCode: 0, highWatermark: 10n, logStartOffset: start }
    const diverging = divergingEpoch(leader, copy.end)
    if (diverging !== undefined)
      copy.applyResponse({ ...answer, records: null, divergingEpoch: diverging })
    const records = Buffer.concat(Array.from(leader.batches(), ({ buffer }) => Buffer.from(buffer)))
    copy.applyResponse({ ...answer, records })
    expect([log.logStartOffset, log.lastStableOffset, log.logEndOffset]).toEqual([start, 10n, 10n])
  },
)

it("a cut at the leader's start goes no further, and keeps the producers, if no transaction is open", () => {
  const { log } = heldLog()
  for (const i of [0, 1, 2]) log.appendAsFollower(stored(batch(i), i))
  const prepared: bigint[] = []
  const prepareTruncation = (offset: bigint): undefined => void prepared.push(offset)
  const copy = new PartitionCopy({
    topic: 'orders',
    partition: 0,
    topicId: '',
    log,
    prepareTruncation,
  })
  const answer = {
    ...{ partitionIndex: 0, errorCode: 0, highWatermark: 2n, logStartOffset: 2n, records: null },
    divergingEpoch: { epoch: 0, endOffset: 2n },
  }
  void copy.prepare(answer, () => true)
  copy.applyResponse(answer)
  expect([prepared, log.logEndOffset, log.producerState.size]).toEqual([[2n], 2n, 1])
})
