import { randomBytes } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { PartitionCopy } from '../../src/kafka/client/replica-fetcher/partition-copy.ts'
import { ProducerFencedError } from '../../src/base/errors.ts'
import Mirror from '../../src/commands/mirror.ts'
import type { PartitionData } from '../../src/kafka/protocol/messages/fetch-response.ts'
import Recover from '../../src/commands/recover.ts'
import Verify from '../../src/commands/verify.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { logBytes } from '../support/dirs/written-replicas.ts'
import { adminOf } from '../support/follower.ts'
import { addressOf, once, produce, source } from '../support/mirrored.ts'
import { recordsIn } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

it.each([0, Infinity])(
  'copies batches above a lowered segment.bytes, keeping %d',
  async (keepMs) => {
    const broker = await source({ topics: { t: { config: { 'max.message.bytes': '3000000' } } } })
    for (const size of [1_500_000, 10, 1_500_000, 1_500_000])
      await broker.seed('t', [{ value: randomBytes(size) }])
    const configEntries = [{ name: 'segment.bytes', value: '1048576' }]
    const admin = await adminOf(addressOf(broker))
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: 2, name: 't', configEntries }],
    })
    const { root: logDir } = await once(broker, temporaryDir(), { keepMs })
    const [copied, original] = [logDir, broker.logs.root].map((each) => logBytes(join(each, 't-0')))
    expect(copied.equals(original)).toBe(true)
    await succeeds(Verify, logDir)
  },
)

/** Lets a function change the responses for the topic `bad`, or fail for them. */
function tamper(change: (data: PartitionData) => PartitionData) {
  const take = Reflect.get(PartitionCopy.prototype, 'applyResponse')
  const spy = vi.spyOn(PartitionCopy.prototype, 'applyResponse').mockImplementation(function (
    this: PartitionCopy,
    data,
  ) {
    return take.call(this, this.topic === 'bad' ? change(data) : data)
  })
  onTestFinished(() => spy.mockRestore())
}

async function twoTopics() {
  const broker = await source({ topics: { bad: {}, good: {} } })
  const logDir = temporaryDir()
  const night = (...flags: string[]) => {
    for (const topic of ['bad', 'good']) produce(broker, topic, 2)
    return runCommand(Mirror, [logDir, '-b', addressOf(broker), '--once', '--keep=30d', ...flags])
  }
  return {
    root: logDir,
    night,
    countSelected: async (topic) => (await recordsIn(join(logDir, `${topic}-0`))).length,
  }
}

it('gives up a partition of which the broker returns no records', async () => {
  const { night, countSelected: countOf } = await twoTopics()
  tamper((data) => ({ ...data, records: null }))
  const { exitStatus, stderr } = await night('--retry-timeout=1')
  expect(stderr).toContain('bad-0 has records from offset 0, but the broker returns none')
  expect([exitStatus, await countOf('good')]).toEqual([1, 6])
})

it('takes no harm from a few empty responses', async () => {
  const { night, countSelected: countOf } = await twoTopics()
  let responses = 0
  tamper((data) => (++responses > 3 ? data : { ...data, records: null }))
  expect(await night()).toMatchObject({ exitStatus: 0, stderr: '' })
  expect(await countOf('bad')).toBe(6)
})

it('copies the other topics if a log refuses a batch', async () => {
  const { night, countSelected: countOf } = await twoTopics()
  tamper(() => {
    throw new ProducerFencedError('the epoch is old')
  })
  const { exitStatus, stderr } = await night()
  expect(stderr).toContain('the epoch is old')
  expect([exitStatus, await countOf('good')]).toEqual([1, 6])
})

it('copies the other topics while a log is damaged, and fails until it is repaired', async () => {
  const { root: logDir, night, countSelected: countOf } = await twoTopics()
  await night()
  const path = join(logDir, 'bad-0', '00000000000000000000.log')
  const damaged = readFileSync(path).fill(0xff, 65, 67)
  writeFileSync(path, damaged)
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  for (const count of [12, 18]) {
    expect([(await night()).exitStatus, await countOf('good')]).toEqual([3, count])
    expect(readFileSync(path)).toEqual(damaged)
  }
  await succeeds(Recover, join(logDir, 'bad-0'), '--yes')
  expect([(await night()).exitStatus, await countOf('bad')]).toEqual([0, 24])
})
