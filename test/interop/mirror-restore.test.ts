import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { withCluster } from '../../src/kafka/client/cluster.ts'
import { createTopic } from '../../src/kafka/client/topic-admin.ts'
import Import from '../../src/commands/import.ts'
import { mirror } from '../../src/mirror/mirror.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf, numbered } from '../support/follower.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { killedAfter } from '../support/killed-after.ts'
import { clusterAt, offsetsIn, recordsIn } from '../support/restore.ts'
import { runBin } from '../support/run-bin.ts'
import { runCommand } from '../support/run-command.ts'

const WAIT = { timeout: 90_000, interval: 500 }
const PRODUCE = 0
const VALUES = numbered(20_000, 'v', 600)
let kafka: KafkaBroker

beforeAll(async () => {
  kafka = await KafkaBroker.format(temporaryDir())
  await kafka.start()
}, 300_000)

afterAll(() => kafka.kill())

test('a topic is deleted, purged and restored beside its running mirror', async () => {
  const live = clusterAt(kafka.bootstrap)
  await withCluster(live, (cluster) =>
    createTopic(cluster, { name: 't', partitions: 1, replicationFactor: 1, configs: {} }),
  )
  const stdin = VALUES.map((value) => `${JSON.stringify({ value })}\n`).join('')
  await runCommand(Import, [...live.flags, '--topic', 't'], { stdin })
  await live.commit('g', 15_000n)

  const logDir = temporaryDir()
  const notes: string[] = []
  const stop = new AbortController()
  const running = mirror(live, logDir, {
    keepMs: Infinity,
    refreshMs: 200,
    signal: stop.signal,
    onNote: (text) => notes.push(text),
  })
  onTestFinished(async () => {
    stop.abort()
    await running
  })
  const expectMirrored = async (baseOffset: number): Promise<void> => {
    await expect
      .poll(() => offsetsIn(logDir), WAIT)
      .toMatchObject([{ offset: baseOffset + 15_000, lag: 5000 }])
    expect((await recordsIn(logDir, '--topic', 't')).map(({ value }) => value)).toEqual(VALUES)
  }
  const restoreInTwoRuns = async (baseOffset: number): Promise<void> => {
    notes.length = 0
    await runBin(['restore', logDir, ...live.flags], { env: killedAfter(PRODUCE, 7) })
    await expect.poll(() => notes.join(), WAIT).toContain('until the restore has finished')
    const { length } = await live.values()
    expect(length > 0 && length < VALUES.length).toBe(true)
    expect(await live.restore(logDir)).toMatchObject({ exitStatus: 0 })
    expect(await live.values()).toEqual(VALUES)
    expect(await live.offsets()).toEqual([`g ${baseOffset + 15_000}`])
    await expect.poll(() => notes.join(), WAIT).toContain('the earlier')
    await expectMirrored(baseOffset)
  }
  await expectMirrored(0)

  await (await adminOf(live.bootstrap)).deleteTopics({ topics: ['t'] })
  await expect.poll(() => notes.join(), WAIT).toContain('has no topic t any more')
  await restoreInTwoRuns(0)

  await live.purge('20000')
  await restoreInTwoRuns(20_000)
}, 600_000)
