import { cpSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import Verify from '../../src/commands/verify.ts'
import { StorageIoError } from '../../src/base/errors.ts'
import { earlierTopics } from '../../src/kafka/internal-topics/placement/mirror-retired-records.ts'
import { readLeases, writeLease } from '../../src/kafka/internal-topics/placement/mirror-leases.ts'
import { OFFSET_DELETE_REQUEST } from '../../src/kafka/protocol/messages/offset-delete-request.ts'
import { OFFSET_DELETE_RESPONSE } from '../../src/kafka/protocol/messages/offset-delete-response.ts'
import { diskFileSystem } from '../../src/storage/index.ts'
import { dirBytes } from '../support/dirs/repaired.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf, put } from '../support/follower.ts'
import { once } from '../support/mirrored.ts'
import { newTarget, offsetsIn, recordsIn } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'
import { connected } from '../support/server/served.ts'

const VALUES = ['a', 'b', 'c']
const SMALL = { brokerConfig: { 'offsets.topic.num.partitions': '1' } }

const valuesIn = async (logDir: string) =>
  (await recordsIn(logDir, '--topic', 't')).map(({ value }) => value)
const holdsIn = (logDir: string) => readdirSync(logDir).filter((name) => name.includes('-hold-'))

/** A mirror of the topic `t`, of which the group `g` has read one record. */
async function mirrored(keepMs: number) {
  const live = await newTarget({ ...SMALL, topics: { t: {} } })
  await put(live.bootstrap, VALUES)
  await live.commit('g', 1n)
  const { root: logDir } = await once(live.broker, temporaryDir(), { keepMs })
  const lose = async (how: string) =>
    how === 'purged'
      ? live.purge('3')
      : (await adminOf(live.bootstrap)).deleteTopics({ topics: ['t'] })
  return { live, logDir, lose }
}

async function interruptRestore(
  target: Awaited<ReturnType<typeof newTarget>>,
  logDir: string,
  api: 'Produce' | 'OffsetCommit',
) {
  const hook = target.broker.intercept(api, () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
  const { exitStatus, stderr } = await target.restore(logDir)
  expect(exitStatus).toBe(1)
  expect(stderr).toContain(`remove ${readLeases(logDir).leases[0]?.path}`)
  hook.remove()
}

describe('a restore', () => {
  it.each([
    ['deleted', Infinity, 'Produce'],
    ['deleted', 0, 'OffsetCommit'],
    ['purged', Infinity, 'OffsetCommit'],
    ['purged', 0, 'Produce'],
  ] as const)(
    'of a %s topic, kept for %d, continues after a failed %s',
    async (how, keepMs, api) => {
      const { live, logDir, lose } = await mirrored(keepMs)
      await lose(how)
      await interruptRestore(live, logDir, api)
      await expect(once(live.broker, logDir)).rejects.toThrow('until the restore has finished')
      expect((await live.restore(logDir)).exitStatus).toBe(0)
      await once(live.broker, logDir)
      expect((await live.restore(logDir)).exitStatus).toBe(0)
      expect([await live.values(), await valuesIn(logDir), holdsIn(logDir)]).toEqual([
        VALUES,
        VALUES,
        [],
      ])
      expect(await offsetsIn(logDir)).toMatchObject([{ offset: how === 'purged' ? 4 : 1 }])
      const earlier = earlierTopics(diskFileSystem, logDir, 't').map((dir) => join(logDir, dir))
      expect(await Promise.all(earlier.map(valuesIn))).toEqual(keepMs === 0 ? [] : [VALUES])
      for (const dir of [logDir, ...earlier])
        expect((await runCommand(Verify, [dir, '--deep'])).exitStatus).toBe(0)
    },
  )

  it.each(['deleted', 'purged'])('of a %s topic works while the mirror runs', async (how) => {
    const { live, logDir, lose } = await mirrored(Infinity)
    const stop = new AbortController()
    const notes: string[] = []
    const running = once(live.broker, logDir, {
      once: false,
      signal: stop.signal,
      refreshMs: 20,
      onNote: (text) => notes.push(text),
    })
    await lose(how)
    live.broker.intercept('Produce', async () => {
      await expect.poll(() => notes.join()).toContain('until the restore has finished')
    })
    expect((await live.restore(logDir)).exitStatus).toBe(0)
    await put(live.bootstrap, ['d'])
    await expect.poll(() => valuesIn(logDir)).toEqual([...VALUES, 'd'])
    stop.abort()
    await running
    expect(await live.values()).toEqual([...VALUES, 'd'])
  })

  it('into another cluster delays deletions, and no new records', async () => {
    const { live, logDir } = await mirrored(0)
    const other = await newTarget(SMALL)
    await interruptRestore(other, logDir, 'Produce')
    await put(live.bootstrap, ['d'])
    await live.purge('2')
    expect((await once(live.broker, logDir)).notes.join()).toContain(holdsIn(logDir)[0])
    await other.restore(logDir)
    await once(live.broker, logDir)
    expect([await other.values(), await valuesIn(logDir)]).toEqual([
      [...VALUES, 'd'],
      ['c', 'd'],
    ])
  })

  it('holds nothing if it was refused, or has died before its first write', async () => {
    const { live, logDir, lose } = await mirrored(Infinity)
    const wider = await newTarget({ topics: { t: { partitions: 2 } } })
    expect([(await wider.restore(logDir)).exitStatus, holdsIn(logDir)]).toEqual([2, []])
    await lose('deleted')
    await interruptRestore(live, logDir, 'Produce')
    for (const hold of readLeases(logDir).leases)
      writeLease({ ...hold, stage: 'planning', owner: { ...hold.owner, pid: 2 ** 30 } })
    await once(live.broker, logDir)
    expect(holdsIn(logDir)).toEqual([])
  })

  it('that cannot continue is ended by one with --rename', async () => {
    const { live, logDir, lose } = await mirrored(Infinity)
    await lose('deleted')
    await interruptRestore(live, logDir, 'Produce')
    await put(live.bootstrap, ['other'])
    expect((await live.restore(logDir)).stderr).toContain('--rename t=t-restored')
    await live.restore(logDir, '--rename', 't=t-restored')
    await once(live.broker, logDir)
    expect([await live.values('t-restored'), await valuesIn(logDir)]).toEqual([VALUES, ['other']])
  })

  it('that was abandoned holds the mirror for a week', async () => {
    const { live, logDir, lose } = await mirrored(Infinity)
    await lose('deleted')
    await interruptRestore(live, logDir, 'Produce')
    const after = (days: number, elsewhere = {}) => {
      const time = new Date(Date.now() - days * 86_400_000)
      for (const hold of readLeases(logDir).leases) {
        writeLease({ ...hold, owner: { ...hold.owner, ...elsewhere } })
        utimesSync(hold.path, time, time)
      }
      return once(live.broker, logDir)
    }
    await expect(after(8)).rejects.toThrow('until the restore has finished')
    await expect(after(6, { host: 'another host' })).rejects.toThrow('until the restore')
    expect((await after(8)).notes.join()).toContain('no longer waits')
    expect(await valuesIn(join(logDir, ...earlierTopics(diskFileSystem, logDir, 't')))).toEqual(
      VALUES,
    )
  })

  it('fills the original topic again and again, and leaves a plain mirror as it was', async () => {
    const { live, logDir } = await mirrored(0)
    const before = dirBytes(logDir)
    for (const end of [3n, 6n]) {
      await live.commit('g', end)
      await live.purge('-1')
      expect((await live.restore(logDir)).stdout).toContain('Restored 3 records')
    }
    expect(dirBytes(logDir)).toEqual(before)
  })

  it('works from a mirror that it cannot write to', async () => {
    const { live, logDir, lose } = await mirrored(Infinity)
    await lose('deleted')
    const open = diskFileSystem.open.bind(diskFileSystem)
    const spy = vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) => {
      if (path.startsWith(logDir) && mode !== 'read') throw new StorageIoError('read-only')
      return open(path, mode)
    })
    onTestFinished(() => spy.mockRestore())
    expect(await (await newTarget()).restore(logDir)).toMatchObject({ exitStatus: 0, stderr: '' })
    const { exitStatus, stderr } = await live.restore(logDir)
    expect(stderr).toContain('do not run the mirror')
    expect([exitStatus, await live.values()]).toEqual([0, VALUES])
  })

  it('that has left no hold is continued by the command in a note', async () => {
    const { live, logDir, lose } = await mirrored(Infinity)
    await lose('deleted')
    await interruptRestore(live, logDir, 'Produce')
    for (const name of holdsIn(logDir)) rmSync(join(logDir, name))
    await once(live.broker, logDir)
    const { stderr } = await live.restore(logDir)
    await live.restore(/restored, "kafkats restore '?(.+?)'? --boot/.exec(stderr)?.[1] ?? '')
    expect([await live.values(), await live.offsets()]).toEqual([VALUES, ['g 1']])
  })

  it('whose records were deleted again leaves the copy in place', async () => {
    const { live, logDir, lose } = await mirrored(Infinity)
    await lose('purged')
    await live.restore(logDir)
    await live.purge('6')
    await once(live.broker, logDir)
    expect([await valuesIn(logDir), holdsIn(logDir)]).toEqual([VALUES, []])
  })
})

it('a broker deletes nothing that a mirror keeps', async () => {
  const { logDir } = await mirrored(Infinity)
  const copy = temporaryDir()
  cpSync(logDir, copy, { recursive: true })
  rmSync(join(copy, 'kafkats-mirror.json'))
  const brokerConfig = {
    ...SMALL.brokerConfig,
    'log.retention.ms': '1',
    'log.initial.task.delay.ms': '1',
    'log.retention.check.interval.ms': '1',
  }
  const kept = await newTarget({ dir: logDir, brokerConfig })
  const ordinary = await newTarget({ dir: copy, brokerConfig })
  await expect.poll(() => ordinary.values()).toEqual([])
  await expect(kept.purge('3')).rejects.toThrow()
  await expect((await adminOf(kept.bootstrap)).deleteTopics({ topics: ['t'] })).rejects.toThrow()
  await kept.broker.close()
  expect(await valuesIn(logDir)).toEqual(VALUES)
})

it('a broker neither compacts a keeping mirror nor loses its offsets', async () => {
  vi.setSystemTime(Date.now() - 30 * 86_400_000)
  onTestFinished(() => void vi.useRealTimers())
  const config = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
  const live = await newTarget({ topics: { t: { config } } })
  await live.broker.seed(
    't',
    VALUES.map((value) => ({ key: 'k', value, timestamp: Date.now() })),
  )
  await live.commit('g', 1n)
  const { root: logDir } = await once(live.broker, temporaryDir(), { keepMs: Infinity })
  vi.useRealTimers()
  const copy = temporaryDir()
  cpSync(logDir, copy, { recursive: true })
  rmSync(join(copy, 'kafkats-mirror.json'))
  const brokerConfig = {
    ...SMALL.brokerConfig,
    'log.cleaner.backoff.ms': '1',
    'offsets.retention.check.interval.ms': '1',
  }
  const kept = await newTarget({ dir: logDir, brokerConfig })
  const ordinary = await newTarget({ dir: copy, brokerConfig })
  // A record that is a month younger closes the segment.
  for (const { broker } of [kept, ordinary]) await broker.seed('t', [{ key: 'k', value: 'd' }])
  await expect.poll(() => ordinary.values()).toEqual(['c', 'd'])
  await expect.poll(() => ordinary.offsets()).toEqual([])
  await expect((await adminOf(kept.bootstrap)).deleteGroups(['g'])).rejects.toThrow()
  const client = await connected(kept.broker)
  await client.call({ request: OFFSET_DELETE_REQUEST, response: OFFSET_DELETE_RESPONSE }, 0, {
    groupId: 'g',
    topics: [{ name: 't', partitions: [{ partitionIndex: 0 }] }],
  })
  expect([await kept.values(), await kept.offsets()]).toEqual([[...VALUES, 'd'], ['g 1']])
})

it('a served mirror lets clients delete what they add, and applies no default retention to it', async () => {
  const { logDir } = await mirrored(Infinity)
  const kept = await newTarget({
    dir: logDir,
    brokerConfig: {
      ...SMALL.brokerConfig,
      'log.retention.check.interval.ms': '10',
      'log.initial.task.delay.ms': '0',
    },
  })
  const admin = await adminOf(kept.bootstrap)
  const configEntries = [{ name: 'retention.ms', value: '1' }]
  await admin.createTopics({ topics: [{ topic: 'own' }, { topic: 'short', configEntries }] })
  for (const topic of ['own', 'short'])
    await kept.broker.seed(topic, [{ value: 'x', timestamp: 1 }])
  await expect.poll(() => kept.values('short')).toEqual([])
  expect(await kept.values('own')).toEqual(['x'])
  await admin.deleteTopicRecords({ topic: 'own', partitions: await admin.fetchTopicOffsets('own') })
  await admin.deleteTopics({ topics: ['own'] })
  await kept.commit('new', 2n)
  await admin.deleteGroups(['new'])
  await expect(admin.deleteTopics({ topics: ['t'] })).rejects.toThrow()
  await expect(kept.purge('3')).rejects.toThrow()
  expect([await kept.values(), await kept.offsets()]).toEqual([VALUES, ['g 1']])
})

it('a second mirror is told of the first, and of a broker only if one serves the directory', async () => {
  const { live, logDir } = await mirrored(0)
  const stop = new AbortController()
  const running = once(live.broker, logDir, { once: false, signal: stop.signal })
  await expect.poll(() => readdirSync(logDir)).toContain('.lock')
  await expect(once(live.broker, logDir)).rejects.toThrow('a mirror is running on')
  stop.abort()
  await running
  await newTarget({ ...SMALL, dir: logDir })
  await expect(once(live.broker, logDir)).rejects.not.toThrow('a mirror is running on')
})
