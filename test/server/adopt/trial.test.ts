import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Serve from '../../../src/commands/serve.ts'
import type { Adoption } from '../../../src/server/adopt/adopt.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { adopt } from '../../support/whole-steps.ts'

/** A byte is wrong near the beginning of its first segment, and nothing says that it was flushed. */
function damagedPartition(): string {
  const dir = join(copyFixture('crash'), 'ledger-0')
  damage(dir)
  return dir
}

function damage(dir: string): void {
  const path = join(dir, '00000000000000000000.log')
  const bytes = readFileSync(path)
  bytes.writeUInt8(bytes.readUInt8(900) ^ 0xff, 900)
  writeFileSync(path, bytes)
}

const newLogDir = (): string => join(temporaryDir(), 'data')

it('refuses to leave out valid records, counts them, and names a way to adopt them', async () => {
  const dir = damagedPartition()
  const logDir = newLogDir()
  const commands = [
    () => runCommand(Adopt, [dir, '--into', logDir]),
    () => runCommand(Serve, [dirname(dir), '--adopt', logDir, '--listen', '127.0.0.1:0']),
  ]
  for (const command of commands) {
    const { stderr, exitStatus } = await command()
    expect(stderr).toMatch(/would remove valid records that follow damage: \d+ of ledger-0/)
    expect(stderr).toContain(`"kafkats recover ${shellQuoted(dir)} --salvage DIR"`)
    expect(exitStatus).toBe(3)
    expect(existsSync(logDir)).toBe(false)
  }
  const directory = newLogDir()
  expect((await runCommand(Recover, [dir, '--salvage', directory])).exitStatus).toBe(0)
  const { partitions } = adopt([join(directory, 'ledger-0')], logDir)
  expect(partitions).toMatchObject([{ lost: [], recordsRemoved: 0 }])
})

it('adopts the others if a partition cannot be loaded, and says what to do about it', async () => {
  const from = copyFixture('crash')
  const bad = join(from, 'bad-0')
  cpSync(join(from, 'ledger-0'), bad, { recursive: true })
  writeFileSync(join(bad, 'leader-epoch-checkpoint'), Buffer.alloc(20))
  const logDir = newLogDir()
  const run = await runCommand(Adopt, [from, '--into', logDir])
  expect(run.exitStatus).toBe(3)
  expect(run.stdout).toContain('ledger-0')
  expect(run.stderr).toContain(`a broker could not load ${bad}, so it was not adopted`)
  expect(run.stderr).toContain(
    `"kafkats reindex ${shellQuoted(bad)}" rebuilds leader-epoch-checkpoint`,
  )
  expect(existsSync(join(logDir, 'bad-0'))).toBe(false)
  const none = newLogDir()
  const served = await runCommand(Serve, [
    dirname(bad),
    '--adopt',
    none,
    '--',
    process.execPath,
    '-e',
    '0',
  ])
  expect(served.exitStatus).toBe(0)
  expect(served.stderr).not.toContain('Error:')
  expect(served.stderr).toContain(`"kafkats reindex ${shellQuoted(bad)}"`)
  rmSync(join(from, 'ledger-0'), { recursive: true })
  const nothing = await runCommand(Serve, [
    from,
    '--adopt',
    newLogDir(),
    '--',
    process.execPath,
    '-e',
    '0',
  ])
  expect(nothing.exitStatus).toBe(3)
  expect((await runCommand(Reindex, [bad])).exitStatus).toBe(0)
  expect((await runCommand(Adopt, [bad, '--into', logDir])).exitStatus).toBe(0)
})

it('--accept-loss adopts the rest, and says how much is missing', async () => {
  const argv = [damagedPartition(), '--into', newLogDir(), '--accept-loss', '--json']
  const { stdout, exitStatus } = await runCommand(Adopt, argv)
  expect(exitStatus).toBe(0)
  const { partitions } = JSON.parse(stdout) as Adoption
  expect(partitions[0]?.recordsRemoved).toBeGreaterThan(0)
})

it('leaves a root as it is whose own logs would lose valid records', () => {
  const logDir = newLogDir()
  const from = copyFixture('crash')
  adopt([join(from, 'ledger-0')], logDir)
  damage(join(logDir, 'ledger-0'))
  writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n0\n')
  const other = join(from, 'other-0')
  cpSync(join(from, 'ledger-0'), other, { recursive: true })
  const before = dirBytes(logDir)
  expect(() => adopt([other], logDir)).toThrow(/valid records that follow damage: \d+ of ledger-0/)
  expect(dirBytes(logDir)).toEqual(before)
  expect(adopt([other], logDir, { acceptLoss: true }).partitions).toHaveLength(1)
})
