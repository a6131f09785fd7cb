import { appendFileSync, readdirSync, rmSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import {
  BatchBuilder,
  buildEndTransactionMarker,
  CorruptBatchError,
  Log,
  StorageIoError,
} from '../../../src/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { abortedTxnsOf } from '../../support/aborted-txns.ts'

const PRODUCER = { producerId: 7n, producerEpoch: 0 }

function opened(...how: Parameters<typeof Log.open>): Log {
  const log = Log.open(...how)
  onTestFinished(() => log.abandon())
  return log
}

function withOpenTransaction(): Log {
  const log = opened(`${temporaryDir()}/orders-0`)
  const builder = new BatchBuilder({ ...PRODUCER, baseSequence: 0, isTransactional: true })
  builder.append(1n, { key: null, value: null })
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  return log
}

it('a reader does not take the removed transaction index of a segment for an empty one', () => {
  const writer = withOpenTransaction()
  const abort = buildEndTransactionMarker(
    { type: 'ABORT', coordinatorEpoch: 0 },
    { ...PRODUCER, timestamp: 1n },
  )
  writer.appendAsLeader(abort, { origin: 'coordinator' })
  writer.roll()
  const reader = opened(writer.dir, { readOnly: true })
  const early = opened(writer.dir, { readOnly: true })
  abortedTxnsOf(early, 0n, 2n)
  expect(writer.deleteOldSegments()).toBe(1)
  expect(() => abortedTxnsOf(reader, 0n, 2n)).toThrow('was removed or replaced')
  expect(abortedTxnsOf(early, 0n, 2n)).toMatchObject([{ producerId: 7n }])
})

it('a read that fails during the replay hides no open transaction', () => {
  const reader = opened(withOpenTransaction().dir, { readOnly: true })
  const failure = new StorageIoError('the disk is away')
  vi.spyOn(reader.segments[0]?.file ?? expect.fail('no segment'), 'read').mockImplementationOnce(
    () => {
      throw failure
    },
  )
  expect(() => [...reader.loadProducerState()]).toThrow(failure)
  expect(reader.lastStableOffset).toBe(0n)
  expect(reader.read(0n, { isolation: 'read_uncommitted' }).slice).toBeDefined()
  expect(() => reader.read(0n, { isolation: 'read_committed' })).toThrow(failure)
  expect(reader.read(0n, { isolation: 'read_committed' }).slice).toBeUndefined()
  expect(reader.producerState.ongoingCount).toBe(1)
})

it('a lasting failure is reported each time, and causes a replay once a minute', () => {
  let now = 0n
  const reader = opened(withOpenTransaction().dir, { readOnly: true, now: () => now })
  const read = vi
    .spyOn(reader.segments[0]?.file ?? expect.fail('no segment'), 'read')
    .mockImplementation(() => {
      throw new StorageIoError('the disk is away')
    })
  for (; now < 100_000n; now += 10_000n)
    expect(() => [...reader.loadProducerState()]).toThrow('away')
  expect(read).toHaveBeenCalledTimes(3)
})

it('damage behind an open transaction does not hide it', () => {
  const writer = withOpenTransaction()
  writer.roll()
  rmSync(`${writer.dir}/${'1'.padStart(20, '0')}.snapshot`)
  appendFileSync(writer.segments[0]?.logPath ?? '', Buffer.alloc(100, 0xff))
  const reader = opened(writer.dir, { readOnly: true })
  expect(() => [...reader.loadProducerState()]).toThrow(CorruptBatchError)
  expect(reader.lastStableOffset).toBe(0n)
})

it('a reader of a finished compaction keeps its records when a start renames the .swap files', () => {
  const dir = copyFixture('damaged/leftover-swap/before/ledger-0')
  const reader = opened(dir, { readOnly: true })
  Log.open(dir).close()
  expect(readdirSync(dir).filter((name) => name.endsWith('.swap'))).toEqual([])
  const contentOf = (log: Log) => [
    Array.from(log.batches({ isolation: 'log_end' }), ({ baseOffset }) => baseOffset),
    abortedTxnsOf(log, 0n, log.logEndOffset),
  ]
  expect(contentOf(reader)).toEqual(contentOf(opened(dir, { readOnly: true })))
})
