import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import {
  respondingWhenReplicated,
  groupIdsOf,
} from '../../../src/server/cluster-broker/coordinator-responses.ts'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import type { ProtocolReader } from '../../../src/kafka/protocol/reader.ts'
import type { BrokerServices } from '../../../src/server/services.ts'
import type { ApiHandler } from '../../../src/server/network/api-handler.ts'
import type { RequestContext } from '../../../src/server/network/request-context.ts'

it.each([
  { api: 'OffsetCommit', request: { groupId: '' }, ids: [''] },
  { api: 'OffsetFetch 7', request: { groupId: '', groups: [] }, ids: [''] },
  { api: 'OffsetFetch 8', request: { groupId: '', groups: [{ groupId: 'g' }] }, ids: ['g'] },
  { api: 'DeleteGroups', request: { groupsNames: ['', 'g'] }, ids: ['', 'g'] },
])('$api waits for the replicas of the groups that it names', ({ request, ids }) => {
  expect(groupIdsOf(request)).toEqual(ids)
})

it('keeps neither frame nor body of a request that waits for other members', async () => {
  const kept: WeakRef<object>[] = []
  let end: (answer: 'none') => void = () => undefined
  const waiting = new Promise<'none'>((done) => (end = done))
  const handle: ApiHandler['handle'] = (reader, _context, _id, onRequest) => {
    const body = { groupId: 'g' }
    kept.push(new WeakRef(reader), new WeakRef(body))
    void onRequest?.(body)
    return waiting
  }
  const services = {
    groups: { partitionFor: () => 0 },
    replicas: { partition: () => 'NOT_LEADER_OR_FOLLOWER' },
  }
  const [handler] = respondingWhenReplicated(
    [{ api: APIS.SyncGroup, handle } as ApiHandler],
    services as unknown as BrokerServices,
  )
  const connection = { releaseFrame: () => undefined, withhold: () => undefined }
  const ask = (): unknown =>
    handler?.handle({} as ProtocolReader, { connection } as unknown as RequestContext, 1)
  const answer = ask()
  await nextTurn()
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
  expect(kept.map((each) => each.deref())).toEqual([undefined, undefined])
  end('none')
  expect(await answer).toBe('none')
})
