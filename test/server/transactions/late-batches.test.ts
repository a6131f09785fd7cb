import { expect, it, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { isTimedOut } from '../../../src/server/transactions/transitions.ts'
import { BatchWorkers } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { callJson, errorsOf } from '../../support/protocol/json-requests.ts'
import { ID, type OpenTransaction, openTransaction } from '../../support/server/open-transaction.ts'
import { connected } from '../../support/server/served.ts'

/** As a producer does that keeps its epoch. */
async function abort({ client, producer }: OpenTransaction): Promise<void> {
  const ended = { ...producer, transactionalId: ID, committed: false }
  expect(await callJson(client, 'EndTxn', 3, ended)).toMatchObject({ errorCode: 0 })
}

it('a batch that has waited since before the marker is refused, also if another has been asked about since', async () => {
  const open = await openTransaction()
  const { broker, producer } = open
  const produce = async (): Promise<number | undefined> => {
    // So many records are checked by another thread.
    const $batch = { ...producer, baseSequence: 0, transactional: true, records: 5000 }
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: { $batch } }] }]
    const request = { transactionalId: ID, acks: -1, timeoutMs: 30_000, topicData }
    return errorsOf(await callJson(await connected(broker), 'Produce', 11, request)).get('orders-0')
  }
  let goOn = (): void => undefined
  const held = new Promise<void>((resolve) => (goOn = resolve))
  const until = vi.spyOn(BatchWorkers.prototype, 'forClient')
  atEndOfTest(() => until.mockRestore())
  until.mockImplementationOnce(function (this: BatchWorkers, signal) {
    const thread = this.forClient(signal)
    return { ...thread, prepare: (...all) => held.then(() => thread.prepare(...all)) }
  })
  const late = produce()
  await expect.poll(() => until.mock.calls).not.toEqual([])
  await abort(open)
  expect(await produce()).toBe(ERROR_CODES.TRANSACTION_ABORTABLE)
  goOn()
  const error = await late
  const log = broker.logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  expect([error, log.lastStableOffset]).toEqual([ERROR_CODES.INVALID_TXN_STATE, log.logEndOffset])
})

it('so are offsets', async () => {
  const open = await openTransaction()
  const { broker, client, producer } = open
  const { groups } = broker.services
  const named = { ...producer, transactionalId: ID, groupId: 'readers' }
  await callJson(client, 'FindCoordinator', 3, { keyType: 0, key: 'readers' })
  expect(await callJson(client, 'AddOffsetsToTxn', 3, named)).toMatchObject({ errorCode: 0 })
  const commit = async (): Promise<number | undefined> => {
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: '' }]
    const request = { ...named, topics: [{ name: 'orders', partitions }] }
    const answer = await callJson(await connected(broker), 'TxnOffsetCommit', 4, request)
    return errorsOf(answer).get('orders-0')
  }
  let goOn = (): void => undefined
  const held = new Promise<void>((resolve) => (goOn = resolve))
  const steps = vi.spyOn(groups, 'commitTransactionalOffsets')
  steps.mockImplementationOnce(function* (request) {
    yield held
    return yield* groups.commitTransactionalOffsets(request)
  })
  const late = commit()
  await expect.poll(() => steps.mock.calls).not.toEqual([])
  await abort(open)
  expect(await commit()).toBe(ERROR_CODES.TRANSACTION_ABORTABLE)
  goOn()
  const error = await late
  const { log } =
    broker.logs.logs.get(`${OFFSETS_TOPIC}-${groups.partitionFor('readers')}`) ?? expect.fail('')
  expect([error, log.lastStableOffset]).toEqual([ERROR_CODES.INVALID_TXN_STATE, log.logEndOffset])
})

it('a batch of a transaction with many topics waits in a lane of its own', async () => {
  const { broker, client, producer } = await openTransaction()
  const enter = vi.spyOn(SCHEDULER.lane('long Produce'), 'admit')
  atEndOfTest(() => enter.mockRestore())
  for (const [baseSequence, length] of [1, 101].entries()) {
    const partitions = new Map(Array.from({ length }, (_, i) => [`t${i}`, new Set([0])]))
    const added = {
      ...producer,
      producerId: BigInt(producer.producerId),
      partitions,
      clientVersion: 2,
    } as const
    expect(broker.services.transactions.addPartitions(ID, added)).toBe('NONE')
    const $batch = { ...producer, baseSequence, transactional: true, records: 1 }
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: { $batch } }] }]
    const request = { transactionalId: ID, acks: -1, timeoutMs: 30_000, topicData }
    expect(errorsOf(await callJson(client, 'Produce', 12, request)).get('orders-0')).toBe(0)
    expect(enter).toHaveBeenCalledTimes(baseSequence)
  }
})

it('many transactions are described among the lists', async () => {
  const { client } = await openTransaction()
  using enter = vi.spyOn(SCHEDULER.lane('lists of DescribeTransactions', { maxBegun: 1 }), 'admit')
  const transactionalIds = Array.from({ length: 101 }, (_, i) => `${i}`)
  const answer = await callJson(client, 'DescribeTransactions', 0, { transactionalIds })
  expect(answer['transactionStates']).toHaveLength(101)
  expect(enter).toHaveBeenCalledOnce()
})

it('a transaction of a two-phase commit never times out', async () => {
  const open = (await openTransaction()).broker.services.transactions.describe(ID)
  if (typeof open !== 'object') expect.fail(open)
  const ends = (timeoutMs: number): boolean => isTimedOut({ ...open, timeoutMs }, 2n ** 60n)
  expect([2 ** 31 - 2, 2 ** 31 - 1].map(ends)).toEqual([true, false])
})
