import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { withCluster } from '../../../src/kafka/client/cluster.ts'
import { alterTopicConfigs } from '../../../src/kafka/client/topic-admin.ts'
import { RestoreJournal } from '../../../src/operations/restore/restore-journal.ts'
import { put } from '../../support/follower.ts'
import { newStateDirectory, newTarget, smallBackup, writtenLog } from '../../support/restore.ts'
import { forbid } from '../../support/server/managed.ts'

const OWN = {
  'retention.ms': '315360000000',
  'message.timestamp.type': 'LogAppendTime',
  'compression.type': 'producer',
  'min.compaction.lag.ms': '5',
}
const PREPARED = { topics: { t: { config: OWN } } }
const OFF = { 'retention.ms': '-1' }

async function interrupt(
  target: Awaited<ReturnType<typeof newTarget>>,
  dir: string,
  api: 'Produce' | 'Fetch' | 'OffsetCommit' | 'IncrementalAlterConfigs' = 'Produce',
) {
  const hook = target.broker.intercept(api, ({ body }) =>
    'validateOnly' in body && body.validateOnly ? 'pass' : 'close-after',
  )
  expect((await target.restore(dir, '--retry-timeout', '0')).exitStatus).toBe(1)
  hook.remove()
}

describe("a topic's own configs", () => {
  test.each([false, true])(
    'outlast interruptions; the marker is forbidden: %s',
    async (isForbidden) => {
      const [dir, target] = [await smallBackup(), await newTarget(PREPARED)]
      if (isForbidden) forbid(target.broker, /compaction.lag/)
      for (const api of [
        'IncrementalAlterConfigs',
        'Produce',
        'IncrementalAlterConfigs',
        'OffsetCommit',
      ] as const)
        await interrupt(target, dir, api)
      const { stdout, stderr } = await target.restore(dir)
      expect(stdout).not.toContain('Retention is off')
      expect([stderr, await target.configs(), await target.values()]).toEqual([
        '',
        OWN,
        ['a', 'b', 'c'],
      ])
    },
  )

  test('may be changed between the runs', async () => {
    const [dir, target] = [await smallBackup(), await newTarget(PREPARED)]
    await interrupt(target, dir)
    const changed = { 'min.compaction.lag.ms': '9' }
    await withCluster(target, (cluster) => alterTopicConfigs(cluster, 't', changed))
    await target.restore(dir)
    expect(await target.configs()).toEqual({ ...OWN, ...changed })
  })

  test('include the endless retention of a compacted topic', async () => {
    const config = { 'cleanup.policy': 'compact', ...OFF }
    const target = await newTarget({ topics: { t: { config } } })
    await target.restore(await smallBackup())
    expect(await target.configs()).toEqual(config)
  })

  test('are unknown without the journal, as after an earlier release', async () => {
    const journals = join(newStateDirectory(), 'kafkats/restore')
    const [dir, target] = [await smallBackup(), await newTarget(PREPARED)]
    await interrupt(target, dir)
    const file = join(journals, readdirSync(journals).join())
    writeFileSync(file, '{"version":1}')
    expect((await target.restore(dir)).stderr).toContain('is damaged')
    rmSync(file)
    const { exitStatus, stdout, stderr } = await target.restore(dir)
    expect(stderr).toMatch(
      /message.timestamp.type.*retention.ms for t, and its journal is not here/,
    )
    expect(stdout).not.toContain('kafka-configs.sh')
    expect([exitStatus, await target.configs()]).toEqual([0, OFF])
  })

  test('are printed if no journal can be written', async () => {
    const log = writtenLog()
    log.batch({ a: 1 })
    newStateDirectory(log.file)
    const target = await newTarget(PREPARED)
    const { exitStatus, stderr } = await target.restore(log.dir)
    expect(stderr).toMatch(/may lose.*retention.ms=315360000000/)
    expect([exitStatus, await target.configs()]).toEqual([0, { ...OWN, ...OFF }])
  })
})

test('an empty HOME puts no journal into the working directory', () => {
  newStateDirectory('')
  vi.stubEnv('HOME', '')
  expect(isAbsolute(new RestoreJournal('cluster', 't').path)).toBe(true)
})

test('a dry run writes no journal', async () => {
  const state = newStateDirectory()
  await (await newTarget(PREPARED)).restore(await smallBackup(), '--dry-run')
  expect(readdirSync(state)).toEqual([])
})

describe('a restored topic that was emptied', () => {
  test.each([
    ['g', true],
    ['g', false],
  ])('is not delivered to the group %s again; with a journal: %s', async (group, hasJournal) => {
    const [dir, target] = [await smallBackup({}, 2), await newTarget()]
    await target.restore(dir)
    if (hasJournal) await put(target.bootstrap, ['later'], 0)
    else newStateDirectory()
    await target.commit(group, 2n)
    await target.purge('-1')
    const { exitStatus, stderr } = await target.restore(dir)
    expect(stderr).toContain(`a second time: ${group}`)
    expect([exitStatus, await target.values()]).toEqual([2, []])
    expect((await target.restore(dir, '--redeliver')).stdout).toContain('Restored 3 records')
    expect((await target.restore(dir)).stdout).toContain('Restored 0 records')
  })

  test('is filled again with a note for a group that the source does not have', async () => {
    const [dir, target] = [await smallBackup(), await newTarget()]
    await target.restore(dir)
    await target.commit('new', 3n)
    await target.purge('-1')
    const { exitStatus, stderr } = await target.restore(dir)
    expect(stderr).toContain('may get records a second time')
    expect([exitStatus, await target.values()]).toEqual([0, ['a', 'b', 'c']])
  })

  test('is filled again if no group has read on, or from another source', async () => {
    const [dir, target] = [await smallBackup(), await newTarget()]
    await target.restore(dir)
    await target.purge('-1')
    expect([(await target.restore(dir)).exitStatus, await target.offsets()]).toEqual([0, ['g 4']])
    await target.commit('g', 6n)
    await target.purge('-1')
    expect((await target.restore(await smallBackup())).exitStatus).toBe(0)
  })
})
