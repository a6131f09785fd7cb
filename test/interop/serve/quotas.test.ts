import { afterAll, beforeAll, expect, test } from 'vitest'
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../../src/kafka/protocol/messages/alter-client-quotas-request.ts'
import { ALTER_CLIENT_QUOTAS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-client-quotas-response.ts'
import { CREATE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/create-topics-response.ts'
import { DESCRIBE_CLIENT_QUOTAS_REQUEST } from '../../../src/kafka/protocol/messages/describe-client-quotas-request.ts'
import { DESCRIBE_CLIENT_QUOTAS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-client-quotas-response.ts'
import { type Broker, startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { fetched, produced } from '../../support/server/byte-requests.ts'
import { RawClient } from '../../support/server/raw-client.ts'

/** The same requests to a real Kafka and to kafkats, whose quotas are the same. */

const ALTER = { request: ALTER_CLIENT_QUOTAS_REQUEST, response: ALTER_CLIENT_QUOTAS_RESPONSE }
const DESCRIBE = {
  request: DESCRIBE_CLIENT_QUOTAS_REQUEST,
  response: DESCRIBE_CLIENT_QUOTAS_RESPONSE,
}
const CREATE = { request: CREATE_TOPICS_REQUEST, response: CREATE_TOPICS_RESPONSE }
const QUOTAS = { producer_byte_rate: 20_000, consumer_byte_rate: 20_000 }
/** `quota.window.size.seconds`: the rate is measured over ten windows and what has passed of the current one. */
const WINDOW_MS = 1000

let kafka: KafkaBroker
let broker: Broker
beforeAll(async () => {
  kafka = await KafkaBroker.format(temporaryDir())
  await kafka.start()
  broker = await startBroker({ dir: temporaryDir(), port: 0 })
})
afterAll(async () => {
  await broker.close()
  await kafka.kill()
})

interface Answer {
  readonly throttleTimeMs: number
  readonly offsets?: readonly bigint[]
  /** Since the first request. */
  readonly atMs: number
}

/** What each request is answered with. The client sends the next one at once, which the broker takes when the time is over. */
async function answersOf(port: number): Promise<readonly Answer[]> {
  const client = await RawClient.connect(port)
  try {
    const topic = { name: 'orders', numPartitions: 1, replicationFactor: 1 }
    await client.call(CREATE, 5, {
      topics: [{ ...topic, assignments: [], configs: [] }],
      ...{ timeoutMs: 10_000, validateOnly: false },
    })
    const ops = Object.entries(QUOTAS).map(([key, value]) => ({ key, value, remove: false }))
    const entity = [{ entityType: 'client-id', entityName: 'raw' }]
    await client.call(ALTER, 1, { entries: [{ entity, ops }], validateOnly: false })
    // A broker of Kafka learns a moment later what its controller has written.
    const described = (): Promise<unknown> =>
      client.call(DESCRIBE, 1, {
        components: [{ entityType: 'client-id', matchType: 0, match: 'raw' }],
        strict: true,
      })
    await expect.poll(described).toHaveProperty('entries.0.values.length', 2)
    const startedAt = performance.now()
    const answers: Answer[] = []
    const add = (answer: Omit<Answer, 'atMs'>): void => {
      answers.push({ ...answer, atMs: performance.now() - startedAt })
    }
    for (const bytes of [150_000, 80_000, 30_000, 10_000]) add(await produced(client, bytes))
    for (const offset of [0n, 1n, 1n]) add(await fetched(client, offset))
    // More than the quota has for all windows, as consumers ask for.
    for (let i = 0; i < 2; i++) add(await fetched(client, 0n, 1_000_000))
    return answers
  } finally {
    client.close()
  }
}

test('clients wait as long as at Kafka', async () => {
  const theirs = await answersOf(Number(kafka.bootstrap.split(':')[1]))
  const ours = await answersOf(broker.address.port)
  expect(theirs.filter(({ throttleTimeMs }) => throttleTimeMs > 0).length).toBeGreaterThan(2)
  for (const { throttleTimeMs, offsets } of [...theirs, ...ours]) {
    if (offsets !== undefined) expect(offsets.length > 0).toBe(throttleTimeMs === 0)
  }
  for (const [i, { throttleTimeMs, atMs }] of theirs.entries()) {
    const own = ours[i]
    const tolerance = WINDOW_MS + Math.abs((own?.atMs ?? 0) - atMs)
    expect(Math.abs((own?.throttleTimeMs ?? 0) - throttleTimeMs)).toBeLessThanOrEqual(tolerance)
  }
})
