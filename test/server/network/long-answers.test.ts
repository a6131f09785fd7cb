import { expect, it, onTestFinished } from 'vitest'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { readResponse, writeRequest } from '../../../src/kafka/protocol/frame.ts'
import { LIST_GROUPS_REQUEST } from '../../../src/kafka/protocol/messages/list-groups-request.ts'
import { LIST_GROUPS_RESPONSE } from '../../../src/kafka/protocol/messages/list-groups-response.ts'
import { BrokerConfig } from '../../../src/server/config/broker-config.ts'
import { listen } from '../../../src/server/listen.ts'
import { serveApi } from '../../../src/server/network/api-handler.ts'
import { RequestDispatcher } from '../../../src/server/network/request-dispatcher.ts'
import { RawClient } from '../../support/server/raw-client.ts'

const GROUPS = 400
const NAME = 'g'.repeat(30_000)
const VERSION = 4

/** Asks twice for an answer of 12 MB. @param lastName is asked each time that the last group is encoded */
async function ask(lastName: () => string): Promise<{ client: RawClient; failures: string[] }> {
  const groups = Array.from({ length: GROUPS }, (_, i) => ({
    ...{ protocolType: String(i), groupState: '', groupType: '' },
    get groupId() {
      return i === GROUPS - 1 ? lastName() : NAME
    },
  }))
  const handler = serveApi({
    ...{ api: APIS.ListGroups, request: LIST_GROUPS_REQUEST, response: LIST_GROUPS_RESPONSE },
    handle: () => ({ throttleTimeMs: 0, errorCode: 0, groups }),
  })
  const failures: string[] = []
  const options = { port: 0, onFailure: (error: unknown) => void failures.push(String(error)) }
  const listener = await listen(options, new BrokerConfig(), new RequestDispatcher([handler]))
  onTestFinished(() => listener.close(0))
  const client = await RawClient.connect(listener.address.port)
  for (const correlationId of [1, 2]) {
    const header = { apiVersion: VERSION, correlationId, clientId: null }
    const body = { statesFilter: [], typesFilter: [] }
    client.socket.write(writeRequest(LIST_GROUPS_REQUEST, header, body))
  }
  return { client, failures }
}

it('the end of a long answer is encoded again when it is sent, and the next answer follows it', async () => {
  let encodings = 0
  const { client } = await ask(() => String(++encodings))
  for (const last of ['2', '4']) {
    const frame = (await client.receive()) ?? expect.fail('no answer')
    const { groups = [] } = readResponse(LIST_GROUPS_RESPONSE, frame, VERSION).value
    expect(groups.map(({ protocolType }) => Number(protocolType))).toEqual([
      ...Array(GROUPS).keys(),
    ])
    expect(groups.at(-1)?.groupId).toBe(last)
  }
})

it.each(['x', 'xxx'])('an answer that changes its size ends the connection: %s', async (second) => {
  const names = ['xx', second]
  const { client, failures } = await ask(() => names.shift() ?? '')
  expect(await client.receive()).toBeUndefined()
  expect(failures).toEqual(['Error: a response has changed since its size was sent'])
})
