import { expect, it } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker, Log } from '../../../src/index.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { abortedTxnsOf } from '../../support/aborted-txns.ts'

const DIR = '/data/orders-0'
const FIRST = `${DIR}/${'0'.repeat(20)}`
const NOW = 1_800_000_000_000n

function open(fs: FaultFileSystem): Log {
  const config = { 'segment.index.bytes': '120' }
  return Log.open(DIR, {
    fs,
    config,
    now: () => NOW,
    isLogDirLocked: true,
    cleanShutdown: false,
    recoveryPoint: 2n,
  })
}

function addGarbage(fs: FaultFileSystem): void {
  const file = fs.open(`${FIRST}.txnindex`, 'read-write')
  file.write(Buffer.alloc(32, 0xff), 2)
  file.sync()
  file.close()
}

it.each([
  ['a lost index', (fs: FaultFileSystem) => fs.remove(`${FIRST}.index`)],
  ['a damaged transaction index', addGarbage],
])('the rebuild after %s below the recovery point may end at any operation', (_, damage) => {
  const fs = new FaultFileSystem()
  const log = open(fs)
  const producer = { producerId: 7n, producerEpoch: 0 }
  const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
  builder.append(NOW, { key: null, value: null })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  const abort = buildEndTransactionMarker(
    { type: 'ABORT', coordinatorEpoch: 0 },
    { ...producer, timestamp: NOW },
  )
  log.appendAsLeader(abort, { origin: 'coordinator' })
  log.roll()
  log.close()
  damage(fs)
  fs.syncDirectory(DIR)
  const crashes: FaultFileSystem[] = []
  fs.onOperation = (_operation, seed) => {
    crashes.push(fs.processDeath(), fs.powerLoss({ data: 'none', names: 'all', seed }))
  }
  open(fs).close()
  expect(crashes.length).toBeGreaterThan(10)
  for (const crashed of crashes) {
    const again = open(crashed)
    expect(again.segments[0]?.largestTimestamp).toBe(NOW)
    expect(abortedTxnsOf(again, 0n, 2n)).toMatchObject([{ producerId: 7n }])
    again.abandon()
  }
})

it.each([0n, 3n])(
  'leader epochs are rebuilt after a crash at any operation, with the recovery point %s',
  (recoveryPoint) => {
    const config = { 'segment.index.bytes': '120' }
    const options = {
      config,
      now: () => NOW,
      isLogDirLocked: true,
      cleanShutdown: false,
      recoveryPoint,
    }
    const fs = new FaultFileSystem()
    const log = Log.open(DIR, { ...options, fs })
    for (const leaderEpoch of [1, 2, 3]) {
      const builder = new BatchBuilder({})
      builder.append(NOW, { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'), { leaderEpoch })
      log.roll()
    }
    const epochs = [...log.leaderEpochs.entries]
    log.close()
    for (const name of fs.list(DIR)) if (/index$|epoch/.test(name)) fs.remove(`${DIR}/${name}`)
    fs.syncDirectory(DIR)
    const crashes: FaultFileSystem[] = []
    fs.onOperation = (_operation, seed) => {
      crashes.push(fs.processDeath(), fs.powerLoss({ data: 'none', names: 'all', seed }))
    }
    Log.open(DIR, { ...options, fs }).close()
    expect(epochs).toHaveLength(3)
    expect(crashes.length).toBeGreaterThan(10)
    for (const crashed of crashes) {
      const again = Log.open(DIR, { ...options, fs: crashed })
      expect(again.leaderEpochs.entries).toEqual(epochs)
      again.abandon()
    }
  },
)
