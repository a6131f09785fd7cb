import { expect, test } from 'vitest'
import { startCluster } from '../../src/server/index.ts'

test('no order is lost when the leader dies', async () => {
  await using cluster = await startCluster({ topics: { orders: {} } })
  await cluster.seed('orders', [{ value: 'pear' }])
  await cluster.kill(cluster.leaderOf('orders', 0))
  expect(await cluster.records('orders')).toMatchObject([{ value: Buffer.from('pear') }])
}, 60_000)
