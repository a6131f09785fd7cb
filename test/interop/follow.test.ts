import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf, follow, numbered, put } from '../support/follower.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'

const PATIENT = { timeout: 180_000, interval: 100 }

test('--follow prints every record once through a restart of Kafka and added partitions', async () => {
  const settings = ['num.partitions=50', 'log.retention.ms=-1']
  const broker = await KafkaBroker.format(temporaryDir(), { settings })
  await broker.start()
  onTestFinished(async () => void (await broker.stop()))
  const at = broker.bootstrap
  const sent = numbered(50)
  await put(at, sent)
  const reader = follow(at, '--retry-timeout', '600')
  onTestFailed(() => console.error(`${sent.length} records were sent\n${reader.stderr()}`))

  const stop = new AbortController()
  const traffic = (async () => {
    for (let round = 0; !stop.signal.aborted; round++) {
      const values = numbered(60, `${round}-`)
      try {
        // At its start Kafka forgets a producer whose records are old, and would store a retried batch again.
        await put(at, values, undefined, Date.now())
        sent.push(...values)
      } catch (error) {
        // A producer that finds no broker at its first contact has sent nothing.
        expect(error).toHaveProperty('hint', expect.stringContaining('a running broker'))
      }
      await sleep(100)
    }
  })()
  const printsMore = () =>
    expect.poll(() => reader.values().length, PATIENT).toBeGreaterThan(sent.length + 600)

  await printsMore()
  await broker.stop()
  await broker.start()
  await printsMore()
  const admin = await adminOf(at)
  await admin.createPartitions({ topicPartitions: [{ topic: 't', count: 60 }] })
  await printsMore()
  stop.abort()
  await traffic

  const filled = (await admin.fetchTopicOffsets('t')).filter(({ high }) => high !== '0')
  expect(filled).toHaveLength(60)
  await expect.poll(() => reader.values().length, PATIENT).toBeGreaterThanOrEqual(sent.length)
  reader.child.kill('SIGINT')
  expect(await reader.ended).toEqual([0, null])
  expect(reader.stderr()).not.toContain('Warning')
  expect(reader.values().sort()).toEqual(sent.sort())
}, 600_000)
