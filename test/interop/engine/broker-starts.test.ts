import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  BROKER_STATES,
  type BrokerState,
  makeLogDir,
  someStates,
} from '../../support/kafka/broker-states.ts'
import { nodeSettings } from '../../support/kafka/node-settings.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/**
 * What test/support/kafka/broker-states.ts says of a log directory is what a real Kafka does with it: whole brokers, started one after
 * the other in one JVM. A few of the states each time; RUNS=1000 takes all (about five minutes), SEED repeats a choice.
 */
const runs = Number(process.env['RUNS'] ?? 10)
const START_MS = 90_000

let brokers: KafkaOracle
beforeAll(async () => {
  brokers = await KafkaOracle.start('BrokerStarts')
})
afterAll(() => brokers.close())

test.each(someStates(BROKER_STATES, runs))(
  'Kafka starts, or does not, as expected: $name',
  async ({ change, dirs = [''], starts }: BrokerState) => {
    const logDir = join(temporaryDir(), 'data')
    makeLogDir(logDir)
    change(logDir)
    const props = await nodeSettings(dirs.map((dir) => logDir + dir))
    const answer = await brokers.ask({ cmd: 'start', props, timeoutMs: START_MS })
    expect(answer['started'], String(answer['reason'])).toBe(starts)
  },
  2 * START_MS,
)
