import { expect, test, vi } from 'vitest'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { NODE, started } from '../support/kafka/mini-cluster.ts'
import { MiniController } from '../support/kafka/mini-controller.ts'
import { callJson, errorsOf } from '../support/protocol/json-requests.ts'
import { connected } from '../support/server/served.ts'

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
