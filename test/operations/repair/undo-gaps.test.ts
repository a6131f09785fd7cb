import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { logBytes, writeReplica } from '../../support/folders/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'

async function retainedTwice() {
  const dir = join(temporaryFolder(), 'events-0')
  const written = writeReplica(join(temporaryFolder(), 'a/events-0'), { segmentBytes: 1000 })
  cpSync(written, dir, { recursive: true })
  for (const bytes of [6000, 2000])
    await runCommand(Retain, [
      dir,
      '--config',
      `retention.bytes=${bytes}`,
      '--now',
      '2026-01-01T00:10:00Z',
    ])
  const [older = '', newer = ''] = readdirSync(dir)
    .filter((name) => name.startsWith('kafkats-cut'))
    .map((name) => join(dir, name))
  return { dir, older, newer, original: logBytes(written) }
}

test('an older backup leaves a gap, which the newer one closes', async () => {
  const { dir, older, newer, original } = await retainedTwice()
  for (const flags of [['--dry-run'], []]) {
    const { exitStatus, output } = await runCommand(Restore, [older, ...flags])
    expect(output).toMatch(/offsets \d+ to \d+ are missing/)
    expect(exitStatus).toBe(3)
  }
  expect((await runCommand(Restore, [newer])).exitStatus).toBe(0)
  expect(logBytes(dir)).toEqual(original)
})

test('backups leave no gap in reverse order', async () => {
  const { older, newer } = await retainedTwice()
  for (const backup of [newer, older]) {
    const { exitStatus, output } = await runCommand(Restore, [backup])
    expect(output).not.toContain('missing')
    expect(exitStatus).toBe(0)
  }
})

test('the gap after a backup of an earlier release is only named', async () => {
  const { older } = await retainedTwice()
  const path = join(older, 'manifest.json')
  writeFileSync(path, readFileSync(path, 'utf8').replace(/"following": \[[^\]]*\],/, ''))
  const { exitStatus, output } = await runCommand(Restore, [older])
  expect(output).toMatch(/offsets \d+ to \d+ are missing/)
  expect(exitStatus).toBe(0)
})
