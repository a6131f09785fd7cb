import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { FETCH } from '../../../src/kafka/client/exchanges.ts'
import { NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { refusal } from '../../../src/kafka/client/refusal.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import { ControllerChannel } from '../../../src/server/cluster-broker/controller-channel.ts'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import type { ClusterImage } from '../../../src/server/cluster-broker/observed-metadata.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { ENVELOPE } from '../../../src/server/cluster-broker/exchanges.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'

const ADDRESS = { name: 'PLAINTEXT', host: 'localhost', port: 1 }
const IMAGE = { brokers: new Map([[3, { endPoints: [ADDRESS] }]]) } as unknown as ClusterImage
const REQUEST = {} as FetchRequest
const REFUSAL = refusal('SASL_AUTHENTICATION_FAILED', 'not now')

const LINKS = {
  broker: (): (() => Promise<unknown>) => {
    const links = new BrokerConnections(() => IMAGE, ADDRESS.name, {})
    return () => links.send(3, FETCH, REQUEST)
  },
  controller: (): (() => Promise<unknown>) => {
    const link = new ControllerChannel(() => ADDRESS, {})
    return () => link.send(FETCH, REQUEST, { isFromInactiveController: () => false, giveUpMs: 0 })
  },
}

function connection(send: () => Promise<string>): NodeConnection {
  return { send, close: () => Promise.resolve() } as unknown as NodeConnection
}

test.each([
  ['broker', 'login'],
  ['broker', 'request'],
  ['controller', 'login'],
  ['controller', 'request'],
] as const)('a %s that has refused a %s gets a new connection', async (node, refused) => {
  using open = vi.spyOn(NodeConnection, 'open')
  if (refused === 'login') open.mockRejectedValueOnce(REFUSAL)
  else open.mockResolvedValueOnce(connection(() => Promise.reject(REFUSAL)))
  open.mockResolvedValueOnce(connection(() => Promise.resolve('an answer')))
  const ask = LINKS[node]()
  await expect(ask()).rejects.toBe(REFUSAL)
  expect(await ask()).toBe('an answer')
})

const BYTES = Buffer.alloc(4)
const LETTER = { requestData: BYTES, requestPrincipal: BYTES, clientHostAddress: BYTES }
const LOGIN = { sasl: { mechanism: 'PLAIN', user: 'a', password: 'b' } } as const
const STAGES = ['login', 'versions', 'request'] as const

/** A node that answers nothing from this stage on. `reached` resolves when a link waits there. */
async function silent(stage: (typeof STAGES)[number]) {
  if (stage === 'request') {
    const controller = await MiniController.start()
    controller.isSilent = true
    const ask = vi.spyOn(NodeConnection.prototype, 'send')
    onTestFinished(() => ask.mockRestore())
    return {
      address: controller.address,
      credentials: {},
      reached: vi.waitUntil(() => ask.mock.calls.length > 0, 60_000),
    }
  }
  const server = createServer((socket) =>
    socket.on('error', () => undefined).on('data', () => server.emit('asked')),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  return { address, credentials: stage === 'login' ? LOGIN : {}, reached: once(server, 'asked') }
}

test.each(
  STAGES.flatMap((stage) =>
    [{ fenced: true }, { brokerEpoch: 2n }].map((change) => ({ stage, change })),
  ),
)(
  'a broker that is silent at the $stage is given up with $change',
  async ({ stage, change }) => {
    const { address, credentials, reached } = await silent(stage)
    const broker = { endPoints: [{ ...ADDRESS, ...address }], fenced: false, brokerEpoch: 1n }
    const image = { brokers: new Map([[3, broker]]) } as unknown as ClusterImage
    const links = new BrokerConnections(() => image, ADDRESS.name, credentials, {
      timeoutMs: 600_000,
    })
    const answer = links.send(3, ENVELOPE, LETTER)
    links.dropOutdated()
    await Promise.race([reached, answer])
    Object.assign(broker, change)
    links.dropOutdated()
    await expect(answer).rejects.toThrow(BrokerUnreachableError)
  },
  20_000,
)

test.each(STAGES.slice(1))(
  'a request leaves a controller that is silent at the %s for the next leader',
  async (stage) => {
    const { address, reached } = await silent(stage)
    let leader = address
    const link = new ControllerChannel(() => leader, {}, { timeoutMs: 600_000 })
    const answer = link.send(ENVELOPE, LETTER, {
      isFromInactiveController: () => false,
      giveUpMs: Infinity,
    })
    await reached
    using open = vi.spyOn(NodeConnection, 'open')
    // Files share their worker, so a client of an earlier one may connect first.
    open.mockImplementation((at) =>
      at === ADDRESS
        ? Promise.resolve(connection(() => Promise.resolve('an answer')))
        : Promise.reject(new BrokerUnreachableError('not the leader')),
    )
    leader = ADDRESS
    expect(await answer).toBe('an answer')
  },
  20_000,
)

test('requests that wait for a controller together give up together', async () => {
  let now = 0
  using clock = vi.spyOn(performance, 'now')
  clock.mockImplementation(() => now)
  const link = new ControllerChannel(() => void (now += 1000), {})
  const ask = (): Promise<unknown> =>
    link.send(FETCH, REQUEST, { isFromInactiveController: () => false, giveUpMs: 3000 })
  await Promise.allSettled([ask(), ask(), ask()])
  expect(now).toBe(3000)
})
