import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Mirror from '../../../src/commands/mirror.ts'
import { MIRROR_STATE_NAME } from '../../../src/internal-topics/placement/mirror-state.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

async function mirrorWithoutConfigs() {
  const compacted = { config: { 'cleanup.policy': 'compact' } }
  const [dir, source] = [
    temporaryFolder(),
    await newTarget({ topics: { t: compacted, _schemas: compacted } }),
  ]
  for (const topic of ['t', '_schemas']) await source.broker.seed(topic, [{ key: 'k', value: 'v' }])
  source.broker.intercept('DescribeConfigs', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
  await runCommand(Mirror, [dir, ...source.flags, '--once'])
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
