import {
  cpSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Compact from '../../../src/commands/compact.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const LOG = '00000000000000000318.log'

/** A log directory with a partition that is a link to a directory elsewhere, whose log ends inside a batch. */
function linkedLogDir(): {
  readonly logDir: string
  readonly link: string
  readonly target: string
} {
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'meta.properties'), 'version=1\ncluster.id=c\nnode.id=1\n')
  const target = join(temporaryDir(), 'ledger-0')
  cpSync(join(FIXTURES, 'crash/ledger-0'), target, { recursive: true })
  truncateSync(join(target, LOG), 100)
  const link = join(logDir, 'ledger-0')
  writeFileSync(join(target, 'partition.metadata'), 'version: 0\ntopic_id: ckmGzLGRTFqDZNZ2RXHV2A')
  symlinkSync(target, link)
  return { logDir, link, target }
}

function contents(dir: string): string[][] {
  return readdirSync(dir).map((name) => [name, readFileSync(join(dir, name), 'latin1')])
}

test.each([
  ['recover', Recover, []],
  ['recover --dry-run', Recover, ['--dry-run']],
  ['reindex', Reindex, []],
  ['truncate', Truncate, ['--to-offset', '10']],
  ['retain', Retain, ['--config', 'retention.bytes=1']],
  ['compact', Compact, ['--config', 'cleanup.policy=compact']],
] as const)(
  '%s does not write through a link out of the log directory',
  async (_, command, argv) => {
    const { link, target } = linkedLogDir()
    const before = contents(target)
    const run = await runCommand(command, [link, ...argv])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain(`${link} is a symbolic link out of the log directory`)
    expect(run.stderr).toContain('give --follow-links to write through the link')
    expect(contents(target)).toEqual(before)
  },
)

test('recover of the root names the link, and follows it if it may', async () => {
  const { logDir, target } = linkedLogDir()
  const before = contents(target)
  const refused = await runCommand(Recover, [logDir])
  expect(refused.exitStatus).toBe(2)
  expect(refused.stderr).toContain('is a symbolic link out of the log directory')
  expect(contents(target)).toEqual(before)
  const run = await runCommand(Recover, [logDir, '--follow-links', '--no-backup'])
  expect(run).toMatchObject({ exitStatus: 0 })
  expect(contents(target)).not.toEqual(before)
})
