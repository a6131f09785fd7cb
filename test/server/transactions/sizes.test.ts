import { expect, it, onTestFinished } from 'vitest'
import { TRANSACTIONS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { parseLogConfig } from '../../../src/storage/index.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'

function withBatchesOf(bytes: number): TransactionHarness {
  const made = new TransactionHarness({ config: { 'transaction.state.log.num.partitions': '1' } })
  onTestFinished(() => made.close())
  const config = parseLogConfig({ 'max.message.bytes': `${bytes}` })
  made.partition(TRANSACTIONS_TOPIC, 0).log.updateConfig(config)
  return made
}

// A partition takes four bytes.
it.each([300, 301, 302, 303])('a transaction that fills a batch of %i bytes can end', (bytes) => {
  const made = withBatchesOf(bytes)
  const request = { ...made.init('t'), clientVersion: 0 } as const
  const errors = Array.from({ length: 100 }, (_, i) =>
    made.coordinator.addPartitions('t', {
      ...request,
      partitions: new Map([['gone', new Set([i])]]),
    }),
  )
  expect([...new Set(errors)]).toEqual(['NONE', 'UNKNOWN_SERVER_ERROR'])
  expect(made.coordinator.timeOut('t')).toBe(true)
  expect(made.coordinator.describe('t')).toMatchObject({ state: 'CompleteAbort' })
})

it('ids expire in batches that fit', () => {
  const made = withBatchesOf(300)
  const ids = Array.from({ length: 40 }, (_, i) => `id-${i}`)
  for (const id of ids) made.init(id)
  made.clock.advance(8 * 86_400_000)
  expect(ids.filter((id) => made.coordinator.describe(id) !== undefined)).toEqual([])
})

it('a step expires one batch of ids, and an id that is used meanwhile stays', () => {
  const made = withBatchesOf(300)
  const ids = Array.from({ length: 40 }, (_, i) => `id-${i}`)
  for (const id of ids) made.init(id)
  made.clock.set(made.clock.now() + 8 * 86_400_000)
  made.replicas.count = 0
  made.coordinator.removeExpired()
  expect(made.replicas.count).toBe(1)
  made.init('id-30')
  made.clock.advance(1)
  expect(ids.filter((id) => made.coordinator.describe(id) !== undefined)).toEqual(['id-30'])
})
