import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import Retain from '../../src/commands/retain.ts'
import Verify from '../../src/commands/verify.ts'
import { copyFixture } from '../support/fixtures.ts'
import { runCommand, shellWords } from '../support/run-command.ts'

const STARTS = 'A broker can start'

/** Mounting a small file system would need privileges. */
function rootOnDisk(stats: Partial<fs.StatsFs>, accessCode?: string): string {
  const root = copyFixture('broker-4.1.0')
  const own = fs.statfsSync(root)
  vi.spyOn(fs, 'statfsSync').mockImplementation(() => Object.assign(own, stats))
  if (accessCode !== undefined)
    vi.spyOn(fs, 'accessSync').mockImplementation(() => {
      throw Object.assign(new Error(accessCode), { code: accessCode })
    })
  syncBuiltinESMExports()
  onTestFinished(() => {
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
  return root
}

test.each([undefined, 'EACCES'])(
  'the verdict names a full disk, and a command that works (access: %s)',
  async (accessCode) => {
    const { exitStatus, stdout } = await runCommand(Verify, [rootOnDisk({ bavail: 0 }, accessCode)])
    expect([exitStatus, stdout]).toEqual([0, expect.stringContaining(' is full')])
    expect(stdout).not.toContain(STARTS)
    const words = shellWords(/"kafkats retain ([^"]+)"/.exec(stdout)?.[1] ?? '')
    expect(words).toContain('--no-backup')
    const planned = await runCommand(Retain, words)
    expect(planned.exitStatus, planned.output).toBe(0)
  },
)

test.each([
  ['a read-only mount', { bavail: 0 }, 'EROFS'],
  ['a mount without sizes', { blocks: 0, bavail: 0 }, undefined],
  ['a disk with a free MiB', { bsize: 4096, bavail: 256 }, undefined],
])('%s is not full', async (_, stats, accessCode) => {
  const { stdout } = await runCommand(Verify, [rootOnDisk(stats, accessCode)])
  expect(stdout).toContain(STARTS)
  expect(stdout).not.toContain(' is full')
})
