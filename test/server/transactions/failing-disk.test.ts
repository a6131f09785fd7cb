import { expect, it, onTestFinished, vi } from 'vitest'
import { StorageIoError } from '../../../src/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../../src/server/transactions/log.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'

it('a transaction times out although the disk did not give its record at the start', () => {
  const harness = new TransactionHarness({ topics: { orders: 1 } })
  onTestFinished(() => harness.close())
  const producer = { ...harness.init('payer'), baseSequence: 0 }
  expect(harness.produce('payer', producer, { topic: 'orders', partition: 0 }, 'a')).toBe('NONE')
  harness.restart()
  const index = harness.coordinator.partitionFor('payer') ?? -1
  vi.spyOn(harness.partition(TRANSACTIONS_TOPIC, index).log, 'batches').mockImplementationOnce(
    () => {
      throw new StorageIoError('too many open files')
    },
  )
  expect(harness.coordinator.describe('payer')).toBe('KAFKA_STORAGE_ERROR')
  harness.clock.advance(120_000)
  expect(harness.coordinator.describe('payer')).toMatchObject({ state: 'CompleteAbort' })
  expect(harness.partition('orders', 0).log.lastStableOffset).toBe(2n)
})
