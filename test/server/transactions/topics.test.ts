import { expect, it } from 'vitest'
import { callJson } from '../../support/protocol/json-requests.ts'
import { ID, openTransaction } from '../../support/server/open-transaction.ts'

it('a transaction gets all partitions of a topic that is named twice, and no topic without one', async () => {
  const { client, producer } = await openTransaction()
  const wide = {
    name: 'wide',
    numPartitions: 2,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }
  await callJson(client, 'CreateTopics', 7, { topics: [wide] })
  const topics = [
    { name: 'wide', partitions: [0] },
    { name: 'absent', partitions: [] },
    { name: 'wide', partitions: [1] },
  ]
  await callJson(client, 'AddPartitionsToTxn', 5, {
    transactions: [{ ...producer, transactionalId: ID, verifyOnly: false, topics }],
  })
  const described = await callJson(client, 'DescribeTransactions', 0, { transactionalIds: [ID] })
  expect(described['transactionStates']).toMatchObject([
    {
      topics: [
        { topic: 'orders', partitions: [0] },
        { topic: 'wide', partitions: [0, 1] },
      ],
    },
  ])
})
