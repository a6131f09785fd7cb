import { expect, test, vi } from 'vitest'
import { RequestBatcher } from '../../../src/kafka/client/request-batcher.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import { WRITE_MARKERS } from '../../../src/server/cluster-broker/exchanges.ts'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { NODE, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson, errorsOf } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'

/** Beside broker 3, which stays in sync without fetching. */
async function coordinator(controller: MiniController): Promise<Broker> {
  controller.addBroker(3, 1)
  controller.createTopic('__transaction_state', [NODE])
  const brokerConfig = { 'broker.heartbeat.interval.ms': '50', 'replica.lag.time.max.ms': '600000' }
  return started(controller, { brokerConfig })
}

/** Commits a transaction over the topic of its own name. */
async function commit({ services: { transactions } }: Broker, id: string): Promise<void> {
  const begin = { transactionalId: id, timeoutMs: 60_000, expected: undefined }
  await expect.poll(() => transactions.initProducerId(begin)).toHaveProperty('producerId')
  const known = transactions.describe(id)
  if (typeof known !== 'object') throw new Error(known)
  const partitions = new Map([[id, new Set([0])]])
  expect(transactions.addPartitions(id, { ...known, partitions, clientVersion: 0 })).toBe('NONE')
  transactions.endTransaction(id, { ...known, outcome: 'COMMIT', clientVersion: 0 })
}

function stateOf({ services }: Broker, id: string): string | undefined {
  const known = services.transactions.describe(id)
  return typeof known === 'object' ? known.state : known
}

test('a queued marker goes to the new leader alone, and one that is sent is waited for', async () => {
  const controller = await MiniController.start()
  const topicIds = ['sent', 'queued'].map((name) => controller.createTopic(name, [NODE]))
  for (const topicId of topicIds) controller.moveLeader(topicId, 3)
  let answer = (): void => undefined
  const answered = new Promise((resolve) => (answer = () => resolve({ markers: [] })))
  let requestCount = 0
  using ask = vi.spyOn(BrokerConnections.prototype, 'send')
  ask.mockImplementation((_leader, exchange) => {
    if (!Object.is(exchange, WRITE_MARKERS))
      return Promise.reject(new BrokerUnreachableError('gone'))
    requestCount++
    return answered
  })
  using send = vi.spyOn(RequestBatcher.prototype, 'send')
  const broker = await coordinator(controller)
  await commit(broker, 'sent')
  await commit(broker, 'queued')
  await expect.poll(() => send.mock.calls.length).toBe(2)
  for (const topicId of topicIds) controller.moveLeader(topicId, NODE)
  await expect.poll(() => stateOf(broker, 'queued')).toBe('CompleteCommit')
  expect(stateOf(broker, 'sent')).toBe('PrepareCommit')
  answer()
  await expect.poll(() => stateOf(broker, 'sent')).toBe('CompleteCommit')
  expect(requestCount).toBe(1)
})

test('a marker for this broker waits for its own followers, and for no others', async () => {
  const controller = await MiniController.start()
  controller.createTopic('stalled', [NODE, 3])
  controller.createTopic('free', [NODE])
  const broker = await coordinator(controller)
  const stalled = broker.services.replicas.partition('stalled', 0)
  if (typeof stalled === 'string') throw new Error(stalled)
  await commit(broker, 'stalled')
  await expect.poll(() => stalled.log.logEndOffset).toBe(1n)
  await commit(broker, 'free')
  // After 30 s the first marker would make way.
  await expect.poll(() => stateOf(broker, 'free'), { timeout: 20_000 }).toBe('CompleteCommit')
  expect(stateOf(broker, 'stalled')).toBe('PrepareCommit')
  stalled.followers?.fetched({ brokerId: 3, brokerEpoch: -1n, fetchOffset: 1n, logStartOffset: 0n })
  await expect.poll(() => stateOf(broker, 'stalled')).toBe('CompleteCommit')
})

test('a marker that no follower has is not acknowledged by a broker that has stopped leading after its flush', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller, {
    brokerConfig: { 'broker.heartbeat.interval.ms': '50' },
  })
  const { replicas, transactions } = broker.services
  controller.addBroker(3, 1)
  const topicId = controller.createTopic('orders', [NODE, 3])
  const value = { resourceType: 2, resourceName: 'orders', name: 'flush.messages', value: '1' }
  controller.write({ type: 'ConfigRecord', value })
  await expect.poll(() => broker.logs.logs.get('orders-0')?.log.config.flushMessages).toBe(1n)
  // The request waits for its next turn after the flush, and the roles have theirs first.
  vi.spyOn(transactions, 'writeMarker').mockImplementationOnce(async (...marker) => {
    const written = transactions.writeMarker(...marker)
    expect(written).toBeInstanceOf(Promise)
    const error = await written
    controller.moveLeader(topicId, 3)
    await vi.waitUntil(() => replicas.partition('orders', 0) === 'NOT_LEADER_OR_FOLLOWER', 60_000)
    return error
  })
  const marker = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, transactionResult: true }
  const answer = await callJson(await connected(broker), 'WriteTxnMarkers', 1, {
    markers: [{ ...marker, topics: [{ name: 'orders', partitionIndexes: [0] }] }],
  })
  expect(broker.logs.logs.get('orders-0')?.log).toMatchObject({
    highWatermark: 0n,
    logEndOffset: 1n,
  })
  expect(errorsOf(answer).get('orders-0')).toBe(ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
})
