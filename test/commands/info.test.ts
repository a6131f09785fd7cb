import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import Info from '../../src/commands/info.ts'
import Transactions from '../../src/commands/transactions.ts'
import { info } from '../../src/operations/index.ts'
import type { CheckedInfo, PathInfo } from '../../src/operations/summary/info.ts'
import { parseJsonExact } from '../../src/render/json.ts'
import { copyFixture, FIXTURES } from '../support/fixtures.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

async function infoOf(path: string): Promise<PathInfo> {
  const run = await runCommand(Info, [path, '--json'])
  expect(run.stderr).toBe('')
  expect(run.exitStatus).toBe(0)
  return parseJsonExact(run.stdout) as PathInfo
}

it('a log directory', async () => {
  const { facts, problems, next } = await infoOf(ROOT)
  expect(facts).toMatchObject({
    clusterId: 'OhBtE3USSg6flJqCxqDQDw',
    nodeId: 1,
    metadataVersion: '27 (4.1-IV1)',
    topics: 14,
    partitions: 17,
  })
  expect(problems).toEqual([])
  expect(next[0]?.command).toBe(`topics ${shellQuoted(ROOT)}`)
})

it('a partition, and what is wrong with it', async () => {
  const { facts, problems, notes, next } = await infoOf(join(FIXTURES, 'crash/ledger-0'))
  expect(facts).toMatchObject({ topic: 'ledger', closedCleanly: false, logEndOffset: 323 })
  expect(notes).toContain('a transaction is open since offset 288')
  expect(problems.join()).not.toContain('transaction')
  expect(next[0]?.command).toMatch(/^verify /)
})

it.each([
  ['flip-mid-segment', { error: 2, warning: 0 }, 3, 'offsets 175 to 179 are lost'],
  ['missing-middle-log', { error: 2, warning: 2 }, 3, '160.log is missing'],
  ['torn-tail', { error: 0, warning: 1 }, 0, 'incomplete batch'],
])('what verify finds in %s', async (name, found, exitStatus, problem) => {
  const run = await runCommand(Info, [join(FIXTURES, 'damaged', name, 'before/ledger-0'), '--json'])
  const info = parseJsonExact(run.stdout) as CheckedInfo
  expect(run.exitStatus).toBe(exitStatus)
  expect(info.found).toMatchObject(found)
  expect(info.problems.join()).toContain(problem)
  expect(info.next[0]?.command).toMatch(/^verify /)
  expect(info.facts['newestTimestamp']).toBeGreaterThan(1_767_225_600_000)
})

it('files of every kind', async () => {
  const dir = join(ROOT, 'payments-0')
  const log = await infoOf(join(dir, '00000000000000000000.log'))
  expect(log.facts).toMatchObject({ fileKind: 'log', records: 20, codecs: ['none', 'lz4'] })
  const index = await infoOf(join(dir, '00000000000000000020.index'))
  expect(index.facts).toMatchObject({ fileKind: 'offset-index', entries: 20 })
  expect((await infoOf(join(ROOT, 'meta.properties'))).facts).toMatchObject({ entries: 4 })
  const other = join(temporaryDir(), 'notes.txt')
  writeFileSync(other, '')
  expect((await runCommand(Info, [other])).exitStatus).toBe(1)
})

it('fits 80 columns', async () => {
  const run = await runCommand(Info, [ROOT], { columns: 80 })
  const lines = run.stdout.split('\n').filter((line) => !line.includes(FIXTURES))
  expect(lines.filter((line) => line.length > 80)).toEqual([])
})

it('transactional ids are those of the coordinator', async () => {
  const run = await runCommand(Transactions, [ROOT])
  expect(run.stdout).toContain('No transaction blocks read_committed consumers')
  expect(run.stdout).toMatch(/pay-1 +9 +123 +CompleteCommit/)
})

it("only the text quotes the next commands for the user's shell", async () => {
  const dir = join(temporaryDir(), 'a b', 'keyed-0')
  cpSync(join(ROOT, 'keyed-0'), dir, { recursive: true })
  const { next } = await infoOf(dir)
  vi.stubEnv('SHELL', 'pwsh')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect((await infoOf(dir)).next).toEqual(next)
  expect((await info(dir)).next).toEqual(next)
  expect((await runCommand(Info, [dir])).stdout).toContain('kafkats stats "')
})

it('calls nothing wrong in an intact log whose writer has not closed it', async () => {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  const copy = join(logDir, 'payments-0')
  expect((await infoOf(copy)).problems[0]).toContain('its writer did not close it')
  const { output } = await runCommand(Info, [copy])
  expect(output).toMatch(/verdict +Intact\n\nTake care\n {2}Its writer did not close it/)
  expect(output).not.toMatch(/\bwrong\b|Problems/i)
})

it('does not list an open transaction as a problem of a damaged log', async () => {
  const { stdout } = await runCommand(Info, [join(FIXTURES, 'damaged/torn-tail/before/ledger-0')])
  const [before, care] = stdout.split('Take care')
  expect(before).toContain('Problems')
  expect(before).not.toContain('transaction is open')
  expect(care).toContain('A transaction is open since offset 288')
})

it('names only the first of many stray directories, and JSON all of them', async () => {
  const logDir = copyFixture('broker-4.1.0')
  for (let i = 10; i < 40; i++)
    cpSync(join(logDir, 'keyed-0'), join(logDir, `old-${i}.${'a'.repeat(32)}-stray`), {
      recursive: true,
    })
  const { stdout } = await runCommand(Info, [logDir])
  expect(stdout).toMatch(/-stray\s+and\s+22\s+more/)
  expect(stdout).not.toContain('old-39')
  expect((await info(logDir)).facts['beingDeletedOrStray']).toHaveLength(30)
})
