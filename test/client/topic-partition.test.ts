import { expect, it } from 'vitest'
import type { Cluster } from '../../src/client/cluster.ts'
import { TopicPartition } from '../../src/client/topic-partition.ts'

it('asks again for records that a quota holds back', async () => {
  const data = { partitionIndex: 0, errorCode: 0, highWatermark: 7n, records: null }
  const answers = [
    { throttleTimeMs: 20, errorCode: 0, responses: [] },
    { throttleTimeMs: 0, errorCode: 0, responses: [{ topic: 'orders', partitions: [data] }] },
  ]
  const cluster = {
    bootstrap: 'broker:9092',
    retrying: (attempt: () => unknown) => attempt(),
    send: () => Promise.resolve(answers.shift()),
  } as unknown as Cluster
  const partition = new TopicPartition(cluster, { topic: 'orders', partition: 0, leader: 1 })
  const wish = { offset: 0n, isolation: 'read_uncommitted', maxBytes: 100, maxWaitMs: 0 } as const
  await expect(partition.fetch(wish)).resolves.toBe(data)
  expect(answers).toEqual([])
})
