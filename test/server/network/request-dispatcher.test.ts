import { expect, it, vi } from 'vitest'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import { writeRequest } from '../../../src/kafka/protocol/frame.ts'
import { SYNC_GROUP_REQUEST } from '../../../src/kafka/protocol/messages/sync-group-request.ts'
import { SYNC_GROUP_RESPONSE } from '../../../src/kafka/protocol/messages/sync-group-response.ts'
import { serveApi } from '../../../src/server/network/api-handler.ts'
import { NO_RESPONSE } from '../../../src/server/network/reply.ts'
import type { Connection } from '../../../src/server/network/connection.ts'
import { RequestDispatcher } from '../../../src/server/network/request-dispatcher.ts'
import { LANES } from '../../../src/server/scheduling/lanes.ts'
import { RequestSchedule } from '../../../src/server/scheduling/request-schedule.ts'

it.each([
  { hasBytes: false, keepsNoBytes: false, isReused: true },
  { hasBytes: true, keepsNoBytes: false, isReused: false },
  { hasBytes: true, keepsNoBytes: true, isReused: true },
])('a frame is reused unless a handler may keep a view of it: %o', (each) => {
  const { hasBytes, keepsNoBytes, isReused } = each
  const sent = writeRequest(
    SYNC_GROUP_REQUEST,
    { apiVersion: 0, correlationId: 1, clientId: null },
    {
      ...{ groupId: 'g', generationId: 1, memberId: 'm' },
      ...{ groupInstanceId: null, protocolType: null, protocolName: null },
      assignments: hasBytes ? [{ memberId: 'm', assignment: Buffer.of(1) }] : [],
    },
  )
  const frame = Buffer.from(sent.subarray(4))
  const handler = serveApi({
    ...{ api: APIS.SyncGroup, request: SYNC_GROUP_REQUEST, response: SYNC_GROUP_RESPONSE },
    ...{ cost: { keepsNoBytes }, handle: () => NO_RESPONSE },
  })
  const reuseFrame = vi.fn()
  const connection = {
    reuseFrame,
    schedule: new RequestSchedule(LANES.reading),
    onRelease: (release: () => void) => (released = release),
  } as unknown
  let released = (): void => expect.fail('nothing waits for the release')
  const endpoint = { host: 'localhost', port: 1 }
  expect(new RequestDispatcher([handler]).dispatch(frame, connection as Connection, endpoint)).toBe(
    'none',
  )
  expect(reuseFrame).not.toHaveBeenCalled()
  released()
  expect(reuseFrame).toHaveBeenCalledTimes(Number(isReused))
})
