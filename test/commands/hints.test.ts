import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import Reindex from '../../src/commands/reindex.ts'
import Verify from '../../src/commands/verify.ts'
import type { KafkatsError } from '../../src/base/errors.ts'
import { startBroker } from '../../src/server/index.ts'
import { copyFixture, FIXTURES } from '../support/fixtures.ts'
import { part } from '../support/part.ts'
import { HARMS, partitionsIn } from '../support/folders/unservable.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { folderState } from '../support/folders/state.ts'
import { followHints, followPrintedHints } from '../support/folders/hints.ts'
import { runCommand } from '../support/run-command.ts'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'

/** Every directory below one that holds partitions. */
function foldersIn(dir: string): readonly string[] {
  const names = readdirSync(dir, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name)
  if (names.some((name) => /-\d+$/.test(name))) return [dir]
  return names.flatMap((name) => foldersIn(join(dir, name)))
}

/** Follows the hints of all directories. @returns those that did not work */
async function failedIn(folders: readonly string[]): Promise<readonly string[]> {
  const failed: string[] = []
  let followed = 0
  for (const folder of folders) {
    const result = await followHints(folder)
    followed += result.followed
    const printed = await followPrintedHints(folder)
    failed.push(...[...result.failed, ...printed].map((each) => `${folder}: ${each}`))
  }
  expect(followed).toBeGreaterThan(folders.length / 2)
  return failed
}

describe('every command that a hint names works when it is followed', () => {
  let cases: string
  beforeAll(() => {
    cases = temporaryFolder()
    for (const name of readdirSync(join(FIXTURES, 'cases'))) {
      const from = join(FIXTURES, 'cases', name)
      if (name.endsWith('.tar.gz')) execFileSync('tar', ['-xzf', from, '-C', cases])
      else cpSync(from, join(cases, name), { recursive: true })
    }
  })

  it('in directories that people reported', async () => {
    expect(await failedIn(part(foldersIn(cases), 4))).toEqual([])
  })

  it('in directories that were damaged on purpose', async () => {
    const damaged = join(FIXTURES, 'damaged')
    const folders = part(readdirSync(damaged), 4).map((name) => join(damaged, name, 'before'))
    expect(await failedIn(folders)).toEqual([])
  })

  it('in a log directory that was harmed in every way', async () => {
    const folders = HARMS.map(({ apply }) => {
      const root = copyFixture('cases/zeroed-first-segment')
      apply(root, join(root, partitionsIn(root)[0] ?? ''))
      return root
    })
    expect(await failedIn(folders)).toEqual([])
  })
})

it('a marker of a clean stop stays if a broker could not recover the log without it', async () => {
  const root = copyFixture('cases/first-batch-below-its-segment')
  const { stdout } = await runCommand(Verify, [root, '--verbose'])
  const [, hint] = /K9-not-clean.*\n.*\n +Hint: (.*)/.exec(stdout) ?? []
  expect(hint).toBe(
    `"kafkats recover ${shellQuoted(join(root, 't-0'))} --salvage DIR" copies the valid batches to a new directory`,
  )
})

it('reindex rebuilds the files of a log directory beside a partition that it refuses, but only if the root is named', async () => {
  const root = copyFixture('cases/first-batch-below-its-segment')
  const ids = ['--node-id', '1', '--cluster-id', 'ckmGzLGRTFqDZNZ2RXHV2A']
  const before = folderState(root)
  expect((await runCommand(Reindex, [join(root, 't-0'), ...ids])).exitStatus).toBe(3)
  expect(folderState(root)).toEqual(before)
  const { exitStatus, stderr } = await runCommand(Reindex, [root, ...ids])
  expect(exitStatus).toBe(3)
  expect(stderr).toContain('so only meta.properties was rebuilt')
  expect((await runCommand(Verify, [root])).stdout).not.toContain('K10-meta-properties')
})

it('what a start would lose reaches clients in the way that its refusal names', async () => {
  const root = copyFixture('cases/zeroed-first-segment')
  const refusal = await startBroker({ dir: root, port: 0 }).then(
    () => undefined,
    (error: unknown) => error as KafkatsError,
  )
  expect(refusal?.hint).toContain(`"kafkats recover ${shellQuoted(root)} --salvage DIR"`)
  expect(refusal?.hint).toContain('"kafkats serve DIR --read-only"')
  const folder = join(temporaryFolder(), 'saved')
  expect((await runCommand(Recover, [root, '--salvage', folder])).exitStatus).toBe(0)
  const broker = await startBroker({ dir: folder, readOnly: true, port: 0 })
  try {
    const address = `127.0.0.1:${broker.address.port}`
    const run = await runCommand(Read, ['--bootstrap-server', address, '--topic', 'orders'])
    expect(run.exitStatus).toBe(0)
    const copied = await runCommand(Read, [root, '--skip-damaged'])
    expect(run.stdout).toBe(copied.stdout)
    expect(run.stdout).toMatch(/^50 /)
  } finally {
    await broker.close()
  }
})
