import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Diff from '../../../src/commands/diff.ts'
import Dump from '../../../src/commands/dump.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Producers from '../../../src/commands/producers.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Retain from '../../../src/commands/retain.ts'
import Segments from '../../../src/commands/segments.ts'
import Transactions from '../../../src/commands/transactions.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'

/** Directories that people reported in public: `fixtures/cases/*.tar.gz`, each with a README. */
let cases: string
beforeAll(() => {
  cases = temporaryDir()
  const archives = readdirSync(join(FIXTURES, 'cases')).filter((name) => name.endsWith('.tar.gz'))
  for (const name of archives) {
    execFileSync('tar', ['-xzf', join(FIXTURES, 'cases', name), '-C', cases])
  }
})

describe('zeros, or a torn end, in a segment that is not the last', () => {
  it.each([
    ['first-zero', 'offsets 0 to 49 are lost', '120 offsets, among them 70 valid records'],
    ['mid-zero', 'offsets 50 to 99 are lost', '70 offsets, among them 20 valid records'],
    ['mid-tail', 'offsets 70 to 99 are lost', '50 offsets, among them 20 valid records'],
    ['mid-torn', 'are lost', 'among them 20 valid records'],
  ])('%s is damage, and verify says what recovery would remove', async (name, lost, removed) => {
    const dir = join(cases, '01-zero-middle-segment', name, 'orders-0')
    const run = await runCommand(Verify, [dir])
    expect(run.exitStatus).toBe(3)
    expect(run.stdout).toContain(lost)
    expect(run.stdout).toContain(removed)
    expect(run.stdout).toContain(`"kafkats recover ${shellQuoted(dir)} --salvage DIR"`)
    const plan = await runCommand(Recover, [dir, '--dry-run'])
    expect(plan.stdout).toMatch(/\d+ valid records would be lost/)
  })

  it.each(['first-zero', 'mid-zero', 'mid-tail', 'mid-torn'])(
    '%s: no command that prints records takes it for what a crash leaves',
    async (name) => {
      const dir = join(cases, '01-zero-middle-segment', name, 'orders-0')
      const log = join(dir, `${name === 'first-zero' ? 0 : 50}`.padStart(20, '0') + '.log')
      for (const run of [await runCommand(Read, [dir]), await runCommand(Dump, [log])]) {
        expect(run.stderr).toContain(`"kafkats recover ${shellQuoted(dir)} --salvage DIR"`)
        expect(run.exitStatus).toBe(3)
      }
    },
  )

  it('is seen beside the replica that has the records', async () => {
    const of = (name: string): string => join(cases, '01-zero-middle-segment', name, 'orders-0')
    expect((await runCommand(Verify, [of('sound')])).exitStatus).toBe(0)
    const { stdout } = await runCommand(Diff, [of('sound'), of('mid-zero')])
    expect(stdout).toContain('50')
  })
})

describe('a log directory on which a broker does not start', () => {
  it.each([
    ['ckpt-aa', 'K6-format'],
    ['clean-zero-tail', 'P1-not-loaded'],
    ['epoch-nul', 'P1-not-loaded'],
    ['foreign-name', 'N6-foreign-name'],
    ['lost-found', 'K11-stray-folder'],
    ['meta-empty', 'K10-meta-properties'],
    ['meta-nul', 'K10-meta-properties'],
    ['meta-v2', 'K10-meta-properties'],
    ['pm-empty', 'P1-not-loaded'],
    ['swap-nul', 'P1-not-loaded'],
    ['txnindex-v1', 'P1-not-loaded'],
  ])('%s is reported', async (name, code) => {
    const run = await runCommand(Verify, [join(cases, '02-broker-does-not-start', name)])
    expect(run.exitStatus).toBe(3)
    expect(run.stdout).toContain(`fatal ${code}`)
    expect(run.stdout).toContain('A broker cannot start on this log directory')
  })

  it('is named by recover, which repairs only the partitions', async () => {
    const logDir = copyFixture(join(cases, '02-broker-does-not-start/lost-found'))
    const run = await runCommand(Recover, [logDir])
    expect(run.stdout).toContain('1 repaired')
    expect(run.stderr).toContain('needs more than a recovery: a broker does not start')
    expect(run.stderr).toContain('"lost+found"')
    expect(run.exitStatus).toBe(3)
  })

  it('keeps the hints of findings that have nothing to do with the reason', async () => {
    const dir = join(cases, '05-epoch-checkpoint-dead-end/orders-0')
    const { stdout } = await runCommand(Verify, [dir])
    expect(stdout).toMatch(/I10-largest.*\n.*\n +Hint: "kafkats reindex .*orders-0'?" rebuilds it/)
  })

  it.each(['clean-zero-tail', 'epoch-nul', 'swap-nul', 'txnindex-v1'])(
    '%s: the hint leads to a partition that a broker loads, with all records',
    async (name) => {
      const logDir = copyFixture(join(cases, '02-broker-does-not-start', name))
      const dir = join(logDir, 'orders-0')
      const refusal = async (): Promise<{ readonly hint: string } | undefined> => {
        const { stdout } = await runCommand(Verify, [logDir, '--json'])
        const { findings } = JSON.parse(stdout) as { findings: { code: string; hint: string }[] }
        return findings.find(({ code }) => code === 'P1-not-loaded')
      }
      const { stdout: records } = await runCommand(Read, [dir, '--skip-damaged'])
      const hint = (await refusal())?.hint ?? ''
      if (hint.includes('move all .swap files')) {
        for (const each of readdirSync(dir).filter((file) => file.endsWith('.swap'))) {
          rmSync(join(dir, each))
        }
      } else {
        const command = hint.startsWith('"kafkats recover') ? Recover : Reindex
        expect(hint).toMatch(/^"kafkats (recover|reindex)/)
        const flags = hint.match(/--accept-loss/) ?? []
        expect((await runCommand(command, [dir, ...flags])).exitStatus).toBe(0)
      }
      expect(await refusal()).toBeUndefined()
      expect((await runCommand(Read, [dir])).stdout).toBe(records)
    },
  )

  it('one partition in two log directories is reported', async () => {
    const logDirs = ['dupA', 'dupB'].map((name) => join(cases, '02-broker-does-not-start', name))
    const run = await runCommand(Verify, logDirs)
    expect(run.exitStatus).toBe(3)
    expect(run.stdout).toContain('fatal K15-duplicate-partition')
  })

  it('recover changes nothing where a broker refuses a foreign name', async () => {
    const dir = join(cases, '03-recover-foreign-name', 'orders-0')
    const before = dirBytes(dir)
    const run = await runCommand(Recover, [dir])
    expect(run.exitStatus).toBe(3)
    expect(run.stderr).toContain('abc.log.swap')
    expect(dirBytes(dir)).toEqual(before)
  })

  it('a copied topic has the id of the other', async () => {
    const logDir = join(cases, '08-serve-bricks-a-copied-folder', 'root')
    const run = await runCommand(Verify, [logDir])
    expect(run.exitStatus).toBe(3)
    expect(run.stdout).toContain('error K19-shared-topic-id')
    const salvage = ['--salvage', join(temporaryDir(), 'saved')]
    const { stderr } = await runCommand(Recover, [logDir, ...salvage])
    expect(stderr).toContain('the findings of verify concern the log directory')
  })
})

describe('a zero tail of the last segment, and a damaged side file', () => {
  it.each([
    ['04-zero-tail-of-the-last-segment/prealloc', 15],
    ['04-zero-tail-of-the-last-segment/zeros', 50],
    ['05-epoch-checkpoint-dead-end', undefined],
  ])('%s hides nothing', async (path, end) => {
    const dir = join(cases, path, 'orders-0')
    for (const command of [Offsets, Producers, Transactions]) {
      expect((await runCommand(command, [dir])).exitStatus).toBe(0)
    }
    if (end === undefined) return
    const { stdout } = await runCommand(Offsets, [dir, '--json'])
    expect(JSON.parse(stdout)).toMatchObject({ logEndOffset: end })
  })

  it.each(['leader-epoch-checkpoint', '../recovery-point-offset-checkpoint'])(
    'a writer that a damaged %s stops names the command that rebuilds it',
    async (file) => {
      const logDir = temporaryDir()
      const dir = join(logDir, 'orders-0')
      cpSync(join(cases, '04-zero-tail-of-the-last-segment/zeros/orders-0'), dir, {
        recursive: true,
      })
      writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '')
      writeFileSync(join(dir, file), Buffer.alloc(20))
      const before = dirBytes(dir)
      const retention = ['--config', 'retention.ms=1', '--config', 'cleanup.policy=delete']
      const runs = [
        await runCommand(Append, [dir, '--input', 'ndjson'], { stdin: '{"value":"x"}\n' }),
        await runCommand(Truncate, [dir, '--to-offset', '3']),
        await runCommand(Retain, [dir, ...retention]),
      ]
      for (const { stderr, exitStatus } of runs) {
        expect(exitStatus).toBe(3)
        expect(stderr).toContain('not 20 NUL bytes')
        expect(stderr).toMatch(/"kafkats reindex [^"]+"/)
      }
      expect(dirBytes(dir)).toEqual(before)
      // The log has a damaged end, too: each command leads to the next, and none back.
      const rebuilt = await runCommand(Reindex, [dir])
      expect(rebuilt.exitStatus).toBe(3)
      const [, line = ''] = [...rebuilt.stdout.matchAll(/"kafkats recover ([^"]+)"/g)].at(-1) ?? []
      expect((await runCommand(Recover, shellWords(line))).exitStatus).toBe(0)
      expect((await runCommand(Reindex, [dir])).stdout).not.toContain('Files changed')
    },
  )

  it('an index without its log hides no partition', async () => {
    const { stdout } = await runCommand(Segments, [
      join(cases, '11-orphan-index-hides-a-root/root'),
    ])
    for (const partition of ['a-0', 'b-0', 'c-0']) expect(stdout).toContain(partition)
  })
})

it('timestamps before 1970 are read and appended again', async () => {
  const dir = join(cases, '13-negative-timestamps', 'orders-0')
  const { stdout } = await runCommand(Read, [dir, '--format', 'ndjson'])
  const copy = join(temporaryDir(), 'orders-0')
  const run = await runCommand(Append, [copy, '--input', 'ndjson'], { stdin: stdout })
  expect(run.exitStatus).toBe(0)
  expect((await runCommand(Read, [copy, '--format', 'ndjson'])).stdout).toBe(stdout)
})

it('a time index with unused entries makes a segment old for a broker, but not for retain', async () => {
  const logDir = join(cases, '15-padded-time-index', 'root')
  const limits = ['--config', 'retention.ms=604800000', '--config', 'cleanup.policy=delete']
  const now = ['--now', '1767226100000']
  const dir = join(logDir, 'orders-0')
  const run = await runCommand(Retain, [dir, ...limits, ...now, '--dry-run'])
  expect(run.stdout).toContain(
    'are kept: its newest record, at offset 199, has timestamp 2026-01-01',
  )
  expect(run.stderr).toContain('is wrong, so a broker may remove recent records')
  expect((await runCommand(Verify, [logDir])).stdout).toContain(
    'retention would date the newest record to 1970 and delete the segment',
  )
})
