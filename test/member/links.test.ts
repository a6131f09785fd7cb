import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { FETCH } from '../../src/client/exchanges.ts'
import { NodeConnection } from '../../src/client/node-connection.ts'
import { refusal } from '../../src/client/refusal.ts'
import { BrokerUnreachableError } from '../../src/errors.ts'
import { ControllerLink } from '../../src/member/controller-link.ts'
import { LeaderLinks } from '../../src/member/leader-links.ts'
import type { ClusterImage } from '../../src/member/metadata.ts'
import type { FetchRequest } from '../../src/protocol/messages/fetch-request.ts'

const ADDRESS = { name: 'PLAINTEXT', host: 'localhost', port: 1 }
const IMAGE = { brokers: new Map([[3, { endPoints: [ADDRESS] }]]) } as unknown as ClusterImage
const REQUEST = {} as FetchRequest
const REFUSAL = refusal('SASL_AUTHENTICATION_FAILED', 'not now')

const LINKS = {
  broker: (): (() => Promise<unknown>) => {
    const links = new LeaderLinks(() => IMAGE, ADDRESS.name, {})
    return () => links.ask(3, FETCH, REQUEST)
  },
  controller: (): (() => Promise<unknown>) => {
    const link = new ControllerLink(() => ADDRESS, {})
    return () => link.ask(FETCH, REQUEST, { isElsewhere: () => false, giveUpMs: 0 })
  },
}

function connection(ask: () => Promise<string>): NodeConnection {
  return { ask, close: () => Promise.resolve() } as unknown as NodeConnection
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

/** Its request fails when it is closed. */
function silent(): NodeConnection {
  let fail: (error: Error) => void = () => undefined
  const answer = new Promise((_, reject) => (fail = reject))
  const close = (): Promise<void> => Promise.resolve(fail(new BrokerUnreachableError('closed')))
  return { ask: () => answer, close } as unknown as NodeConnection
}

test.each([{ fenced: true }, { brokerEpoch: 2n }])(
  'a silent broker is given up with %o',
  async (change) => {
    const node = silent()
    using close = vi.spyOn(node, 'close')
    using open = vi.spyOn(NodeConnection, 'open').mockResolvedValue(node)
    const broker = { endPoints: [ADDRESS], fenced: false, brokerEpoch: 1n }
    const image = { brokers: new Map([[3, broker]]) } as unknown as ClusterImage
    const links = new LeaderLinks(() => image, ADDRESS.name, {})
    const answer = links.ask(3, FETCH, REQUEST)
    links.dropOutdated()
    await nextTurn()
    expect([open.mock.calls.length, close.mock.calls.length]).toEqual([1, 0])
    Object.assign(broker, change)
    links.dropOutdated()
    await expect(answer).rejects.toThrow(BrokerUnreachableError)
  },
)

test('a request leaves a silent controller for the next leader', async () => {
  using open = vi.spyOn(NodeConnection, 'open').mockResolvedValueOnce(silent())
  open.mockResolvedValueOnce(connection(() => Promise.resolve('an answer')))
  const leaders = [ADDRESS]
  const link = new ControllerLink(() => leaders.pop() ?? { ...ADDRESS, port: 2 }, {})
  expect(await link.ask(FETCH, REQUEST, { isElsewhere: () => false, giveUpMs: Infinity })).toBe(
    'an answer',
  )
}, 20_000)
