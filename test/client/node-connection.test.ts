import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { NodeConnection } from '../../src/client/node-connection.ts'
import { BrokerUnreachableError } from '../../src/errors.ts'
import { ENVELOPE } from '../../src/member/exchanges.ts'
import { API_VERSIONS_REQUEST } from '../../src/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../src/protocol/messages/api-versions-response.ts'
import { MiniController } from '../support/kafka/mini-controller.ts'

test('20,000 requests that wait fail in turns when their connection ends', async () => {
  const controller = await MiniController.start()
  controller.isSilent = true
  const node = await NodeConnection.open(controller.address, {}, 600_000)
  const bytes = Buffer.alloc(4)
  const request = { requestData: bytes, requestPrincipal: bytes, clientHostAddress: bytes }
  let [inTurn, mostInATurn] = [0, 0]
  const count = (error: unknown): unknown => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0))
    mostInATurn = Math.max(mostInATurn, ++inTurn)
    return error
  }
  const errors = Array.from({ length: 20_000 }, () => node.ask(ENVELOPE, request).catch(count))
  await node.close()
  const kinds = (await Promise.all(errors)).map((error) => error instanceof BrokerUnreachableError)
  expect(new Set(kinds)).toEqual(new Set([true]))
  expect(mostInATurn).toBeLessThan(500)
})

test('decodes an answer after the pause of who asked', async () => {
  const controller = await MiniController.start()
  const node = await NodeConnection.open(controller.address, {}, 600_000)
  const happened: string[] = []
  const read: typeof API_VERSIONS_RESPONSE.read = (reader, version) => {
    happened.push('decoded')
    return API_VERSIONS_RESPONSE.read(reader, version)
  }
  const response = { ...API_VERSIONS_RESPONSE, read }
  const pause = (): Promise<void> => nextTurn().then(() => void happened.push('paused'))
  const request = {
    clientSoftwareName: 'a',
    clientSoftwareVersion: '1',
    clusterId: null,
    nodeId: -1,
  }
  await node.ask({ request: API_VERSIONS_REQUEST, response, lastVersion: 3 }, request, pause)
  await node.close()
  expect(happened).toEqual(['paused', 'decoded'])
})
