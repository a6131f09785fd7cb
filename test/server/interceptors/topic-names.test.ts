import { expect, expectTypeOf, test } from 'vitest'
import type { Broker, FailableApi, InterceptedRequest } from '../../../src/server/index.ts'
import {
  decoded,
  errorsIn,
  FAILABLE_APIS,
  goldenRequests,
  responseTo,
} from '../../support/server/injected-errors.ts'
import { served } from '../../support/server/served.ts'

type Struct = Record<string, unknown>

/** The parts of a request that have a field for a topic's id, whatever it is called. */
function withTopicId(value: unknown): Struct[] {
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return []
  const own = Object.keys(value).some((name) => /topic_?(id|uuid)/i.test(name)) ? [value] : []
  return [...(own as Struct[]), ...Object.values(value).flatMap(withTopicId)]
}

const requestOf = (api: FailableApi, version: number) =>
  decoded(`${api}Request`, version, goldenRequests(api).get(version))

/** The latest version of each API that can name topics by id. */
const BY_ID = FAILABLE_APIS.map((api) => [api, Math.max(...goldenRequests(api).keys())] as const)
  .map(([api, version]) => ({ api, version, topics: withTopicId(requestOf(api, version)) }))
  .filter(({ topics }) => topics.some(({ topicId }) => !/^A+$/.test(String(topicId))))

/** Sends a request that names topics only by an id, and returns the names that a hook has seen. */
async function namesSeen(broker: Broker, api: FailableApi, version: number, topicId: string) {
  const request = requestOf(api, version)
  for (const topic of withTopicId(request)) {
    topic['topicId'] = topicId
    if (topic['name']) topic['name'] = null
  }
  const seen: Struct[] = []
  const hook = broker.intercept(api, ({ body }) => {
    seen.push(...withTopicId(body))
    return { error: 'NOT_COORDINATOR' }
  })
  const response = await responseTo(broker, [api, version], undefined, {
    ...request,
    ...{ sessionId: 0, sessionEpoch: -1, acks: 1 },
  })
  hook.remove()
  expect(errorsIn(response)).not.toEqual([])
  return [...new Set(seen.map((topic) => topic[api === 'Fetch' ? 'topic' : 'name']))]
}

test('the requests that name topics by id are found', () => {
  expect(BY_ID.map(({ api }) => api)).toEqual(
    expect.arrayContaining(['Produce', 'Fetch', 'Metadata', 'ConsumerGroupHeartbeat']),
  )
})

test.each(BY_ID)('a hook of $api sees the name of a topic id', async ({ api, version }) => {
  const broker = await served({ topics: { orders: {} } })
  const topicId = broker.services.metadata.image.topics.get('orders')?.topicId ?? ''
  expect(await namesSeen(broker, api, version, topicId)).toEqual(['orders'])
  const unknown = await namesSeen(broker, api, version, 'BBBBBBBBBBBBBBBBBBBBBA')
  expect(unknown).toEqual([expect.toBeOneOf(['', null])])
})

test('the type of a request has the name that Kafka has no field for', () => {
  type Body = InterceptedRequest<'ConsumerGroupHeartbeat'>['body']
  expectTypeOf<NonNullable<Body['topicPartitions']>[number]['name']>().toEqualTypeOf<string>()
})
