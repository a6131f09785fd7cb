import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Verify from '../../../src/commands/verify.ts'
import type { KafkatsError } from '../../../src/base/errors.ts'
import { startBroker } from '../../../src/server/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { part } from '../../support/part.ts'
import { HARMS, partitionsIn } from '../../support/dirs/unservable.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { dirState } from '../../support/dirs/state.ts'
import { followHints, followPrintedHints } from '../../support/dirs/hints.ts'
import { runCommand } from '../../support/run-command.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'

/** Every directory below one that holds partitions. */
function dirsIn(dir: string): readonly string[] {
  const names = readdirSync(dir, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
  if (names.some((name) => /-\d+$/.test(name))) return [dir]
  return names.flatMap((name) => dirsIn(join(dir, name)))
}

/** Follows the hints of all directories. @returns those that did not work */
async function failedIn(dirs: readonly string[]): Promise<readonly string[]> {
  const failed: string[] = []
  let followed = 0
  for (const dir of dirs) {
    const result = await followHints(dir)
    followed += result.followed
    const printed = await followPrintedHints(dir)
    failed.push(...[...result.failed, ...printed].map((each) => `${dir}: ${each}`))
  }
  expect(followed).toBeGreaterThan(dirs.length / 2)
  return failed
}

describe('every command that a hint names works when it is followed', () => {
  let cases: string
  beforeAll(() => {
    cases = temporaryDir()
    for (const name of readdirSync(join(FIXTURES, 'cases'))) {
      const from = join(FIXTURES, 'cases', name)
      if (name.endsWith('.tar.gz')) execFileSync('tar', ['-xzf', from, '-C', cases])
      else cpSync(from, join(cases, name), { recursive: true })
    }
  })

  it('in directories that people reported', async () => {
    expect(await failedIn(part(dirsIn(cases), 4))).toEqual([])
  })

  it('in directories that were damaged on purpose', async () => {
    const damaged = join(FIXTURES, 'damaged')
    const dirs = part(readdirSync(damaged), 4).map((name) => join(damaged, name, 'before'))
    expect(await failedIn(dirs)).toEqual([])
  })

  it('in a log directory that was harmed in every way', async () => {
    const dirs = HARMS.map(({ apply }) => {
      const logDir = copyFixture('cases/zeroed-first-segment')
      apply(logDir, join(logDir, partitionsIn(logDir)[0] ?? ''))
      return logDir
    })
    expect(await failedIn(dirs)).toEqual([])
  })
})

it('a marker of a clean stop stays if a broker could not recover the log without it', async () => {
  const logDir = copyFixture('cases/first-batch-below-its-segment')
  const { stdout } = await runCommand(Verify, [logDir, '--verbose'])
  const [, hint] = /K9-not-clean.*\n.*\n +Hint: (.*)/.exec(stdout) ?? []
  expect(hint).toBe(
    `"kafkats recover ${shellQuoted(join(logDir, 't-0'))} --salvage DIR" copies the valid batches to a new directory`,
  )
})

it('reindex rebuilds the files of a log directory beside a partition that it refuses, but only if the root is named', async () => {
  const logDir = copyFixture('cases/first-batch-below-its-segment')
  const ids = ['--node-id', '1', '--cluster-id', 'ckmGzLGRTFqDZNZ2RXHV2A']
  const before = dirState(logDir)
  expect((await runCommand(Reindex, [join(logDir, 't-0'), ...ids])).exitStatus).toBe(3)
  expect(dirState(logDir)).toEqual(before)
  const { exitStatus, stderr } = await runCommand(Reindex, [logDir, ...ids])
  expect(exitStatus).toBe(3)
  expect(stderr).toContain('so only meta.properties was rebuilt')
  expect((await runCommand(Verify, [logDir])).stdout).not.toContain('K10-meta-properties')
})

it('what a start would lose reaches clients in the way that its refusal names', async () => {
  const logDir = copyFixture('cases/zeroed-first-segment')
  const refusal = await startBroker({ dir: logDir, port: 0 }).then(
    () => undefined,
    (error: unknown) => error as KafkatsError,
  )
  expect(refusal?.hint).toContain(`"kafkats recover ${shellQuoted(logDir)} --salvage DIR"`)
  expect(refusal?.hint).toContain('"kafkats serve DIR --read-only"')
  const dir = join(temporaryDir(), 'saved')
  expect((await runCommand(Recover, [logDir, '--salvage', dir])).exitStatus).toBe(0)
  const broker = await startBroker({ dir, readOnly: true, port: 0 })
  try {
    const address = `127.0.0.1:${broker.address.port}`
    const run = await runCommand(Read, ['--bootstrap-server', address, '--topic', 'orders'])
    expect(run.exitStatus).toBe(0)
    const copied = await runCommand(Read, [logDir, '--skip-damaged'])
    expect(run.stdout).toBe(copied.stdout)
    expect(run.stdout).toMatch(/^50 /)
  } finally {
    await broker.close()
  }
})
