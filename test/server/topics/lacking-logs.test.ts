import { expect, it, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { newTopic } from '../../../src/server/topics/topic-manager.ts'
import type { LogManager } from '../../../src/storage/index.ts'
import { served } from '../../support/server/served.ts'
import { addPartitions } from '../../support/whole-steps.ts'

it('partitions that were added on a full disk get their logs when it has space again', async () => {
  const { services, logs } = await served({ topics: { orders: {} } })
  const { topics, metadata, nodes, replicas } = services
  const first = logs.logs.get('orders-0')
  const create = vi.spyOn(logs as LogManager, 'create').mockImplementation(() => {
    throw new StorageIoError('no space left on device')
  })
  const orders = metadata.image.topics.get('orders') ?? expect.fail('no topic')
  await expect(addPartitions(topics, orders, 3)).rejects.toThrow('no space')
  expect([...topics.createMissingLogs()]).toEqual([])
  expect(replicas.partition('orders', 2)).toBe('NOT_LEADER_OR_FOLLOWER')
  const [partition = expect.fail('no partition')] = orders.partitions
  expect(nodes.partitionRow('orders', 2, partition).leaderId).toBe(-1)
  create.mockRestore()
  await expect.poll(() => replicas.partition('orders', 2)).toHaveProperty('log')
  expect(logs.logs.get('orders-0')).toBe(first)
})

it('a partition has its leader while its log is still to be made', async () => {
  const { topics, metadata, nodes, replicas } = (await served()).services
  const steps = topics.createInSteps(newTopic('orders', 3), 'at once')
  while (!metadata.image.topics.has('orders')) steps.next()
  const partition = metadata.image.topics.get('orders')?.partitions[2] ?? expect.fail('none')
  expect(replicas.partition('orders', 2)).toBe('NOT_LEADER_OR_FOLLOWER')
  const row = nodes.partitionRow('orders', 2, partition)
  expect(row).toMatchObject({ errorCode: 0, leaderId: metadata.image.nodeId, offlineReplicas: [] })
})
