import { expect, test, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import type { ObservedMetadata } from '../../../src/server/cluster-broker/observed-metadata.ts'
import { clusterCoordinator } from '../../../src/server/cluster-broker/transaction-verification.ts'
import type { AddPartitionsToTxnRequest } from '../../../src/kafka/protocol/messages/add-partitions-to-txn-request.ts'
import { type Partition, partitionKey } from '../../../src/server/replicas/partition.ts'
import { TRANSACTIONS_TOPIC } from '../../../src/kafka/internal-topics/internal-topics.ts'
import type { VerificationResult } from '../../../src/server/transactions/verification.ts'
import { followerOf, NODE, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'

/** Another broker coordinates. It fences epoch 0, and answers in the reverse order. */
async function withRemote(failure?: Error): Promise<{
  ask: (
    transactionalId: string,
    producerEpoch?: number,
    partitionCount?: number,
  ) => Promise<string[]>
  requests: string[][]
}> {
  const { services } = await started(await MiniController.start())
  const metadata = services.metadata as ObservedMetadata
  const links = new BrokerConnections(() => metadata.now, 'PLAINTEXT', {})
  const requests: string[][] = []
  vi.spyOn(links, 'send').mockImplementation((_broker, _exchange, request) => {
    const { transactions } = request as AddPartitionsToTxnRequest
    requests.push(transactions.map(({ transactionalId }) => transactionalId))
    if (failure !== undefined) return Promise.reject(failure)
    const results = transactions.map(({ transactionalId, producerEpoch, topics }) => {
      const partitionErrorCode = ERROR_CODES[producerEpoch === 0 ? 'PRODUCER_FENCED' : 'NONE']
      const topicResults = topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({
          partitionIndex,
          partitionErrorCode,
        })),
      }))
      return { transactionalId, topicResults }
    })
    return Promise.resolve({ resultsByTransaction: results.reverse() })
  })
  const coordinator = clusterCoordinator(() => metadata.now, links, services)
  return {
    requests,
    ask: async (transactionalId, producerEpoch = 1, length = 1) => {
      const partitions = Array.from({ length }, (_, partition) => {
        return { topic: 'orders', partition, key: partitionKey('orders', partition) } as Partition
      })
      return coordinator({ transactionalId, producerId: 1n, producerEpoch }, partitions, true)
    },
  }
}

test('questions gather for the next request, which names an id once, and each gets its own answer', async () => {
  const { ask, requests } = await withRemote()
  const answers = await Promise.all([ask('a'), ask('b', 0), ask('b'), ask('c')])
  expect(requests).toEqual([['a'], ['b', 'c'], ['b']])
  expect(answers.flat()).toEqual(['NONE', 'PRODUCER_FENCED', 'NONE', 'NONE'])
})

test('a request has at most 2000 partitions', async () => {
  const { ask, requests } = await withRemote()
  await Promise.all([ask('a'), ask('b', 1, 1999), ask('c'), ask('d')])
  expect(requests.splice(0)).toEqual([['a'], ['b', 'c'], ['d']])
  expect(await ask('e'.repeat(500), 1, 4001)).toEqual(Array(4001).fill('NONE'))
  expect(requests).toHaveLength(3)
})

test('a request has no more long ids than a broker takes', async () => {
  const { ask, requests } = await withRemote()
  await Promise.all(Array.from({ length: 40 }, (_, i) => ask(`${'€'.repeat(2667)}${i}`)))
  expect(requests.map(({ length }) => length)).toEqual([1, 24, 15])
})

test('questions fail with the request that they wait for, and later ones are sent', async () => {
  const { ask, requests } = await withRemote(new BrokerUnreachableError('silent'))
  const answers = [...(await Promise.all([ask('a'), ask('b')])), await ask('c')]
  expect(answers.flat()).toEqual(Array(3).fill('COORDINATOR_NOT_AVAILABLE'))
  expect(requests).toEqual([['a'], ['c']])
})

test.each([
  { end: 'its follower has the record', isMoved: false },
  { end: 'another broker coordinates', isMoved: true },
])(
  'a transaction waits until $end, and holds up none of another partition',
  async ({ isMoved }) => {
    const controller = await MiniController.start()
    controller.addBroker(3, 1)
    controller.write({
      type: 'FeatureLevelRecord',
      value: { name: 'transaction.version', featureLevel: 2 },
    })
    controller.createTopic('orders', [NODE])
    const topicId = controller.createTopic(TRANSACTIONS_TOPIC, [NODE, 3], undefined, 2)
    const value = {
      ...{ topicId, partitionId: 1, leader: -2, isr: [NODE], replicas: null, directories: null },
      ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
      ...{ eligibleLeaderReplicas: null, lastKnownElr: null },
    }
    controller.write({ type: 'PartitionChangeRecord', value })
    const broker = await started(controller, {
      brokerConfig: { 'broker.heartbeat.interval.ms': '50' },
    })
    const { replicas, transactions, verification } = broker.services
    const fetch = await followerOf(broker, topicId)
    const begin = async (transactionalId: string): Promise<VerificationResult[]> => {
      const producer = await vi.waitUntil(() => {
        const answer = transactions.initProducerId({
          transactionalId,
          timeoutMs: 60_000,
          expected: undefined,
        })
        return 'producerId' in answer && answer
      }, 60_000)
      const partition = replicas.partition('orders', 0) as Partition
      return verification.verify(
        { ...producer, transactionalId },
        [{ partition, baseSequence: 0 }],
        true,
      )
    }
    expect(['b', 'a'].map((id) => transactions.partitionFor(id))).toEqual([0, 1])
    const answered = vi.fn()
    const stalled = begin('b').finally(answered)
    await expect.poll(() => transactions.describe('b')).toMatchObject({ state: 'Ongoing' })
    expect(await begin('a')).toHaveProperty('0.entry')
    expect(answered).not.toHaveBeenCalled()
    if (isMoved) {
      controller.moveLeader(topicId, 3)
      expect(await stalled).toEqual(['COORDINATOR_NOT_AVAILABLE'])
    } else {
      await fetch(2n)
      expect(await stalled).toHaveProperty('0.entry')
    }
  },
)
