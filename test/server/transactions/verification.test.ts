import { expect, it } from 'vitest'
import { served } from '../../support/server/served.ts'

it('the logs of a wide request note its producer in later turns', async () => {
  const { replicas, verification } = (await served({ topics: { orders: {} } })).services
  const partition = replicas.partition('orders', 0)
  if (typeof partition === 'string') return expect.fail(partition)
  const producer = { transactionalId: 'none', producerId: 7n, producerEpoch: 0 }
  const appends = Array.from({ length: 101 }, () => ({ partition, baseSequence: 0 }))
  const wide = verification.verifyPatiently(producer, appends, true)
  expect(partition.log.producerState.verificationCount).toBe(0)
  const [error] = await verification.verifyPatiently(producer, appends.slice(1), true)
  expect(await wide).toEqual(appends.map(() => error))
})
