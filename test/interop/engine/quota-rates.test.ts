import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Rate } from '../../../src/server/quotas/rate.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'

/** Any traffic, with pauses shorter and longer than the windows; Kafka's own rates decide, too. */

let kafka: KafkaOracle
beforeAll(async () => {
  kafka = await KafkaOracle.start('QuotaRates')
})
afterAll(() => kafka.close())

const pause = fc.oneof(fc.nat(50), fc.nat(1500), fc.nat(30_000))
const traffic = fc.array(fc.tuple(fc.nat(200_000), pause, fc.boolean()), { maxLength: 40 })

test('a client waits as long as at Kafka', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 12 }),
      fc.integer({ min: 1, max: 3 }),
      fc.integer({ min: 1, max: 100_000 }),
      traffic,
      async (count, seconds, bound, requests) => {
        let now = 1_700_000_000_000
        const steps: [value: number, now: number][] = []
        for (const [value, pauseMs, isTakenBack] of requests) {
          now += pauseMs
          steps.push([value, now])
          if (isTakenBack) steps.push([-value, now])
        }
        const rate = new Rate({ count, ms: seconds * 1000 })
        const own = steps.map(([value, at]) => {
          rate.record(value, at)
          return value < 0 ? 0 : rate.excessMs(bound, at)
        })
        const command = { cmd: 'throttle', windows: count, windowMs: seconds * 1000, bound, steps }
        expect(own).toEqual((await kafka.ask(command))['throttleMs'])
      },
    ),
    { numRuns: 300 },
  )
})
