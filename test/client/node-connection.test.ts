import { expect, test } from 'vitest'
import { NodeConnection } from '../../src/client/node-connection.ts'
import { BrokerUnreachableError } from '../../src/errors.ts'
import { ENVELOPE } from '../../src/member/exchanges.ts'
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
