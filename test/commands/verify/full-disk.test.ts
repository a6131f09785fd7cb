import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import Info from '../../../src/commands/info.ts'
import Retain from '../../../src/commands/retain.ts'
import Verify from '../../../src/commands/verify.ts'
import { info, verify } from '../../../src/operations/index.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { tearLastBatch } from '../../support/dirs/torn.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const STARTS = 'A broker can start'
const FULL = /^The disk of .* is full/

/** Mounting a small file system would need privileges. */
function logDirOnDisk(stats: Partial<fs.StatsFs>, accessCode?: string): string {
  const logDir = partOfLogDir('orders-none-0')
  const own = fs.statfsSync(logDir)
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
  return logDir
}

test.each([undefined, 'EACCES'])(
  'verify begins with a full disk, and a command that works (access: %s)',
  async (accessCode) => {
    const logDir = logDirOnDisk({ bavail: 0 }, accessCode)
    const { exitStatus, stdout } = await runCommand(Verify, [logDir])
    expect([exitStatus, stdout]).toEqual([0, expect.stringMatching(FULL)])
    expect(stdout).not.toContain(STARTS)
    const words = shellWords(/"kafkats retain ([^"]+)"/.exec(stdout)?.[1] ?? '')
    expect(words).toEqual([logDir, '--dry-run'])
    // No topic of the fixture has a limit of its own.
    const plain = await runCommand(Retain, words)
    expect([plain.exitStatus, plain.stdout]).toEqual([0, expect.stringContaining('--config')])
    const planned = await runCommand(Retain, [...words, '--config=retention.bytes=100000'])
    expect(planned.exitStatus, planned.output).toBe(0)
  },
)

test.each(['.', 'orders-none-0'])(
  '%s on a full disk gets no repair that needs room',
  async (name) => {
    const logDir = logDirOnDisk({ bavail: 0 })
    const path = join(logDir, name)
    tearLastBatch(join(logDir, 'orders-none-0'))
    for (const command of [Verify, Info]) {
      const { stdout } = await runCommand(command, [path])
      expect(stdout).toMatch(FULL)
      expect(stdout).toMatch(/kafkats retain .* --dry-run/)
      expect(stdout).not.toMatch(/kafkats (recover|reindex) /)
    }
    const { findings } = await verify(path)
    expect(findings[0]).toMatchObject({ code: 'K45-disk-full', file: logDir })
    expect(findings.length).toBeGreaterThan(1)
    const { isDiskFull, problems, next } = await info(path)
    expect([isDiskFull, problems[0]]).toEqual([true, expect.stringContaining(' is full')])
    expect(shellWords(next[0]?.command ?? '')).toEqual(['retain', logDir, '--dry-run'])
  },
)

test('verify names the largest topic, and only counts the torn tails of a full disk', async () => {
  const logDir = logDirOnDisk({ bavail: 0 })
  tearLastBatch(join(logDir, 'orders-none-0'))
  const { stdout } = await runCommand(Verify, [logDir])
  expect(stdout).toMatch(/^The disk[^]*the\slargest\stopic\sis\sorders-none\./)
  expect(stdout).toContain('offsets 1975 to 1999 are lost')
  expect(stdout).not.toContain('L1-torn-tail')
  expect((await runCommand(Verify, [logDir, '--verbose'])).stdout).toContain('L1-torn-tail')
})

test.each([
  ['a read-only mount', { bavail: 0 }, 'EROFS'],
  ['a mount without sizes', { blocks: 0, bavail: 0 }, undefined],
  ['a disk with a free MiB', { bsize: 4096, bavail: 256 }, undefined],
])('%s is not full', async (_, stats, accessCode) => {
  const logDir = logDirOnDisk(stats, accessCode)
  expect((await runCommand(Info, [logDir])).stdout).not.toContain(' is full')
  const { stdout } = await runCommand(Verify, [logDir])
  expect(stdout).toContain(STARTS)
  expect(stdout).not.toContain(' is full')
})
