import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Recover from '../../src/commands/recover.ts'
import Verify from '../../src/commands/verify.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { succeeds } from '../support/succeeds.ts'

const SMALL = { 'segment.bytes': '1048576' }
const TOPICS = {
  plain: SMALL,
  retained: { ...SMALL, 'retention.bytes': '2000000' },
  compacted: { ...SMALL, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' },
  ledger: SMALL,
}
const MESSAGES = Array.from({ length: 100 }, (_, n) => ({ key: `k${n}`, value: 'v'.repeat(2000) }))

/** Writes to all topics at once, and kills the broker in the middle of that. */
async function killUnderLoad(broker: KafkaBroker, sendsBeforeKill: number): Promise<void> {
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  const admin = kafka.admin()
  await admin.createTopics({
    topics: Object.entries(TOPICS).map(([topic, config]) => ({
      topic,
      numPartitions: 2,
      configEntries: Object.entries(config).map(([name, value]) => ({ name, value })),
    })),
  })
  await admin.disconnect()
  let [sends, isKilled] = [0, false]
  const write = async (topic: string): Promise<void> => {
    const transactionalId = topic === 'ledger' ? topic : undefined
    const producer = kafka.producer({
      createPartitioner: Partitioners.DefaultPartitioner,
      transactionalId,
      retry: { retries: 8, maxRetryTime: 500 },
    })
    try {
      await producer.connect()
      for (let n = 0; !isKilled; n++) {
        const transaction = transactionalId ? await producer.transaction() : undefined
        await (transaction ?? producer).send({ topic, messages: MESSAGES })
        await (n % 3 === 0 ? transaction?.abort() : transaction?.commit())
        if (transaction !== undefined && ++sends === sendsBeforeKill) {
          isKilled = true
          await broker.kill()
        }
      }
    } catch (error) {
      if (!isKilled) throw error
    } finally {
      await producer.disconnect()
    }
  }
  await Promise.all(Object.keys(TOPICS).map(write))
}

test('no writer needs consent on the directory of a Kafka that was killed under load', async () => {
  const broker = await KafkaBroker.format(temporaryDir(), {
    settings: [
      'log.cleaner.enable=true',
      'log.retention.check.interval.ms=500',
      'log.initial.task.delay.ms=0',
      'log.cleaner.backoff.ms=200',
      'log.flush.offset.checkpoint.interval.ms=700',
      'replica.high.watermark.checkpoint.interval.ms=100',
    ],
  })
  for (const sendsBeforeKill of [20, 45, 30]) {
    await broker.start()
    try {
      await killUnderLoad(broker, sendsBeforeKill)
    } finally {
      await broker.kill()
    }
    const copy = join(temporaryDir(), 'data')
    cpSync(broker.root, copy, { recursive: true, preserveTimestamps: true })
    for (const topic of Object.keys(TOPICS))
      await succeeds(Append, copy, '--topic', topic, '--key=k', '--value=v', '--broker-is-stopped')
    await succeeds(Verify, broker.root)
    expect(await succeeds(Recover, broker.root, '--broker-is-stopped')).not.toContain('given up')
    await succeeds(Verify, broker.root)
  }
})
