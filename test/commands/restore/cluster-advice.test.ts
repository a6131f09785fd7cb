import { expect, it, onTestFinished, vi } from 'vitest'
import { newStateDirectory, newTarget, writtenLog } from '../../support/restore.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const DAY_MS = 86_400_000
const NO_RETENTION_CHECK = { 'log.retention.check.interval.ms': '9223372036854775807' }

/** A log directory whose topic has one batch for each of these ages in days. */
async function backup(config: Record<string, string>, ages: readonly number[]) {
  const dir = temporaryDir()
  const source = await newTarget({
    dir,
    topics: { t: { config } },
    brokerConfig: NO_RETENTION_CHECK,
  })
  for (const age of ages)
    await source.broker.seed('t', [
      { value: 'x'.repeat(1000), timestamp: Date.now() - age * DAY_MS },
    ])
  await source.broker.close()
  return dir
}

it.each([
  [{ 'retention.ms': '60000' }, [3, 2, 1], 3, 'would delete all 3 restored records'],
  [{ 'retention.ms': `${5 * DAY_MS}` }, [9, 1, 9], 1, 'up to 1 of the 3 restored records'],
  [{}, [9, 8, 1], 2, 'up to 2 of the 3 restored records'],
  [{ 'retention.bytes': '1500' }, [3, 2, 1], 1, 'up to 1 of the 3 restored records'],
])('tells what %j would delete of the ages %j, in each run', async (config, ages, count, words) => {
  newStateDirectory()
  const [dir, target] = [await backup(config, ages), await newTarget()]
  const { stdout } = await target.restore(dir)
  expect(stdout.replaceAll('\n', ' ')).toContain(words)
  expect(stdout).toMatch(/--add-config retention\.(ms=MS|bytes=BYTES)/)
  expect(JSON.parse((await target.restore(dir, '--json')).stdout)).toMatchObject({
    topics: [{ expiringRecords: count }],
  })
})

it.each([{}, { 'retention.ms': `${30 * DAY_MS}`, 'retention.bytes': '100000' }])(
  'turns %j on again if that deletes nothing',
  async (config) => {
    newStateDirectory()
    const [dir, target] = [await backup(config, [3, 2, 1]), await newTarget()]
    for (const flags of [['--dry-run'], [], []]) {
      const { stdout, stderr } = await target.restore(dir, '--json', ...flags)
      expect(stderr).toBe('')
      expect(JSON.parse(stdout)).toHaveProperty('topics.0.config', config)
      expect(JSON.parse(stdout)).toHaveProperty('topics.0.retention', {})
    }
    expect(await target.configs()).toEqual(config)
  },
)

it('leaves retention off for records that expire during the restore', async () => {
  newStateDirectory()
  const [dir, target] = [await backup({}, [6]), await newTarget()]
  const later = Date.now() + 2 * DAY_MS
  onTestFinished(() => void vi.restoreAllMocks())
  target.broker.intercept('Produce', () => (vi.spyOn(Date, 'now').mockReturnValue(later), 'pass'))
  expect((await target.restore(dir)).stdout).toMatch(/would\sdelete\sall\s1\srestored/)
  expect(await target.configs()).toEqual({ 'retention.ms': '-1' })
})

it('leaves retention off for a user who may not change configs', async () => {
  newStateDirectory()
  const [dir, target] = [await backup({}, [1]), await newTarget()]
  target.broker.intercept('IncrementalAlterConfigs', () => ({
    error: 'TOPIC_AUTHORIZATION_FAILED',
  }))
  const { exitStatus, stdout } = await target.restore(dir)
  expect([exitStatus, stdout]).toEqual([0, expect.stringContaining('--delete-config retention.ms')])
})

it('says so if the default is unknown', async () => {
  newStateDirectory()
  const [dir, target] = [await backup({}, [9]), await newTarget()]
  await target.restore(dir)
  target.broker.intercept('CreateTopics', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
  expect((await target.restore(dir)).stdout).toMatch(/does not tell its\sdefault/)
})

it('names a transaction that has ended since the records behind it were restored', async () => {
  newStateDirectory()
  const [log, target, now] = [writtenLog(), await newTarget(), Date.now()]
  log.batch({ a: now })
  log.batch({ b: now }, { producerId: 7n })
  log.batch({ c: now })
  expect((await target.restore(log.dir)).exitStatus).toBe(0)
  log.marker(7n, 'COMMIT', now)
  for (const verb of ['has', 'may have']) {
    const { exitStatus, stderr } = await target.restore(log.dir)
    expect(exitStatus).toBe(2)
    expect(stderr).toContain(`${verb} sent the records behind the transaction at offset 1`)
    newStateDirectory()
  }
  await target.restore(log.dir, '--rename', 't=t-restored')
  expect(await target.values('t-restored')).toEqual(['a', 'b', 'c'])
})
