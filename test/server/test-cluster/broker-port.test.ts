import { once } from 'node:events'
import { connect } from 'node:net'
import { constants } from 'node:os'
import { expect, test, vi } from 'vitest'
import { linuxCalls } from '../../../src/base/platform/linux.ts'
import { ensureFree } from '../../../src/server/network/free-address.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { needLinux } from '../../support/linux.ts'

const REFUSED = { code: 'ECONNREFUSED' }

test.each([
  ['a free port', () => Promise.resolve({})],
  ['a given port', async () => ({ port: await freePort() })],
  ['a host name', () => Promise.resolve({ host: 'localhost' })],
])('a stopped broker refuses clients and keeps %s until the close', async (_, options) => {
  needLinux()
  const cluster = await clusterOf({ brokers: 1, ...(await options()) })
  const { address } = cluster.broker(1)
  for (const end of ['stop', 'kill'] as const) {
    // The old connections of the port must not be in the way either.
    await once(
      connect(address)
        .on('error', () => undefined)
        .resume(),
      'connect',
    )
    await cluster[end](1)
    await expect(once(connect(address), 'connect')).rejects.toMatchObject(REFUSED)
    await expect(ensureFree(address)).rejects.toMatchObject({ code: 'EADDRINUSE' })
    await cluster.start(1)
    expect(cluster.broker(1).address).toEqual(address)
  }
  await cluster.stop(1)
  await cluster.close()
  await expect(ensureFree(address)).resolves.toEqual(address)
})

test('where ports cannot be kept, they are below those that the system hands out', async () => {
  const calls = linuxCalls()
  const refusal = calls && vi.spyOn(calls, 'bind').mockReturnValue(-constants.errno.EPERM)
  atEndOfTest(() => refusal?.mockRestore())
  const cluster = await clusterOf({ brokers: 2 })
  for (const { id } of cluster.brokers) expect(cluster.broker(id).address.port).toBeLessThan(32_768)
})
