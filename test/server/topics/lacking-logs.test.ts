import { expect, it, vi } from 'vitest'
import { StorageIoError } from '../../../src/errors.ts'
import type { LogManager } from '../../../src/storage/index.ts'
import { served } from '../../support/server/served.ts'

it('partitions that were added on a full disk get their logs when it has space again', async () => {
  const { services, logs } = await served({ topics: { orders: {} } })
  const { topics, metadata, replicas } = services
  const first = logs.logs.get('orders-0')
  const create = vi.spyOn(logs as LogManager, 'create').mockImplementation(() => {
    throw new StorageIoError('no space left on device')
  })
  const orders = metadata.image.topics.get('orders') ?? expect.fail('no topic')
  expect(() => topics.addPartitions(orders, 3)).toThrow('no space')
  expect([...topics.makeLackingLogs()]).toEqual([])
  expect(replicas.partition('orders', 2)).toBe('NOT_LEADER_OR_FOLLOWER')
  create.mockRestore()
  await expect.poll(() => replicas.partition('orders', 2)).toHaveProperty('log')
  expect(logs.logs.get('orders-0')).toBe(first)
})
