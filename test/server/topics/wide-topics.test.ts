import { expect, it, onTestFinished, vi } from 'vitest'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { ELEMENT_BYTES } from '../../../src/server/scheduling/request-cost.ts'
import { requestLane } from '../../../src/server/scheduling/lanes.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

const PARTITIONS = 101

it('Metadata of a wide topic by its id waits among long requests, whatever name it has', async () => {
  const broker = await served()
  const { topicId } = broker.services.topics.create('wide', PARTITIONS, new Map())
  const enter = vi.spyOn(requestLane(APIS.Metadata.key, PARTITIONS * ELEMENT_BYTES), 'admit')
  onTestFinished(() => enter.mockRestore())
  for (const name of [null, '', 'other'])
    await callJson(await connected(broker), 'Metadata', 12, { topics: [{ name, topicId }] })
  expect(enter).toHaveBeenCalledTimes(3)
})
