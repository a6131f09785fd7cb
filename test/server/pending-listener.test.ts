import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { openPendingListener } from '../../src/server/pending-listener.ts'
import { createSharedListenerLimits } from '../../src/server/listen.ts'
import { BrokerConfig } from '../../src/server/config/broker-config.ts'
import { atEndOfTest } from '../support/cleanup.ts'

const FRAME_BYTES = 100_000

test('the requests of all listeners have the memory that one broker may take', async () => {
  const config = new BrokerConfig()
  const shares = createSharedListenerLimits(config, 2)
  for (const name of ['INSIDE', 'OUTSIDE']) {
    const entrance = await openPendingListener({ name, port: 0 }, config, shares)
    atEndOfTest(() => entrance.close())
    const client = connect(entrance.advertised.port, '127.0.0.1')
    atEndOfTest(() => void client.destroy())
    await once(client, 'connect')
    const size = Buffer.alloc(5)
    size.writeInt32BE(FRAME_BYTES)
    client.write(size)
  }
  await expect.poll(() => shares.budget.bytes).toBe(2 * FRAME_BYTES)
})
