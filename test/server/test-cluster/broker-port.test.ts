import { once } from 'node:events'
import { connect } from 'node:net'
import { constants } from 'node:os'
import { expect, test, vi } from 'vitest'
import { linuxCalls } from '../../../src/base/platform/linux.ts'
import { ensureAddressIsFree } from '../../../src/server/network/free-address.ts'
import { reserveBrokerPort } from '../../../src/server/test-cluster/broker-port.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { freePort } from '../../support/kafka/free-port.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { needLinux } from '../../support/linux.ts'

const REFUSED = { code: 'ECONNREFUSED' }
const FREE = { host: '127.0.0.1', port: 0 }

test.each([
  ['a free port', () => Promise.resolve({})],
  ['a given port', async () => ({ port: await freePort() })],
  ['a host name', () => Promise.resolve({ host: 'localhost' })],
])('a stopped broker refuses clients, and starts again on %s', async (_, options) => {
  const cluster = await clusterOf({ brokers: 1, ...(await options()) })
  const { address } = cluster.broker(1)
  expect(address.port).toBeLessThan(32_768)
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
    // A program may stand in for the broker.
    await expect(ensureAddressIsFree(address)).resolves.toMatchObject({ port: address.port })
    await cluster.start(1)
    expect(cluster.broker(1).address).toEqual(address)
  }
})

test("no other cluster chooses a stopped broker's port until the close", async () => {
  needLinux()
  const calls = linuxCalls() ?? expect.unreachable()
  const cluster = await clusterOf({ brokers: 1 })
  const { port } = cluster.broker(1).address
  await cluster.stop(1)
  const { bind } = calls
  const spy = vi.spyOn(calls, 'bind')
  atEndOfTest(() => spy.mockRestore())
  /** What the system answers if a cluster first tries that port, and how many it then tries. */
  const choose = async (): Promise<[unknown, boolean]> => {
    spy.mockClear().mockImplementationOnce((fd, address) => {
      const same = Buffer.from(address)
      same.writeUInt16BE(port, 2)
      return bind(fd, same)
    })
    ;(await reserveBrokerPort(FREE)).release()
    return [spy.mock.results[0]?.value, spy.mock.calls.length > 1]
  }
  expect(await choose()).toEqual([-constants.errno.EADDRINUSE, true])
  await cluster.close()
  expect(await choose()).toEqual([0, false])
})

test('where ports cannot be kept, they are still below those that the system hands out', async () => {
  const calls = linuxCalls()
  const refusal = calls && vi.spyOn(calls, 'bind').mockReturnValue(-constants.errno.EPERM)
  atEndOfTest(() => refusal?.mockRestore())
  const cluster = await clusterOf({ brokers: 2 })
  for (const { id } of cluster.brokers) expect(cluster.broker(id).address.port).toBeLessThan(32_768)
})
