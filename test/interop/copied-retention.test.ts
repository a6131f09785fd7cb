import { Kafka, logLevel } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Copy from '../../src/commands/copy.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { succeeds } from '../support/succeeds.ts'

const DAY_MS = 86_400_000
const TOPIC_RESOURCE = 2

async function started(...settings: string[]) {
  const broker = await KafkaBroker.format(temporaryDir(), { settings })
  onTestFinished(() => broker.kill())
  await broker.start()
  const admin = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING }).admin()
  onTestFinished(() => admin.disconnect())
  return { bootstrap: broker.bootstrap, admin }
}

test('a copy between two Kafkas keeps the retention of each topic', async () => {
  // The week is the default of the source's broker, and the destination's default differs from every limit.
  const [from, to] = [await started(), await started('log.retention.hours=24')]
  const limits = { week: 7 * DAY_MS, quarter: 90 * DAY_MS, ledger: -1 }
  for (const [topic, limit] of Object.entries(limits)) {
    const config = topic === 'week' ? [] : [`--config=retention.ms=${limit}`]
    const oldest = Date.now() - (limit < 0 ? DAY_MS / 2 : limit - DAY_MS / 5)
    for (const time of [oldest, Date.now()]) {
      const record = ['--value=x', `--timestamp=${time}`]
      await succeeds(Append, '-b', from.bootstrap, '--topic', topic, ...config, ...record)
    }
    const source = ['--from-bootstrap-server', from.bootstrap, '--from-topic', topic]
    await succeeds(Copy, ...source, '-b', to.bootstrap, '--topic', topic)
    const { resources } = await to.admin.describeConfigs({
      includeSynonyms: false,
      resources: [{ type: TOPIC_RESOURCE, name: topic, configNames: ['retention.ms'] }],
    })
    expect([topic, resources[0]?.configEntries[0]?.configValue]).toEqual([topic, String(limit)])
    expect(await to.admin.fetchTopicOffsets(topic)).toMatchObject([{ low: '0', high: '2' }])
  }
})
