import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { TRANSACTIONS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import {
  readTransaction,
  transactionRecord,
  transactionTombstone,
} from '../../../src/server/transactions/records.ts'
import { Log } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { TransactionHarness } from '../../support/transaction-harness.ts'

const opened: { close(): void }[] = []
afterEach(() => {
  for (const each of opened.splice(0)) each.close()
})

interface RecordedBatch {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly attributes: number
  readonly records: readonly { readonly key: string; readonly value: string | null }[]
}

const flows = JSON.parse(
  readFileSync(join(FIXTURES, 'coordinators', 'records.json'), 'utf8'),
) as readonly { readonly flow: string; readonly transactionState?: readonly RecordedBatch[] }[]

const recorded = flows.flatMap(({ transactionState = [] }) => transactionState)

it('every record of __transaction_state that Kafka wrote is written in the same bytes', () => {
  const records = recorded.flatMap((batch) => batch.records)
  for (const { key, value } of records) {
    const bytes = {
      key: Buffer.from(key, 'base64'),
      value: value === null ? null : Buffer.from(value, 'base64'),
    }
    const { transactionalId, transaction } = readTransaction(bytes)
    expect(
      transaction === undefined
        ? transactionTombstone(transactionalId)
        : transactionRecord(transaction, 1),
    ).toEqual(bytes)
  }
  expect(records.length).toBe(30)
})

it('every record in the log directory of a real broker too', () => {
  const log = Log.open(copyFixture('broker-4.1.0/__transaction_state-0'))
  opened.push(log)
  let count = 0
  for (const batch of log.batches()) {
    for (const { key, value } of batch.records()) {
      if (key === null) throw new Error('a record without a key')
      const { transactionalId, transaction } = readTransaction({ key, value })
      const written =
        transaction === undefined
          ? transactionTombstone(transactionalId)
          : transactionRecord(transaction, value?.readInt16BE(0) ?? 0)
      expect(written.key.equals(key)).toBe(true)
      expect(written.value?.toString('hex')).toBe(value?.toString('hex'))
      count++
    }
  }
  expect(count).toBeGreaterThan(3)
})

it('the coordinator writes batches of one record with the fields of Kafka', () => {
  const harness = new TransactionHarness({
    config: { 'transaction.state.log.num.partitions': '1' },
    topics: { orders: 1 },
  })
  opened.push(harness)
  const producer = harness.init('v2-a')
  expect(
    harness.produce(
      'v2-a',
      { ...producer, baseSequence: 0 },
      { topic: 'orders', partition: 0 },
      'x',
    ),
  ).toBe('NONE')
  harness.coordinator.endTransaction('v2-a', { ...producer, outcome: 'COMMIT', clientVersion: 2 })
  const { log } = harness.partition(TRANSACTIONS_TOPIC, 0)
  const batches = Array.from(log.batches(), (batch) => ({
    producerId: Number(batch.producerId),
    producerEpoch: batch.producerEpoch,
    baseSequence: batch.baseSequence,
    attributes: batch.buffer.readInt16BE(21),
    count: [...batch.records()].length,
  }))
  const { producerId, producerEpoch, baseSequence, attributes } = recorded[0] ?? expect.fail('none')
  const like = { producerId, producerEpoch, baseSequence, attributes, count: 1 }
  expect(batches).toEqual([like, like, like, like])
})
