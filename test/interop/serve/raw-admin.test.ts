import { readFileSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/describe-configs-request.ts'
import { DESCRIBE_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-configs-response.ts'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { ADMIN_ANSWERS, ADMIN_STEPS } from '../../support/server/admin-requests.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { JUDGE, JUDGE_VERSION } from '../../support/kafka/oracle.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/**
 * Raw requests, the same to a real Kafka and to kafkats on a directory for that release. `WRITE_FIXTURES=1` records what Kafka 4.1.0
 * answers.
 */

let kafka: KafkaBroker
let broker: Broker
const clients: RawClient[] = []

beforeAll(async () => {
  kafka = await KafkaBroker.format(temporaryDir())
  await kafka.start()
  broker = await startBroker({
    dir: temporaryDir(),
    port: 0,
    releaseVersion: JUDGE_VERSION,
  })
  clients.push(await RawClient.connect(Number(kafka.bootstrap.split(':')[1])))
  clients.push(await RawClient.connect(broker.address.port))
})

afterAll(async () => {
  for (const client of clients) client.close()
  await broker.close()
  await kafka.kill()
})

const answers: Record<string, unknown> = {}
/** Settings whose defaults are kafkats's own (docs/serve-settings.md), and the directory's. */
const OWN_DEFAULTS = [
  'group.initial.rebalance.delay.ms',
  'log.dir',
  'max.connections',
  'queued.max.request.bytes',
]
/** Kafka can open other listeners while it runs. */
const OWN_SHAPES = ['listeners']

it.each(ADMIN_STEPS.map((step) => [step.label, step] as const))('%s', async (label, step) => {
  const { ask, isRepeatable } = step
  const [theirs, ours] = clients
  if (theirs === undefined || ours === undefined) throw new Error('two brokers are compared')
  const own = await ask(ours, broker.logs.root)
  const answer = async (): Promise<unknown> => (answers[label] = await ask(theirs, kafka.root))
  // Kafka's brokers learn a moment later what its controller has written.
  if (isRepeatable) await expect.poll(answer, { timeout: 30_000 }).toEqual(own)
  else expect(await answer()).toEqual(own)
})

it('a broker describes the same settings', async () => {
  const messages = { request: DESCRIBE_CONFIGS_REQUEST, response: DESCRIBE_CONFIGS_RESPONSE }
  const [theirs, ours] = await Promise.all(
    clients.map(async (client) => {
      const { results } = await client.call(messages, 4, {
        resources: [{ resourceType: 4, resourceName: '1', configurationKeys: null }],
        includeSynonyms: false,
        includeDocumentation: false,
      })
      const configs = results[0]?.configs ?? []
      return new Map(configs.map((config) => [config.name, config]))
    }),
  )
  if (theirs === undefined || ours === undefined) throw new Error('two brokers are compared')
  expect(theirs.size).toBeGreaterThan(300)
  const shapes: string[] = []
  const differing: string[] = []
  for (const [name, { configType, readOnly, isSensitive, configSource, value }] of theirs) {
    const own = ours.get(name)
    const shape = [own?.configType, own?.readOnly, own?.isSensitive]
    if (String(shape) !== String([configType, readOnly, isSensitive])) shapes.push(name)
    // Values that neither broker was given: both have Kafka's default.
    if (configSource === 5 && own?.configSource === 5 && own.value !== value) differing.push(name)
  }
  expect({ shapes, differing: differing.sort() }).toEqual({
    shapes: OWN_SHAPES,
    differing: OWN_DEFAULTS,
  })
  expect([...ours.keys()].filter((name) => !theirs.has(name))).toEqual([])
})

it.runIf(JUDGE === '4.1.0')('the recorded answers are those of Kafka', () => {
  const text = `${JSON.stringify(answers, undefined, 1)}\n`
  if (process.env['WRITE_FIXTURES'] === '1') writeFileSync(ADMIN_ANSWERS, text)
  else expect(JSON.parse(readFileSync(ADMIN_ANSWERS, 'utf8'))).toEqual(answers)
})
