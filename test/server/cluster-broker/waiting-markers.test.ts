import { expect, test, vi } from 'vitest'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import { markersToLeaders } from '../../../src/server/cluster-broker/transaction-markers.ts'
import type { ObservedMetadata } from '../../../src/server/cluster-broker/observed-metadata.ts'
import type { Transaction } from '../../../src/server/transactions/transaction.ts'
import { NODE, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'

test('while 100,000 markers wait, only small transactions get theirs', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const { replicas, transactions } = broker.services
  const now = () => (broker.services.metadata as ObservedMetadata).now
  for (const name of ['orders', '__transaction_state']) controller.createTopic(name, [NODE])
  await expect.poll(() => replicas.partition('__transaction_state', 0)).toHaveProperty('log')
  const connections = new BrokerConnections(now, 'PLAINTEXT', {})
  const { write } = markersToLeaders({ now, connections, nodeId: NODE, own: () => broker.services })
  const marker = {
    producerId: 1n,
    producerEpoch: 0,
    coordinatorEpoch: 0,
    outcome: 'COMMIT',
  } as const
  const mark = async (length: number): Promise<unknown> => {
    const places = Array.from({ length }, () => ({ topic: 'orders', partition: 0 }))
    return (
      await write({ transactionalId: 't', clientVersion: 0 } as Transaction, places, marker)
    )[0]
  }
  const held: ((error: Error) => void)[] = []
  const writes = vi
    .spyOn(transactions, 'writeMarker')
    .mockImplementation(() => new Promise((_, fail) => held.push(fail)))
  const waiting = Promise.allSettled(Array.from({ length: 50 }, () => mark(2000)))
  await expect.poll(() => held.length).toBe(50)
  writes.mockRestore()
  expect([await mark(9), await mark(8)]).toEqual(['LEADER_NOT_AVAILABLE', 'NONE'])
  for (const fail of held) fail(new Error('given up'))
  await waiting
  expect(await mark(9)).toBe('NONE')
})
