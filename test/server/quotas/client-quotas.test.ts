import { expect, test } from 'vitest'
import { API_VERSIONS_REQUEST } from '../../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { type ClientQuota, quotaKey } from '../../../src/kafka/internal-topics/metadata/image.ts'
import type { Broker } from '../../../src/server/index.ts'
import { ClientQuotaManager } from '../../../src/server/quotas/client-quotas.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { fetched, produceOf, produced, PRODUCE } from '../../support/server/byte-requests.ts'
import type { RawClient } from '../../support/server/raw-client.ts'
import { connected, served } from '../../support/server/served.ts'

const VERSIONS = { request: API_VERSIONS_REQUEST, response: API_VERSIONS_RESPONSE }
/** Ten complete windows of a second. */
const SPAN_MS = 10_000

function setQuota(broker: Broker, name: string, value: number | undefined): void {
  const entity = new Map([['client-id', 'raw']])
  const values = new Map([[name, value]])
  broker.services.metadata.apply([{ kind: 'set-client-quotas', entity, values }])
}

async function limited(name: string, value: number) {
  const clock = new ManualClock()
  const broker = await served({ clock, topics: { orders: {} } })
  setQuota(broker, name, value)
  return { broker, clock, client: await connected(broker) }
}

/** Sends a request, and says whether the broker has answered it. */
function asked(client: RawClient): { isAnswered: boolean; readonly answer: Promise<void> } {
  const software = { clientSoftwareName: '', clientSoftwareVersion: '' }
  const answer = client.call(VERSIONS, 0, { ...software, clusterId: null, nodeId: -1 }).then(() => {
    state.isAnswered = true
  })
  const state = { isAnswered: false, answer }
  return state
}

test('a producer above its quota is answered at once, with the time that its connection is muted', async () => {
  const { broker, clock, client } = await limited('producer_byte_rate', 1000)
  const { bytes, throttleTimeMs } = await produced(client, 12_000)
  expect(throttleTimeMs).toBe(Math.round((bytes / 1000) * 1000 - SPAN_MS))
  const next = asked(client)
  clock.advance(throttleTimeMs - 1)
  // Another connection is served meanwhile.
  await asked(await connected(broker)).answer
  expect(next.isAnswered).toBe(false)
  clock.advance(1)
  await next.answer
})

test('a producer that waits for no answer is muted, too', async () => {
  const { broker, clock, client } = await limited('producer_byte_rate', 1000)
  client.send(PRODUCE.request, 8, produceOf(12_000, { acks: 0 }))
  const next = asked(client)
  await expect.poll(() => broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
  await asked(await connected(broker)).answer
  expect(next.isAnswered).toBe(false)
  clock.advance(60_000)
  await next.answer
})

test('a consumer above its quota gets nothing, and what it has asked for later', async () => {
  const { broker, clock, client } = await limited('consumer_byte_rate', 1000)
  const other = await connected(broker)
  await produced(other, 6000)
  await produced(other, 6000)
  const first = await fetched(client, 0n)
  expect(first).toMatchObject({ throttleTimeMs: 0, offsets: [0n] })
  const refused = await fetched(client, 1n)
  expect(refused.offsets).toEqual([])
  expect(refused.throttleTimeMs).toBeGreaterThan(1000)
  clock.advance(refused.throttleTimeMs)
  // What was not sent does not count.
  clock.advance(SPAN_MS)
  expect(await fetched(client, 1n)).toMatchObject({ throttleTimeMs: 0, offsets: [1n] })
})

test('a consumer gets no more at once than its quota has for all windows', async () => {
  const { broker, clock, client } = await limited('consumer_byte_rate', 1000)
  const other = await connected(broker)
  for (let i = 0; i < 4; i++) await produced(other, 4000)
  // As at Kafka the records alone have that size, and what is around them makes it wait for a moment.
  const first = await fetched(client, 0n, 1_000_000)
  expect(first).toEqual({ throttleTimeMs: 63, offsets: [] })
  clock.advance(63)
  const second = await fetched(client, 0n, 1_000_000)
  expect(second).toEqual({ throttleTimeMs: 0, offsets: [0n, 1n] })
})

test('a new quota counts what was sent before it, and one that is removed holds nobody back', async () => {
  const { broker, client } = await limited('producer_byte_rate', 1_000_000)
  expect(await produced(client, 100_000)).toMatchObject({ throttleTimeMs: 0 })
  setQuota(broker, 'producer_byte_rate', 5000)
  expect((await produced(client, 1)).throttleTimeMs).toBeGreaterThan(SPAN_MS)
  setQuota(broker, 'producer_byte_rate', undefined)
  expect(await produced(await connected(broker), 500_000)).toMatchObject({ throttleTimeMs: 0 })
})

test('a client that leaves while it is muted takes its timer with it', async () => {
  const { clock, client } = await limited('producer_byte_rate', 1000)
  // Timers without a delay would run by themselves between the two counts.
  clock.advance(0)
  const before = clock.pending
  await produced(client, 12_000)
  expect(clock.pending).toBe(before + 1)
  client.close()
  await expect.poll(() => clock.pending).toBe(before)
})

test('any number of clients is counted in bounded memory', () => {
  const entity = new Map([['client-id', null]])
  const quota: ClientQuota = { entity, values: new Map([['producer_byte_rate', 1000]]) }
  const quotas = new Map([[quotaKey(quota.entity), quota]])
  const clock = new ManualClock()
  const manager = new ClientQuotaManager({
    ...{
      name: 'producer_byte_rate',
      quotas: () => quotas,
      windows: { count: 11, ms: 1000 },
      clock,
    },
  })
  const muted: string[] = []
  const client = (clientId: string) => ({
    clientId,
    session: { principal: 'ANONYMOUS' },
    connection: { mute: () => muted.push(clientId) },
  })
  expect(manager.charge(client('a'), 20_000)).toBe(SPAN_MS)
  for (let i = 0; i < 10_000; i++) manager.charge(client(`other ${i}`), 1)
  expect(manager.charge(client('a'), 1)).toBe(0)
  expect(muted).toEqual(['a'])
})

test('a consumer whose quota is not a number gets its records', async () => {
  const { client } = await limited('consumer_byte_rate', NaN)
  await produced(client, 1000)
  expect(await fetched(client, 0n)).toEqual({ throttleTimeMs: 0, offsets: [0n] })
})
