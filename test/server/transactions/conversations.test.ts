import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { SYSTEM_CLOCK, type Clock } from '../../../src/server/scheduling/clock.ts'
import { likeRecorded, Names, REQUEST_DEFAULTS } from '../../support/conversation.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

/**
 * Conversations with a real Kafka 4.1.0, in order, and what it answered: fixtures/coordinators/transactions.json. Names
 * that begin with `$` are bound where they are first answered.
 */
interface Step {
  readonly api?: string
  readonly version?: number
  readonly request?: JsonObject
  readonly response?: JsonObject
  readonly createTopic?: string
  readonly partitions?: number
  readonly brokerConfig?: Readonly<Record<string, string>>
  readonly until?: { readonly transactionalId: string; readonly state: string }
  readonly wait?: number
}

const scenarios = JSON.parse(
  readFileSync(join(FIXTURES, 'coordinators', 'transactions.json'), 'utf8'),
) as readonly { readonly scenario: string; readonly steps: readonly Step[] }[]

/** Answers that depend on time in Kafka, which answers EndTxn before the markers are written. */
const SENT_AGAIN = 'lost answer, sent again'

/** The machine's time, moved on by the test. */
class MovedClock implements Clock {
  #moved = 0
  now(): number {
    return SYSTEM_CLOCK.now() + this.#moved
  }
  after(delayMs: number, run: () => void): () => void {
    return SYSTEM_CLOCK.after(delayMs, run)
  }
  move(ms: number): void {
    this.#moved += ms
  }
}

it('conversations go as with Kafka', async () => {
  const clock = new MovedClock()
  const broker = await served({
    clock,
    topics: { orders: { partitions: 4 }, pay: { partitions: 2 } },
    brokerConfig: {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'auto.create.topics.enable': 'false',
      'group.consumer.heartbeat.interval.ms': '1000',
    },
  })
  const client = await connected(broker)
  for (const keyType of [0, 1]) {
    await callJson(client, 'FindCoordinator', 3, { keyType, key: 'any' })
  }
  const { transactions, topics } = broker.services
  let compared = 0
  for (const { scenario, steps } of scenarios) {
    const names = new Names()
    for (const [i, step] of steps.entries()) {
      const { api, version = 0, request = {}, response = {} } = step
      if (step.createTopic !== undefined) {
        topics.create(step.createTopic, step.partitions ?? 1, new Map())
      } else if (step.brokerConfig !== undefined) {
        for (const [name, value] of Object.entries(step.brokerConfig)) {
          await callJson(client, 'IncrementalAlterConfigs', 1, {
            resources: [
              {
                resourceType: 4,
                resourceName: '1',
                configs: [{ name, configOperation: 0, value }],
              },
            ],
            validateOnly: false,
          })
        }
      } else if (step.until !== undefined) {
        clock.move(2000)
        transactions.abortTimedOut()
      }
      if (api === undefined) continue
      const filled = { ...REQUEST_DEFAULTS[api], ...(names.fill(request) as JsonObject) }
      const seen = await callJson(client, api, version, filled)
      const isTimed = JSON.stringify(step).includes(SENT_AGAIN)
      if (isTimed) continue
      const expected = names.expected(response, likeRecorded(seen, response))
      expect(likeRecorded(seen, response), `${scenario}, step ${i}: ${api}`).toEqual(expected)
      compared++
    }
  }
  expect(compared).toBe(173)
})
