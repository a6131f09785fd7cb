import { readFileSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { SIZE_POSITION } from '../../../src/records/layout.ts'
import { TRANSACTIONS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'

it('a transaction times out although the disk did not give its record at the start', () => {
  const harness = new TransactionHarness({ topics: { orders: 1 } })
  onTestFinished(() => harness.close())
  const producer = { ...harness.init('payer'), baseSequence: 0 }
  expect(harness.produce('payer', producer, { topic: 'orders', partition: 0 }, 'a')).toBe('NONE')
  harness.restart()
  const index = harness.coordinator.partitionFor('payer') ?? -1
  vi.spyOn(
    harness.partition(TRANSACTIONS_TOPIC, index).log,
    'uncheckedBatches',
  ).mockImplementationOnce(() => {
    throw new StorageIoError('too many open files')
  })
  expect(harness.coordinator.describe('payer')).toBe('KAFKA_STORAGE_ERROR')
  harness.clock.advance(120_000)
  expect(harness.coordinator.describe('payer')).toMatchObject({ state: 'CompleteAbort' })
  expect(harness.partition('orders', 0).log.lastStableOffset).toBe(2n)
})

it('a batch whose length reaches beyond its segment does not bring back an older state', () => {
  const harness = new TransactionHarness({ topics: { orders: 1 } })
  onTestFinished(() => harness.close())
  const producer = { ...harness.init('payer'), baseSequence: 0 }
  const index = harness.coordinator.partitionFor('payer') ?? -1
  const sizeBefore = harness.partition(TRANSACTIONS_TOPIC, index).log.sizeInBytes
  expect(harness.produce('payer', producer, { topic: 'orders', partition: 0 }, 'a')).toBe('NONE')
  harness.restart()
  const file = harness.partition(TRANSACTIONS_TOPIC, index).log.segments[0]?.logPath ?? ''
  const bytes = readFileSync(file)
  bytes[sizeBefore + SIZE_POSITION] = 0x7f
  writeFileSync(file, bytes)
  expect(harness.coordinator.describe('payer')).toBe('KAFKA_STORAGE_ERROR')
})
