import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Mirror from '../../../src/commands/mirror.ts'
import { changeStored } from '../../support/mirrored.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { MIRROR_STATE_NAME } from '../../../src/storage/index.ts'

async function mirrorWithoutConfigs() {
  const compacted = { config: { 'cleanup.policy': 'compact' } }
  const [dir, source] = [
    temporaryDir(),
    await newTarget({ topics: { t: compacted, _schemas: compacted } }),
  ]
  for (const topic of ['t', '_schemas']) await source.broker.seed(topic, [{ key: 'k', value: 'v' }])
  source.broker.intercept('DescribeConfigs', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
  await runCommand(Mirror, [dir, ...source.flags, '--once', '--keep=0'])
  return dir
}

test('no advice rests on configs that a mirror could not read', async () => {
  const [dir, target] = [await mirrorWithoutConfigs(), await newTarget()]
  const { stdout, stderr } = await target.restore(dir)
  expect(stderr).toContain('could not read the configs of')
  expect(stdout).toMatch(/was last complete at.*Retention is off for t, whose configs/s)
  expect(stdout).not.toContain('kafka-configs.sh')
  expect(await target.configs('_schemas')).toEqual({ 'cleanup.policy': 'compact' })
  const again: unknown = JSON.parse((await target.restore(dir, '--topic', 't', '--json')).stdout)
  expect(again).toMatchObject({ mirror: { topics: [{ topic: 't', configs: 'unread' }] } })
  expect(again).toHaveProperty('topics.0.retention', {})
})

test("nor on those that an earlier release's mirror may lack", async () => {
  const [dir, target] = [await mirrorWithoutConfigs(), await newTarget()]
  rmSync(join(dir, MIRROR_STATE_NAME))
  const { stdout, stderr } = await target.restore(dir)
  expect(stderr).toContain('has not recorded')
  expect(stdout).toContain('whose configs in the source are unknown')
  expect(stdout).not.toMatch(/kafka-configs.sh|last complete/)
})

test('a topic that may lack tombstones is restored only with --skip-damaged', async () => {
  const [dir, target] = [await mirrorWithoutConfigs(), await newTarget()]
  changeStored(dir, 't', { mayLackTombstones: true })
  for (const argv of [[dir], [dir, '--dry-run'], [dir, '--json'], [join(dir, 't-0')]]) {
    const { exitStatus, stderr } = await target.restore(...argv)
    expect(stderr).toMatch(/Error: .*tombstones of t,.*1 record.*kafkats mirror.*--skip-damaged/s)
    expect(stderr.match(/missed tombstones/g)).toHaveLength(1)
    expect(exitStatus).toBe(3)
  }
  expect([...target.broker.services.metadata.image.topics.keys()]).toEqual([])
  expect((await target.restore(dir, '--exclude-topic=t')).exitStatus).toBe(0)
  const { exitStatus, stderr } = await target.restore(dir, '--topic=t', '--skip-damaged')
  expect([exitStatus, stderr]).toEqual([0, expect.stringContaining('missed tombstones of t')])
  expect(await target.records('t')).toHaveLength(1)
})

test('a topic without any directory is refused, unless the user leaves it out', async () => {
  const [logDir, target] = [copyFixture('broker-4.1.0'), await newTarget()]
  rmSync(join(logDir, 'orders-none-0'), { recursive: true })
  const others = '--exclude-topic=(orders-[^n]|[^ot]).*'
  for (const choice of [others, '--topic=orders-(none|gzip)']) {
    const { stderr, exitStatus } = await target.restore(logDir, choice)
    expect([exitStatus, stderr]).toEqual([
      2,
      expect.stringMatching(/orders-none.*--exclude-topic/s),
    ])
  }
  expect([...target.broker.services.metadata.image.topics.keys()]).toEqual([])
  for (const choice of [[others, '--exclude-topic=orders-none'], ['--topic=orders-gzip']])
    expect((await target.restore(logDir, ...choice, '--dry-run')).exitStatus).toBe(0)
  const { stdout, exitStatus } = await target.restore(logDir, others, '--skip-damaged', '--json')
  expect(exitStatus).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject({ absentTopics: ['orders-none'], damage: [] })
})
