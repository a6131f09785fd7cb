import { expect, it, vi } from 'vitest'
import { LogClosedError, StorageIoError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { ConfigProperties } from '../../../src/storage/index.ts'
import type { Steps } from '../../../src/base/concurrency/steps.ts'
import { batch, DIR, heldLog, produce, type HeldSyncs } from './manual-syncs.ts'

const EPOCHS = `${DIR}/leader-epoch-checkpoint`
const FLUSHED = { 'flush.messages': '1', 'segment.ms': '1000' }

async function withRecords(count: number, ...args: Parameters<typeof heldLog>) {
  const held = heldLog(...args)
  for (let i = 0; i < count; i++) void produce(held.log, i)
  await held.syncs.release()
  return held
}

async function finish(steps: Steps<unknown>, syncs: HeldSyncs): Promise<void> {
  for (const step of steps) await Promise.all([step, syncs.release()])
}

it.each<ConfigProperties>([
  {},
  { 'flush.messages': '1' },
  { preallocate: 'true', 'segment.bytes': '1048576' },
])(
  'appends keep their order and leave the same files, without a sync on the event loop: %o',
  async (config) => {
    const { log, disk, syncs } = heldLog(config)
    const plain = heldLog(config, { backgroundSync: undefined })
    const indexes = [0, 1, 2, 3, 4, 5, 6]
    const offsets = indexes.map((i) => produce(log, i))
    for (const i of indexes) plain.log.appendAsLeader(batch(i))
    await syncs.release()
    expect(await Promise.all(offsets)).toEqual(indexes)
    expect(syncs.onLoop).toEqual([])
    expect(log.segments).toHaveLength(4)
    expect(log.recoveryPoint).toBe(plain.log.recoveryPoint)
    expect(disk.contents()).toEqual(plain.disk.contents())
  },
)

it('the first record of an epoch waits for the checkpoint, and the next for nothing', async () => {
  const { log, syncs } = heldLog()
  void produce(log, 0)
  await syncs.release(1)
  expect([log.logEndOffset, log.leaderEpochs.isEmpty]).toEqual([0n, true])
  expect(await syncs.release()).toBe(1)
  expect(log.appendAsLeaderAsync(batch(1), {})).toMatchObject({ firstOffset: 1n })
})

it.each([0, 1])(
  'an epoch begins with the record of who cannot wait, after %i syncs',
  async (count) => {
    const { log, disk, syncs } = heldLog()
    const offset = produce(log, 1)
    await syncs.release(count)
    log.appendAsLeader(batch(0))
    await syncs.release()
    expect(await offset).toBe(1)
    expect(disk.readFile(EPOCHS, 100).toString()).toBe('0\n1\n0 0\n')
  },
)

it('a batch that would fit does not pass one that waits for a roll, also if it is unpacked', async () => {
  const { log, syncs } = await withRecords(2, { 'compression.type': 'uncompressed' })
  const rolling = produce(log, 2)
  const builder = new BatchBuilder({ compressionType: 'gzip' })
  builder.append(1000n, { key: null, value: Buffer.alloc(1000) })
  const fitting = log.appendAsLeaderAsync(builder.build() ?? expect.fail('no batch'), {})
  await syncs.release(0)
  expect([log.logEndOffset, log.segments.length]).toEqual([2n, 1])
  await syncs.release(1)
  expect([await rolling, (await fitting).firstOffset, log.recoveryPoint]).toEqual([2, 3n, 0n])
  await syncs.release()
  expect(log.recoveryPoint).toBe(2n)
})

it('answers, that of a duplicate too, and the high watermark wait for flush.messages', async () => {
  const { log, syncs } = await withRecords(1, FLUSHED)
  const answers: unknown[] = []
  const send = (i: number): void => void produce(log, i).then((offset) => answers.push(offset))
  send(1)
  await syncs.release(0)
  for (const i of [2, 3, 3]) send(i)
  await syncs.release(0)
  expect([answers, log.highWatermark, log.updateHighWatermark(4n)]).toEqual([[], 1n, 1n])
  await syncs.release(1)
  expect([answers, log.highWatermark]).toEqual([[1], 2n])
  expect(await syncs.release()).toBe(1)
  expect([answers, log.highWatermark]).toEqual([[1, 2, 3, 3], 4n])
})

it('a sync that fails takes back what a flush at the same time has claimed', async () => {
  const { log, disk, syncs, failures } = await withRecords(1, FLUSHED)
  disk.failWhen((operation) => operation === 'sync')
  const offset = produce(log, 1)
  await syncs.release(0)
  disk.failWhen(undefined)
  log.flush()
  await syncs.release()
  expect(await offset).toBeInstanceOf(StorageIoError)
  expect([log.isOpen, log.recoveryPoint, failures.length]).toEqual([false, 1n, 1])
})

it('a prepared cut leaves the event loop only the new length and the directory to sync', async () => {
  const { log, syncs } = await withRecords(2)
  log.roll()
  await finish(
    log.approachTruncation(1n, () => true),
    syncs,
  )
  syncs.onLoop.length = 0
  log.truncateTo(1n)
  expect(new Set(syncs.onLoop)).toEqual(new Set(['00000000000000000000.log', 'orders-0']))
  log.flush()
  expect(syncs.onLoop).toContain('00000000000000000001.snapshot')
})

it('a sync from before a truncation does not count for the records after it', async () => {
  const { log, syncs } = await withRecords(2)
  log.roll()
  await syncs.release(1)
  log.truncateTo(1n)
  log.appendAsLeader(batch(1))
  await syncs.release()
  expect([log.isOpen, log.recoveryPoint]).toEqual([true, 1n])
})

it.each([0, 1, 2, 3, 4, 5, 6, 7])(
  'a log that is given up after %i syncs changes no more',
  async (count) => {
    const { log, disk, syncs, failures } = heldLog()
    const offsets = [0, 1, 2, 3, 4].map((i) => produce(log, i))
    await syncs.release(count)
    log.abandon()
    const before = [disk.contents(), log.recoveryPoint]
    await syncs.release()
    expect(await offsets[4]).toBeInstanceOf(LogClosedError)
    expect([disk.contents(), log.recoveryPoint]).toEqual(before)
    expect([disk.openFiles, failures]).toEqual([[], []])
  },
)

it('a close makes durable what other threads have not come to', async () => {
  const { log, disk } = await withRecords(2)
  log.roll()
  log.deleteRecords(1n)
  log.close({ flush: true })
  expect(disk.readFile(EPOCHS, 100).toString()).toBe('0\n1\n0 1\n')
  expect(disk.powerLoss({ data: 'none', names: 'none', seed: 0 }).contents()).toEqual(
    disk.contents(),
  )
})

it('a new log start, compaction, a flush and retention sync nothing on the event loop', async () => {
  const { log, disk, syncs } = await withRecords(5, {
    'cleanup.policy': 'compact,delete',
    'retention.ms': '1',
  })
  const unused = (): Promise<Buffer> => expect.fail('the batches are small')
  const codecs = { compress: unused, decompress: unused }
  log.deleteRecords(1n)
  await finish(
    log.cleanInSteps({ firstDirtyOffset: 1n, firstUncleanableOffset: 4n, codecs }),
    syncs,
  )
  expect(Array.from(log.batches(), ({ baseOffset }) => baseOffset)).toEqual([3n, 4n])
  await finish(log.flushInSteps(), syncs)
  expect(log.recoveryPoint).toBe(5n)
  await finish(log.deleteOldSegmentsInSteps(5), syncs)
  await syncs.release()
  expect(log.segments.map(({ baseOffset }) => baseOffset)).toEqual([5n])
  expect(disk.readFile(EPOCHS, 100).toString()).toBe('0\n1\n0 5\n')
  expect(syncs.onLoop).toEqual([])
})

it.each([0, 1, 2])(
  'the topic id is durable before a record that comes after %i syncs',
  async (count) => {
    const topicId = 'AAECAwQFBgcICQoLDA0ODw'
    const { log, disk, syncs } = heldLog({}, {}, topicId)
    await syncs.release(count)
    log.appendAsLeader(batch(0))
    const after = disk.powerLoss({ data: 'none', names: 'none', seed: 0 })
    expect(after.readFile(`${DIR}/partition.metadata`, 100).toString()).toContain(topicId)
    await syncs.release()
    expect(log.isOpen).toBe(true)
  },
)

it('who no longer leads begins no epoch', async () => {
  const { log, syncs } = heldLog()
  const appending = log.appendAsLeaderAsync(batch(0), { leaderEpoch: 5 }, () => {
    throw new Error('deposed')
  })
  await Promise.all([expect(appending).rejects.toThrow('deposed'), syncs.release()])
  expect(log.leaderEpochs.isEmpty).toBe(true)
})

it('appends that were prepared leave the same files, without a sync on the event loop', async () => {
  let now = 0n
  const { log, disk, syncs } = heldLog({}, { now: () => now })
  const plain = heldLog({}, { backgroundSync: undefined })
  const waits: boolean[] = []
  for (let i = 0; i < 5; i++) {
    now = BigInt(1000 + i * 10)
    const prepared = log.prepareAppend({ leaderEpoch: 0, bytes: 100, isWanted: () => true })
    waits.push(prepared !== undefined)
    await Promise.all([prepared, syncs.release()])
    for (const each of [log, plain.log]) each.appendAsLeader(batch(i))
  }
  await syncs.release()
  expect(waits).toEqual([true, false, true, false, true])
  expect(syncs.onLoop).toEqual([])
  expect(disk.contents()).toEqual(plain.disk.contents())
})

it.each([
  { isDisturbed: false, encoded: 0 },
  { isDisturbed: true, encoded: 5001 - 2 * 2048 },
])('the snapshot of many producers is encoded before the roll: %o', ({ isDisturbed, encoded }) => {
  const [prepared, plain] = [true, false].map((prepares) => {
    const { log, disk } = heldLog({ 'segment.index.bytes': '10000' }, { backgroundSync: undefined })
    const appendOf = (producerId: bigint): void => {
      const builder = new BatchBuilder({ producerId, producerEpoch: 0, baseSequence: 0 })
      builder.append(1000n, { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    for (let id = 0n; id < 5000n; id++) appendOf(id)
    if (prepares) expect([...log.producerState.prepareSnapshot()]).toHaveLength(2)
    if (isDisturbed) appendOf(5000n)
    Array.from(log.producerState.removeExpiredProducers())
    const written = vi.spyOn(DataView.prototype, 'setInt16')
    log.roll()
    if (prepares) expect(written.mock.calls.length).toBe(encoded)
    written.mockRestore()
    return disk.contents()
  })
  expect(prepared).toEqual(plain)
})

it('the snapshot of a flushed log is encoded before an append that may roll', async () => {
  const { log, syncs } = heldLog({ 'segment.index.bytes': '10000', 'segment.bytes': '1048576' })
  for (let producerId = 0n; producerId < 5000n; producerId++) {
    const builder = new BatchBuilder({ producerId, producerEpoch: 0, baseSequence: 0 })
    builder.append(1000n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  await syncs.release()
  log.flush()
  const expected = { bytes: 1_000_000, timestamp: 1000n, isWanted: () => true }
  await log.prepareAppend(expected)
  expect([...log.producerState.prepareSnapshot()]).toEqual([])
  expect(log.prepareAppend(expected)).toBeUndefined()
})

it('the snapshot is encoded before retention rolls, and an append meanwhile causes no other roll', async () => {
  const { log, syncs } = await withRecords(1, { 'retention.ms': '1' })
  const prepares = vi.spyOn(log.producerState, 'prepareSnapshot')
  const steps = log.deleteOldSegmentsInSteps(5)
  const first = steps.next().value
  const appended = produce(log, 1)
  await Promise.all([first, appended, syncs.release()])
  await finish(steps, syncs)
  expect(prepares).toHaveBeenCalledOnce()
  expect([await appended, log.segments.map(({ baseOffset }) => baseOffset)]).toEqual([1, [1n]])
})

it('logs that roll together share the turns in which they encode their snapshots', async () => {
  const held = await Promise.all(Array.from({ length: 12 }, () => withRecords(2)))
  let [steps, inTurn, mostInATurn] = [0, 0, 0]
  const now = performance.now.bind(performance)
  using time = vi.spyOn(performance, 'now')
  time.mockImplementation(() => now() + 3 * steps)
  const offsets = held.map(({ log }) => {
    vi.spyOn(log.producerState, 'needsPreparation', 'get').mockReturnValue(true)
    vi.spyOn(log.producerState, 'prepareSnapshot').mockImplementation(function* () {
      if (inTurn === 0) setImmediate(() => (inTurn = 0))
      steps++
      mostInATurn = Math.max(mostInATurn, ++inTurn)
      yield
    })
    return produce(log, 2)
  })
  await expect.poll(() => steps).toBe(12)
  for (const { syncs } of held) await syncs.release()
  expect(new Set(await Promise.all(offsets))).toEqual(new Set([2]))
  expect(mostInATurn).toBeLessThan(6)
})
