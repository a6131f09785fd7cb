import { expect, test, vi } from 'vitest'
import { ControllerChannel } from '../../../src/server/cluster-broker/controller-channel.ts'
import { ENVELOPE } from '../../../src/server/cluster-broker/exchanges.ts'
import { started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'

test('a block of producer ids arrives while the request of a client waits for the controllers', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  const { producerIds } = broker.services
  await expect.poll(() => producerIds.next()).toBeTypeOf('bigint')
  controller.isSilent = true
  using ask = vi.spyOn(ControllerChannel.prototype, 'send')
  const topics = [
    { name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  ]
  const client = await connected(broker)
  callJson(client, 'CreateTopics', 5, { topics, timeoutMs: 60_000 }).catch(() => undefined)
  await expect.poll(() => ask.mock.calls.map(([exchange]) => exchange)).toContain(ENVELOPE)
  for (let left = 999; left > 0; left--) producerIds.next()
  // Well before the broker gives up that request.
  await expect.poll(() => producerIds.next(), { timeout: 20_000 }).toBeTypeOf('bigint')
})
