import { expect, it, vi } from 'vitest'
import { OFFSETS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { BrokerRefusedError } from '../../../src/base/errors.ts'
import { AppendBudget } from '../../../src/server/memory/append-budget.ts'
import { ProducerLimit } from '../../../src/server/replicas/producer-limit.ts'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'
import { callJson, errorsOf } from '../../support/protocol/json-requests.ts'
import { PRODUCE } from '../../support/server/byte-requests.ts'
import { ID, openTransaction } from '../../support/server/open-transaction.ts'
import { connected, served } from '../../support/server/served.ts'

it('counts the producers of all partitions, and refuses only new ones', async () => {
  const { logs } = await served({ topics: { orders: { partitions: 2 } } })
  for (const { log } of logs.logs.values()) {
    const builder = new BatchBuilder({ producerId: 7n, producerEpoch: 0, baseSequence: 0 })
    builder.append(0n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  const admitted = (most: number): bigint[] =>
    [-1n, 7n, 8n].filter((id) => new ProducerLimit(logs, most).admits(log, id))
  expect(admitted(2)).toEqual([-1n, 7n])
  expect(admitted(3)).toEqual([-1n, 7n, 8n])
})

it('counts producers that were only asked about', async () => {
  const { logs } = await served({ topics: { orders: {} } })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  log.startVerification({
    producerId: 7n,
    producerEpoch: 0,
    baseSequence: 0,
    supportsEpochBump: true,
  })
  expect([7n, 8n].filter((id) => new ProducerLimit(logs, 1).admits(log, id))).toEqual([7n])
})

it('a partition with 10,000 open transactions begins no other, and takes everything else', async () => {
  const { logs } = await served({ topics: { orders: {} } })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  for (const producerId of [7n, 8n]) {
    const isTransactional = producerId === 7n
    const builder = new BatchBuilder({
      producerId,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional,
    })
    builder.append(0n, { key: null, value: null })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const admitted = (isTransactional: boolean): bigint[] =>
    [7n, 8n, 9n].filter((id) => new ProducerLimit(logs).admits(log, id, isTransactional))
  expect([log.producerState.ongoingCount, admitted(true)]).toEqual([1, [7n, 8n, 9n]])
  vi.spyOn(log.producerState, 'ongoingCount', 'get').mockReturnValue(10_000)
  expect([admitted(true), admitted(false)]).toEqual([[7n], [7n, 8n, 9n]])
})

it.each(['THROTTLING_QUOTA_EXCEEDED', 'REQUEST_TIMED_OUT'] as const)(
  'no batch overtakes one that a limit has refused with %s',
  async (kafkaError) => {
    const { broker, client, producer } = await openTransaction()
    const log = broker.logs.logs.get('orders-0')?.log ?? expect.fail('no log')
    const send = async (baseSequence: number): Promise<number | undefined> => {
      const builder = new BatchBuilder({
        producerId: BigInt(producer.producerId),
        producerEpoch: producer.producerEpoch,
        baseSequence,
        isTransactional: true,
      })
      builder.append(0n, { key: null, value: null })
      const partitionData = [{ index: 0, records: builder.build() ?? null }]
      const topicData = [{ name: 'orders', topicId: ZERO_UUID, partitionData }]
      const request = { transactionalId: ID, acks: -1, timeoutMs: 1000, topicData }
      const { responses } = await client.call(PRODUCE, 11, request)
      return responses[0]?.partitionResponses[0]?.errorCode
    }
    const full =
      kafkaError === 'REQUEST_TIMED_OUT'
        ? vi
            .spyOn(AppendBudget.prototype, 'refusalOf')
            .mockReturnValueOnce(new BrokerRefusedError('full', { kafkaError }))
        : vi.spyOn(log.producerState, 'ongoingCount', 'get').mockReturnValue(10_000)
    expect(await send(0)).toBe(ERROR_CODES[kafkaError])
    full.mockRestore()
    expect(await send(1)).toBe(ERROR_CODES.NOT_ENOUGH_REPLICAS)
    expect([await send(0), await send(1)]).toEqual([ERROR_CODES.NONE, ERROR_CODES.NONE])
  },
)

it('for 30 s a refused producer continues where it was refused; after many, all new ones begin with 0', async () => {
  const { logs } = await served({ topics: { orders: {} } })
  const log = logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  const limit = new ProducerLimit(logs)
  const admits = (baseSequence: number, producerId = 7n): boolean =>
    limit.refusalOf(log, { producerId, producerEpoch: 0, baseSequence, isTransactional: false }) ===
    undefined
  const now = vi.spyOn(performance, 'now').mockReturnValue(1000)
  expect(admits(1)).toBe(true)
  const size = vi.spyOn(log.producerState, 'size', 'get').mockReturnValue(350_000)
  expect([admits(5), admits(6)]).toEqual([false, false])
  size.mockReturnValue(0)
  expect([admits(6), admits(5), admits(6, 8n)]).toEqual([false, true, true])
  size.mockReturnValue(350_000)
  for (let id = 100n; id < 116n; id++) admits(0, id)
  size.mockRestore()
  expect([admits(1), admits(0), admits(-1, -1n)]).toEqual([false, true, true])
  now.mockReturnValue(31_001)
  expect(admits(1)).toBe(true)
  now.mockRestore()
})

it('a commit of offsets in a transaction leaves no producer above the limit, or with a negative id', async () => {
  const broker = await served({ topics: { orders: {} } })
  const client = await connected(broker)
  const commit = async (producerId: number): Promise<number | undefined> => {
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }]
    const topics = [{ name: 'orders', partitions }]
    const request = { transactionalId: ID, groupId: 'g', producerId, producerEpoch: 0, topics }
    return errorsOf(await callJson(client, 'TxnOffsetCommit', 4, request)).get('orders-0')
  }
  expect(await commit(7)).toBe(ERROR_CODES.COORDINATOR_NOT_AVAILABLE)
  const name = `${OFFSETS_TOPIC}-${coordinatorPartition('g', 50)}`
  const { producerState } = broker.logs.logs.get(name)?.log ?? expect.fail('no log')
  const full = vi.spyOn(producerState, 'size', 'get').mockReturnValue(350_000)
  expect([await commit(7), await commit(8), await commit(-2)]).toEqual([
    ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
    ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
    ERROR_CODES.INVALID_PRODUCER_ID_MAPPING,
  ])
  full.mockRestore()
  const open = vi.spyOn(producerState, 'ongoingCount', 'get').mockReturnValue(10_000)
  expect(await commit(8)).toBe(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS)
  open.mockRestore()
  expect(producerState.verificationCount).toBe(1)
})

it("a coordinator's partition has a lower limit", async () => {
  const { logs } = (await openTransaction()).broker
  const admits = (name: string, size: number): boolean => {
    const log = logs.logs.get(name)?.log ?? expect.fail('no log')
    vi.spyOn(log.producerState, 'size', 'get').mockReturnValue(size)
    return new ProducerLimit(logs).admits(log, 9999n)
  }
  expect(admits('orders-0', 50_000)).toBe(true)
  expect([49_999, 50_000].map((size) => admits('__transaction_state-0', size))).toEqual([
    true,
    false,
  ])
})
