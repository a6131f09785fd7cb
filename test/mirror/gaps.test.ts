import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { runToCompletion } from '../../src/base/concurrency/steps.ts'
import Mirror from '../../src/commands/mirror.ts'
import Read from '../../src/commands/read.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { addressOf, once, produce, source } from '../support/mirrored.ts'
import { runCommand } from '../support/run-command.ts'
import { deleteTopic } from '../support/whole-steps.ts'

async function cluster(...topics: string[]) {
  const broker = await source({ topics: Object.fromEntries(topics.map((name) => [name, {}])) })
  const { services } = broker
  const logDir = temporaryDir()
  return {
    ...{ broker, root: logDir },
    night: (keep = 'forever', dir = logDir) =>
      runCommand(Mirror, [dir, '-b', addressOf(broker), '--once', '--keep', keep, '--quiet']),
    purge: (topic: string, offset: bigint) =>
      runToCompletion(
        services.replicas.deleteRecords(services.replicas.partition(topic, 0), offset),
      ),
    remove: (topic: string) =>
      deleteTopic(services.topics, services.metadata.image.topics.get(topic)),
  }
}

async function offsetsIn(...argv: string[]) {
  const { exitStatus, stdout } = await runCommand(Read, [...argv, '--template', '%o '])
  return [exitStatus, stdout.trim()]
}

const SILENT = { exitStatus: 0, stdout: '', stderr: '' }

it.each([0, 1])('fails once for a gap after %i batches, and names each topic', async (batches) => {
  const { broker, root: logDir, night, purge } = await cluster('a', 'b')
  for (const topic of ['a', 'b']) produce(broker, topic, batches)
  expect(await night()).toMatchObject(SILENT)
  for (const topic of ['a', 'b']) {
    produce(broker, topic, 3 - batches)
    purge(topic, 7n)
  }
  const { exitStatus, stderr } = await night()
  expect(exitStatus).toBe(3)
  for (const topic of ['a', 'b'])
    expect(stderr.split(`offsets ${3 * batches} to 6 of ${topic}-0 before`)).toHaveLength(2)
  expect(await offsetsIn(join(logDir, 'a-0'), '--offset=7')).toEqual([0, '7 8'])
  expect(await night()).toMatchObject(SILENT)
  expect(await night('forever', temporaryDir())).toMatchObject(SILENT)
})

it.each([
  ['orders', '0'],
  ['app-counts-repartition', 'forever'],
])('does not fail for a gap in %s with --keep %s', async (topic, keep) => {
  const { broker, root: logDir, night, purge } = await cluster(topic)
  produce(broker, topic, 1)
  await night(keep)
  produce(broker, topic, 2)
  purge(topic, 7n)
  expect((await night(keep)).exitStatus).toBe(0)
  expect(await offsetsIn(logDir, '--topic', topic)).toEqual([0, keep === '0' ? '7 8' : '0 1 2 7 8'])
})

it('begins later if retention overtakes its first run, and keeps what it had', async () => {
  const { broker, root: logDir, purge } = await cluster('t')
  produce(broker, 't', 4)
  const hook = broker.intercept('Fetch', () => void (hook.calls === 2 && purge('t', 9n)))
  const batchBytes = [...broker.logs.logs.get('t-0').log.batches()][0].sizeInBytes
  const { notes } = await once(broker, logDir, { keepMs: Infinity, bytesPerSecond: batchBytes })
  const stray = readdirSync(logDir).find((name) => name.endsWith('-stray'))
  expect(notes).toEqual([expect.stringContaining(stray)])
  expect(await offsetsIn(join(logDir, 't-0'))).toEqual([0, '9 10 11'])
  expect(await offsetsIn(join(logDir, stray))).toEqual([0, '0 1 2'])
})

it('reports a loss after the run that found it was stopped or killed', async () => {
  const { broker, root: logDir, night, purge } = await cluster('t')
  produce(broker, 't', 1)
  await night()
  produce(broker, 't', 2)
  purge('t', 7n)
  const [stop, killed] = [new AbortController(), temporaryDir()]
  const hook = broker.intercept('Fetch', ({ body }) => {
    if (body.topics[0].partitions[0].fetchOffset !== 7n) return 'pass'
    cpSync(logDir, killed, { recursive: true })
    stop.abort()
    return 'close'
  })
  await expect(once(broker, logDir, { signal: stop.signal })).rejects.toThrow('offsets 3 to 6')
  hook.remove()
  for (const dir of [logDir, killed]) {
    const { exitStatus, stderr } = await night('forever', dir)
    expect([exitStatus, stderr]).toEqual([3, expect.stringContaining('offsets 3 to 6')])
    expect(await night('forever', dir)).toMatchObject(SILENT)
  }
})

it.each([
  [false, 3],
  [true, 0],
])(
  'after a stopped run and a deleted topic that was complete (%s) gives %i',
  async (wasComplete, status) => {
    const { broker, root: logDir, night, remove } = await cluster('t', 'other')
    produce(broker, 't', 1)
    if (wasComplete) await night()
    const stop = new AbortController()
    const hook = broker.intercept('Fetch', () => (stop.abort(), 'close'))
    await once(broker, logDir, { keepMs: Infinity, signal: stop.signal })
    hook.remove()
    remove('t')
    expect((await night()).exitStatus).toBe(status)
    expect(await night()).toMatchObject(SILENT)
  },
)

it('prints nothing with --quiet when it removes what it has kept long enough', async () => {
  const { broker, root: logDir, night, purge } = await cluster('t')
  produce(broker, 't', 1)
  purge('t', 0n)
  await once(broker, logDir, { keepMs: 1000, now: () => 0 })
  purge('t', 2n)
  await once(broker, logDir, { now: () => 2000 })
  expect(await night('1s')).toMatchObject(SILENT)
  expect(await offsetsIn(logDir)).toEqual([0, '2'])
})
