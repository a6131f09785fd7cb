import { expect, it } from 'vitest'
import { writeRequest } from '../../src/protocol/frame.ts'
import { METADATA_REQUEST } from '../../src/protocol/messages/metadata-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { connected, served } from '../support/server/served.ts'

it.each([
  [undefined, 25_000],
  ['30000', 30_000],
  ['10', 10],
])('with kafkats.max.request.partitions=%s a request may name %i topics', async (value, most) => {
  const brokerConfig = value === undefined ? {} : { 'kafkats.max.request.partitions': value }
  const client = await connected(await served({ brokerConfig }))
  const isAnswered = async (count: number): Promise<boolean> => {
    const header = { apiVersion: 9, correlationId: 1, clientId: null }
    client.socket.write(
      writeRequest(METADATA_REQUEST, header, {
        topics: Array.from({ length: count }, () => ({ name: 'none', topicId: ZERO_UUID })),
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }),
    )
    return (await client.receive()) !== undefined
  }
  expect([await isAnswered(most), await isAnswered(most + 1)]).toEqual([true, false])
})

it('a limit below 1 is refused', async () => {
  await expect(served({ brokerConfig: { 'kafkats.max.groups': '0' } })).rejects.toThrow(
    'Invalid value 0 for configuration kafkats.max.groups: Value must be at least 1',
  )
})
