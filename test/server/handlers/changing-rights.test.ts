import { expect, it, onTestFinished, vi } from 'vitest'
import { ALL_RIGHTS } from '../../../src/server/security/authorizer.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

const REQUESTS = [
  ['OffsetFetch', 7, { groupId: 'g', topics: [{ name: 'orders', partitionIndexes: [0] }] }],
  [
    'DescribeTopicPartitions',
    0,
    { topics: [{ name: 'orders' }], responsePartitionLimit: 10, cursor: null },
  ],
] as const

for (const isAllowedAtFirst of [true, false]) {
  const change = isAllowedAtFirst ? 'loses' : 'gets'
  it.each(REQUESTS)(
    `%s answers once for a topic whose right a client ${change} meanwhile`,
    async (api, version, request) => {
      const client = await connected(await served({ topics: { orders: { partitions: 1 } } }))
      await callJson(client, 'FindCoordinator', 1, { key: 'g', keyType: 0 })
      let checks = 0
      const may = vi
        .spyOn(ALL_RIGHTS, 'may')
        .mockImplementation((_, on) => on !== 'topic' || (checks++ === 0) === isAllowedAtFirst)
      onTestFinished(() => may.mockRestore())
      const answer = await callJson(client, api, version, request)
      expect(answer).toMatchObject({ topics: [{ name: 'orders' }] })
      expect(JSON.stringify(answer).includes('"errorCode":29')).toBe(!isAllowedAtFirst)
    },
  )
}
