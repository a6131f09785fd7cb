import { createHook } from 'node:async_hooks'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { rootCertificates } from 'node:tls'
import { expect, onTestFinished, test, vi } from 'vitest'
import { served } from '../../support/kafka/peer.ts'
import { secureContextOf } from '../../../src/kafka/client/credentials.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import type { ClusterImage } from '../../../src/server/cluster-broker/observed-metadata.ts'
import { readRequestStart } from '../../../src/kafka/protocol/frame.ts'
import { API_VERSIONS_REQUEST } from '../../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../../src/kafka/protocol/messages/sasl-authenticate-request.ts'
import { SASL_AUTHENTICATE_RESPONSE } from '../../../src/kafka/protocol/messages/sasl-authenticate-response.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/kafka/protocol/messages/sasl-handshake-request.ts'
import { SASL_HANDSHAKE_RESPONSE } from '../../../src/kafka/protocol/messages/sasl-handshake-response.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

const VERSIONS = { request: API_VERSIONS_REQUEST, response: API_VERSIONS_RESPONSE, lastVersion: 3 }
const HANDSHAKE = { request: SASL_HANDSHAKE_REQUEST, response: SASL_HANDSHAKE_RESPONSE }
const AUTHENTICATE = { request: SASL_AUTHENTICATE_REQUEST, response: SASL_AUTHENTICATE_RESPONSE }
const REQUEST = { clientSoftwareName: 'a', clientSoftwareVersion: '1', clusterId: null, nodeId: -1 }
const sasl = { mechanism: 'PLAIN', user: 'a', password: 'b' } as const
const SCRAM = { sasl: { ...sasl, mechanism: 'SCRAM-SHA-256' } } as const
const LOGIN = ['SaslHandshake', 'SaslAuthenticate']
const DAY_MS = 86_400_000

/** A node that takes every login of PLAIN. The test moves the clock. */
async function peer(
  lifetimeMs: number,
  { challenge = 's=AAAA,i=1000001', mechanisms = [''] } = {},
) {
  const [asked, sockets]: [string[], Socket[]] = [[], []]
  const apis = [
    served(VERSIONS, () => ({
      errorCode: 0,
      apiKeys: [17, 18, 36].map((apiKey) => ({ apiKey, minVersion: 0, maxVersion: 3 })),
    })),
    served(HANDSHAKE, () => ({ errorCode: 0, mechanisms })),
    served(AUTHENTICATE, ({ authBytes }) => ({
      ...{ errorCode: 0, errorMessage: null, sessionLifetimeMs: BigInt(lifetimeMs) },
      authBytes: Buffer.from(`${String(authBytes).split(',').at(-1)},${challenge}`),
    })),
  ]
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => undefined))
    socket.on('data', (frame: Buffer) => {
      const start = readRequestStart(frame.subarray(4))
      asked.push(start.api.name)
      const api = apis.find(({ apiKey }) => apiKey === start.api.key)
      void api?.answer(start).then((bytes) => socket.write(bytes))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  onTestFinished(() => {
    vi.useRealTimers()
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  return { address, asked, sockets }
}

test.each([
  [1, [...LOGIN, 'ApiVersions']],
  [90, ['ApiVersions']],
])('a day after a login for %i days a node is asked %j', async (days, expected) => {
  const { address, asked } = await peer(days * DAY_MS)
  const node = await NodeConnection.open(address, { sasl }, 2 * DAY_MS)
  asked.length = 0
  vi.advanceTimersByTime(DAY_MS)
  await node.send(VERSIONS, REQUEST)
  expect(asked).toEqual(expected)
  await node.close()
})

test('a connection that a broker has closed leaves no timer, and the next request gets a new one', async () => {
  const { address, sockets } = await peer(DAY_MS)
  const brokers = new Map([[3, { endPoints: [{ name: 'A', ...address }] }]])
  const links = new BrokerConnections(() => ({ brokers }) as unknown as ClusterImage, 'A', { sasl })
  await links.send(3, VERSIONS, REQUEST)
  expect(vi.getTimerCount()).toBe(0)
  await Promise.all(sockets.map((socket) => once(socket.end(), 'close')))
  expect(await links.send(3, VERSIONS, REQUEST)).toHaveProperty('errorCode', 0)
  await links.close()
})

test('a node cannot ask for any number of iterations', async () => {
  const { address } = await peer(0)
  const opening = NodeConnection.open(address, SCRAM)
  await expect(opening).rejects.toThrow('1000001 iterations')
})

test.each([
  ['challenge', { challenge: 'x'.repeat(3000) }],
  ['list of mechanisms', { mechanisms: Array<string>(3000).fill('') }],
])('a long %s is not parsed', async (_, answers) => {
  const { address } = await peer(0, answers)
  await expect(NodeConnection.open(address, SCRAM)).rejects.toThrow('but the limit is 2048')
})

test('logins take one thread at a time', async () => {
  const { address } = await peer(0, { challenge: 's=AAAA,i=100000' })
  const running = new Set<number>()
  const counts: number[] = []
  const hook = createHook({
    init: (id, type) => void (type === 'PBKDF2REQUEST' && counts.push(running.add(id).size)),
    before: (id) => void running.delete(id),
  }).enable()
  await Promise.allSettled([1, 2, 3].map(() => NodeConnection.open(address, SCRAM)))
  hook.disable()
  expect(counts).toEqual([1, 1, 1])
})

test('connections share the authorities that were parsed for the first', () => {
  const tlsCa = Buffer.from(rootCertificates[0] ?? '')
  expect(secureContextOf(tlsCa)).toBe(secureContextOf(tlsCa))
})
