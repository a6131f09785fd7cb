import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { copyFixture, DAMAGES, FIXTURES } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = ['--now', '2026-01-02T00:00:00Z']

function backupIn(dir: string): string {
  const name = readdirSync(dir).findLast((each) => each.startsWith('kafkats-cut-'))
  return join(dir, name ?? 'no backup')
}

describe('every byte is as it was before', () => {
  test.each([
    ['truncate --to-offset', Truncate, 'broker-4.1.0/orders-none-0', ['--to-offset', '300']],
    ['truncate to nothing', Truncate, 'broker-4.1.0/orders-none-0', ['--to-offset', '0']],
    [
      'truncate --before-offset',
      Truncate,
      'broker-4.1.0/orders-none-0',
      ['--before-offset', '900'],
    ],
    ['retain', Retain, 'broker-4.1.0/orders-none-0', ['--config', 'retention.bytes=100000']],
    ['compact', Compact, 'broker-4.1.0/orders-none-0', ['--config', 'cleanup.policy=compact']],
  ] as const)('after %s', async (_, command, fixture, flags) => {
    const dir = copyFixture(fixture)
    const before = dirBytes(dir)
    expect(await runCommand(command, [dir, ...flags, ...NOW])).toMatchObject({ exitStatus: 0 })
    expect(dirBytes(dir)).not.toEqual(before)
    const backup = backupIn(dir)
    const dry = await runCommand(Restore, [backup, '--dry-run'])
    expect(dry).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(dirBytes(dir)).not.toEqual(before)
    const run = await runCommand(Restore, [backup])
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    const offsetsIn = (text: string) => /^The log (?:would \w+|has|is) (.*)/m.exec(text)?.[1]
    expect(dry.stdout).toContain(': the repair would be undone.\n')
    expect(offsetsIn(dry.stdout)).toBe(offsetsIn(run.stdout) ?? 'no offsets')
    expect(dirBytes(dir)).toEqual(before)
    expect(readdirSync(dir).filter((name) => name.startsWith('kafkats'))).toEqual([])
  })

  test.each([
    ['flip-mid-segment', Recover],
    ['torn-tail', Recover],
    ['index-not-multiple', Reindex],
  ] as const)('after a repair of %s', async (name, command) => {
    const damaged = DAMAGES.find((each) => each.name === name)?.before ?? ''
    const dir = join(temporaryDir(), basename(damaged))
    cpSync(damaged, dir, { recursive: true })
    const before = dirBytes(dir)
    await runCommand(command, [dir, ...NOW, ...(command === Recover ? ['--yes'] : [])])
    const run = await runCommand(Restore, [backupIn(dir)])
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(dirBytes(dir)).toEqual(before)
  })

  test('after two commands, the last one first', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const before = dirBytes(dir)
    await runCommand(Truncate, [dir, '--to-offset', '300', '--now', '2026-01-01T00:00:00Z'])
    const first = backupIn(dir)
    await runCommand(Truncate, [dir, '--to-offset', '200', '--now', '2026-01-01T00:00:01Z'])
    const both = await runCommand(Restore, [backupIn(dir), first])
    expect(both).toMatchObject({ exitStatus: 2 })
    expect(both.stderr).toContain(`begin with ${backupIn(dir)}`)
    const partition = await runCommand(Restore, [dir])
    expect(partition.stderr).toContain(`the newest backup in it is ${backupIn(dir)}`)
    expect((await runCommand(Restore, [first])).exitStatus).toBe(1)
    await runCommand(Restore, [backupIn(dir)])
    expect((await runCommand(Restore, [first])).exitStatus).toBe(0)
    expect(dirBytes(dir)).toEqual(before)
  })
})

test.each([
  ['truncate --before-offset', Truncate, 'orders-none-0', ['--before-offset', '100']],
  ['truncate --to-offset', Truncate, 'orders-none-0', ['--to-offset', '300']],
  ['retain', Retain, 'trimmed-0', ['--config', 'retention.bytes=20000']],
  ['compact', Compact, 'orders-none-0', ['--config', 'cleanup.policy=compact']],
] as const)(
  'a log directory knows of the partition what it knew before %s',
  async (_, command, name, flags) => {
    const logDir = join(temporaryDir(), 'root')
    cpSync(`${FIXTURES}/broker-4.1.0`, logDir, { recursive: true })
    const dir = join(logDir, name)
    const before = [dirBytes(logDir), dirBytes(dir)]
    const { stdout } = await runCommand(Offsets, [dir])
    expect(await runCommand(command, [dir, ...flags, ...NOW])).toMatchObject({ exitStatus: 0 })
    expect(dirBytes(logDir)).not.toEqual(before[0])
    const run = await runCommand(Restore, [backupIn(dir), '--json'])
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    expect([dirBytes(logDir), dirBytes(dir)]).toEqual(before)
    expect((await runCommand(Offsets, [dir])).stdout).toBe(stdout)
  },
)

describe('nothing is changed', () => {
  test('if something was appended since', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    await runCommand(Truncate, [dir, '--to-offset', '300'])
    await runCommand(Append, [dir], { stdin: 'newer\n' })
    const before = dirBytes(dir)
    const run = await runCommand(Restore, [backupIn(dir)])
    expect(run).toMatchObject({ stdout: '', exitStatus: 1 })
    expect(run.stderr).toContain('was written to after')
    expect(dirBytes(dir)).toEqual(before)
  })

  test.each([
    ['a piece that was changed', 'the backup was changed', (text: string) => text],
    [
      'a name outside of the directory',
      'does not describe a backup',
      (text: string) => text.replace('"file": "', '"file": "../'),
    ],
    ['a manifest that is not JSON', 'is not JSON', () => '{'],
    ['no manifest', 'has no manifest.json', () => undefined],
  ])('if there is %s', async (what, message, change) => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    await runCommand(Truncate, [dir, '--to-offset', '300'])
    const before = dirBytes(dir)
    const backup = backupIn(dir)
    const manifest = join(backup, 'manifest.json')
    const text = change(readFileSync(manifest, 'utf8'))
    if (text === undefined) cpSync(manifest, join(backup, 'other'))
    if (what.startsWith('a piece')) {
      const piece = readdirSync(backup).find((name) => name.includes('.log'))
      writeFileSync(join(backup, piece ?? ''), 'x')
    }
    if (text !== undefined) writeFileSync(manifest, text)
    const run = await runCommand(Restore, [text === undefined ? dir : backup])
    expect(run.stderr).toContain(message)
    expect(run.exitStatus).not.toBe(0)
    expect(dirBytes(dir)).toEqual(before)
  })
})
