import { expect, it, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_REQUEST } from '../../../src/kafka/protocol/messages/alter-user-scram-credentials-request.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-user-scram-credentials-response.ts'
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

it.each(['salt', 'saltedPassword'])(
  'refuses a %s above 1024 bytes, and takes other users',
  async (field) => {
    const upsertions = [1025, 1024].map((bytes) => ({
      ...{ name: `${bytes}`, mechanism: 1, iterations: 4096 },
      ...{ salt: Buffer.alloc(16), saltedPassword: Buffer.alloc(32), [field]: Buffer.alloc(bytes) },
    }))
    const client = await connected()
    const { results } = await client.call(
      {
        request: ALTER_USER_SCRAM_CREDENTIALS_REQUEST,
        response: ALTER_USER_SCRAM_CREDENTIALS_RESPONSE,
      },
      0,
      { deletions: [], upsertions },
    )
    expect(results).toMatchObject([
      { user: '1024', errorCode: 0 },
      { user: '1025', errorCode: ERROR_CODES.POLICY_VIOLATION },
    ])
  },
)
