import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import Restore from '../../../../src/commands/restore.ts'
import Retain from '../../../../src/commands/retain.ts'
import { dirBytes } from '../../../support/dirs/repaired.ts'
import { temporaryDir } from '../../../support/dirs/temporary.ts'
import { writeReplica } from '../../../support/dirs/written-replicas.ts'
import { runLine } from '../../../support/readers.ts'
import { runCommand } from '../../../support/run-command.ts'

async function retainedTwice(isInLogDirectory = false) {
  const dir = join(temporaryDir(), 'events-0')
  const written = writeReplica(join(temporaryDir(), 'a/events-0'), { segmentBytes: 1000 })
  cpSync(written, dir, { recursive: true })
  if (isInLogDirectory) cpSync(dirname(written), dirname(dir), { recursive: true })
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
  return { dir, older, newer, original: dirBytes(written) }
}

/** Makes it the backup of a release that did not write the field. */
function removeField(backup: string, field: string): void {
  const path = join(backup, 'manifest.json')
  const manifest = JSON.parse(readFileSync(path, 'utf8')) as object
  writeFileSync(path, JSON.stringify({ ...manifest, [field]: undefined }))
}

test('an older backup is refused with the command that restores the newer one', async () => {
  const { dir, older, original } = await retainedTwice(true)
  expect((await runCommand(Restore, [older, '--dry-run'])).exitStatus).toBe(1)
  const { exitStatus, stderr } = await runCommand(Restore, [older])
  expect(exitStatus).toBe(1)
  expect((await runLine(/"kafkats (restore .*)"/.exec(stderr)?.[1] ?? '')).exitStatus).toBe(0)
  expect((await runCommand(Restore, [older])).exitStatus).toBe(0)
  expect(dirBytes(dir)).toEqual(original)
})

test('an older backup leaves a gap if the newer one is gone', async () => {
  const { older, newer } = await retainedTwice()
  rmSync(newer, { recursive: true })
  for (const flags of [['--dry-run'], []]) {
    const { exitStatus, output } = await runCommand(Restore, [older, ...flags])
    expect(output).toMatch(/offsets \d+ to \d+ are missing/)
    expect(exitStatus).toBe(3)
  }
})

test('backups leave no gap in reverse order', async () => {
  const { older, newer } = await retainedTwice()
  for (const backup of [newer, older]) {
    const { exitStatus, output } = await runCommand(Restore, [backup])
    expect(output).not.toContain('missing')
    expect(exitStatus).toBe(0)
  }
})

test.each([
  [[], 3],
  [['logStartOffset'], 3],
  [['logStartOffset', 'following'], 0],
])(
  'outside a log directory, backups without %j are restored in any order',
  async (fields, status) => {
    const { dir, older, newer, original } = await retainedTwice()
    for (const backup of [older, newer]) for (const field of fields) removeField(backup, field)
    const { exitStatus, output } = await runCommand(Restore, [older])
    expect(output).toMatch(/offsets \d+ to \d+ are missing/)
    expect(exitStatus).toBe(status)
    expect((await runCommand(Restore, [newer])).exitStatus).toBe(0)
    expect(dirBytes(dir)).toEqual(original)
  },
)
