import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import { expect, it, vi } from 'vitest'
import type { TopicImage } from '../../../src/kafka/internal-topics/metadata/image.ts'
import { likeRecorded, Names, REQUEST_DEFAULTS } from '../../support/conversation.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'
import { addPartitions, deleteTopic } from '../../support/whole-steps.ts'

/** Conversations of group members with a real Kafka 4.1.0, and what it answered: fixtures/coordinators/groups.json.gz. */
interface Step {
  readonly api?: string
  readonly version?: number
  readonly request?: JsonObject
  readonly response?: JsonObject
  readonly note?: string
  readonly createTopic?: string
  readonly createPartitions?: string
  readonly deleteTopic?: string
  readonly partitions?: number
  readonly wait?: number
}

const scenarios = JSON.parse(
  gunzipSync(readFileSync(join(FIXTURES, 'coordinators', 'groups.json.gz'))).toString(),
) as readonly { readonly scenario: string; readonly steps: readonly Step[] }[]

/** A member that joins again is refused by Kafka 4.1 until its session is over. Since 4.2 it gets what it has, as here. */
const ANSWERS_OF_4_2: Readonly<Record<string, JsonObject>> = {
  'two members: revoke before assign, step 21': {
    errorCode: 0,
    errorMessage: null,
    memberId: 'm-a',
    memberEpoch: 2,
    heartbeatIntervalMs: 1000,
    assignment: { topicPartitions: [{ topicId: '$id(orders)', partitions: [0, 1] }] },
  },
}

/** Answers that wait for a timer of no time. */
async function settled<T>(answer: Promise<T>, clock: ManualClock): Promise<T> {
  let isSettled = false
  void answer.finally(() => (isSettled = true))
  while (!isSettled) {
    clock.advance(0)
    await setImmediate()
  }
  return answer
}

it('conversations go as with Kafka', async () => {
  const clock = new ManualClock()
  const broker = await served({
    clock,
    topics: { orders: { partitions: 4 }, pay: { partitions: 2 } },
    brokerConfig: {
      'offsets.topic.num.partitions': '1',
      'auto.create.topics.enable': 'false',
      'group.consumer.session.timeout.ms': '6000',
      'group.consumer.min.session.timeout.ms': '1000',
      'group.consumer.heartbeat.interval.ms': '1000',
      'group.consumer.min.heartbeat.interval.ms': '500',
    },
  })
  const client = await connected(broker)
  await callJson(client, 'FindCoordinator', 3, { keyType: 0, key: 'any' })
  const { topics, groups, metadata } = broker.services
  const topicOf = (name: string): TopicImage => {
    const topic = metadata.image.topics.get(name)
    if (topic === undefined) throw new Error(`there is no topic ${name}`)
    return topic
  }
  const ids = (): Names => {
    for (const { name, topicId } of metadata.image.topics.values())
      names.bind(`$id(${name})`, topicId)
    return names
  }
  const names = new Names()
  let compared = 0
  for (const { scenario, steps } of scenarios) {
    for (const [i, step] of steps.entries()) {
      const { api, version = 0, request = {}, response = {} } = step
      if (step.createTopic !== undefined) {
        topics.create(step.createTopic, step.partitions ?? 1, new Map())
      } else if (step.createPartitions !== undefined) {
        await addPartitions(topics, topicOf(step.createPartitions), step.partitions ?? 1)
      } else if (step.deleteTopic !== undefined) {
        deleteTopic(topics, topicOf(step.deleteTopic))
      } else if (step.wait !== undefined) {
        clock.advance(step.wait)
        // Its regular expression is resolved in a thread.
        const group = groups.describeConsumerGroup('g-regex')
        if (typeof group === 'object' && group.epoch === 1) {
          await vi.waitFor(
            () => expect(groups.describeConsumerGroup('g-regex')).toMatchObject({ epoch: 2 }),
            10_000,
          )
        }
      }
      if (api === undefined) continue
      ids()
      const filled = { ...REQUEST_DEFAULTS[api], ...(names.fill(request) as JsonObject) }
      const seen = await settled(callJson(client, api, version, filled), clock)
      const recorded = names.fill(ANSWERS_OF_4_2[`${scenario}, step ${i}`] ?? response)
      const expected = names.expected(recorded, likeRecorded(seen, recorded))
      expect(likeRecorded(seen, recorded), `${scenario}, step ${i}: ${api}`).toEqual(expected)
      compared++
    }
  }
  expect(compared).toBe(210)
})
