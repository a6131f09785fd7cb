import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import { startBroker } from '../../../src/server/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

it.each([false, true])(
  'keeps the configs of a deleted topic (created again: %s)',
  async (again) => {
    const [logDir, saved] = [temporaryDir(), temporaryDir()]
    const config = { 'cleanup.policy': 'compact', 'max.message.bytes': '5000' }
    const broker = await startBroker({ dir: logDir, topics: { prices: { config } } })
    try {
      await broker.seed('prices', [{ key: 'k', value: 'v' }])
      cpSync(join(logDir, 'prices-0'), saved, { recursive: true })
      const admin = await adminOf(broker.bootstrapServers.join())
      await admin.deleteTopics({ topics: ['prices'] })
      if (again) await admin.createTopics({ topics: [{ topic: 'prices' }] })
    } finally {
      await broker.close()
    }
    const deleted = join(logDir, `prices-0.${'a'.repeat(32)}-delete`)
    cpSync(saved, deleted, { recursive: true })
    const json = await succeeds(Adopt, deleted, '--into', temporaryDir(), '--json')
    expect(JSON.parse(json)).toMatchObject({ topics: [{ config, hadUnknownConfig: false }] })
  },
)

it('claims no compaction that it has not found, and names chown only as root', async () => {
  const run = await runCommand(Adopt, [
    copyFixture('broker-4.1.0/keyed-0'),
    '--into',
    temporaryDir(),
  ])
  expect(run.stdout).toContain('compaction is off')
  expect(run.stdout.includes('chown -R')).toBe(process.getuid?.() === 0)
})
