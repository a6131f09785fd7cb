import { expect, test, vi } from 'vitest'
import { FETCH } from '../../src/client/exchanges.ts'
import { NodeConnection } from '../../src/client/node-connection.ts'
import { refusal } from '../../src/client/refusal.ts'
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
