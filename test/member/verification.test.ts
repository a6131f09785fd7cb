import { expect, test, vi } from 'vitest'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { BrokerUnreachableError } from '../../src/errors.ts'
import { LeaderLinks } from '../../src/member/leader-links.ts'
import type { ObservedMetadata } from '../../src/member/metadata.ts'
import { clusterCoordinator } from '../../src/member/verification.ts'
import type { AddPartitionsToTxnRequest } from '../../src/protocol/messages/add-partitions-to-txn-request.ts'
import { type Partition, partitionKey } from '../../src/server/replicas/partition.ts'
import { started } from '../support/kafka/mini-cluster.ts'
import { MiniController } from '../support/kafka/mini-controller.ts'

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
  const links = new LeaderLinks(() => metadata.now, 'PLAINTEXT', {})
  const requests: string[][] = []
  vi.spyOn(links, 'ask').mockImplementation((_broker, _exchange, request) => {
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
  const coordinator = clusterCoordinator(() => metadata.now, links)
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
