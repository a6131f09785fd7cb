import { expect, it, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

// A Kafka does not start on a log that removes a credential which is not there.
it('of two requests that remove a credential at once, one writes a record', async () => {
  const broker = await served()
  const { metadata } = broker.services
  const alter = async (request: JsonObject): Promise<unknown> => {
    const body = { deletions: [], upsertions: [], ...request }
    return (await callJson(await connected(broker), 'AlterUserScramCredentials', 0, body))[
      'results'
    ]
  }
  const alice = { name: 'alice', mechanism: 1 }
  await alter({
    upsertions: [{ ...alice, iterations: 4096, salt: 'AAAA', saltedPassword: 'AAAA' }],
  })
  const before = metadata.lastOffset ?? 0n
  let goOn = (): void => undefined
  const held = new Promise<void>((resolve) => (goOn = resolve))
  const change = vi.spyOn(metadata, 'change').mockImplementationOnce(function* (decide) {
    yield held
    return yield* metadata.change(decide)
  })
  const late = alter({ deletions: [alice] })
  await expect.poll(() => change.mock.calls).not.toEqual([])
  expect(await alter({ deletions: [alice] })).toMatchObject([{ errorCode: 0 }])
  goOn()
  expect([await late, metadata.lastOffset]).toMatchObject([
    [{ errorCode: ERROR_CODES.RESOURCE_NOT_FOUND }],
    before + 1n,
  ])
})
