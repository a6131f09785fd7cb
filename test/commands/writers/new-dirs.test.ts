import type { Command } from '@oclif/core'
import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import BenchWrite from '../../../src/commands/bench/write.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Recover from '../../../src/commands/recover.ts'
import Redact from '../../../src/commands/redact.ts'
import Serve from '../../../src/commands/serve.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const KEYED = join(FIXTURES, 'broker-4.1.0/keyed-0')
const OLD = join(FIXTURES, 'releases/1.1.1')
const DAMAGED = copyFixture('damaged/flip-mid-segment/before/ledger-0')

/** Every command that creates the directory that its line names, here in a log directory: with `new` in it no broker starts. */
const COMMANDS: readonly (readonly [string, typeof Command, (to: string) => readonly string[]])[] =
  [
    ['adopt', Adopt, (to) => [KEYED, '--into', to]],
    ['append', Append, (to) => [join(to, 'orders-0'), '-']],
    ['append to a topic', Append, (to) => [to, '-', '--topic', 'orders', '--partitions', '2']],
    ['bench write', BenchWrite, (to) => ['--size', '1KiB', '--rounds', '1', '--dir', to]],
    ['copy', Copy, (to) => [KEYED, to]],
    ['copy to a topic', Copy, (to) => [KEYED, to, '--topic', 'orders', '--partitions', '2']],
    ['import', Import, (to) => [join(to, 'orders-0'), '-']],
    ['mirror', Mirror, (to) => [to, '--keep=0', '--bootstrap-server', '127.0.0.1:1']],
    ['recover --salvage', Recover, (to) => [DAMAGED, '--salvage', to]],
    ['recover --backup-dir', Recover, (to) => [DAMAGED, '--accept-loss', '--backup-dir', to]],
    ['redact', Redact, (to) => [KEYED, '--output', to]],
    ['serve', Serve, (to) => [to, '--listen', '127.0.0.1:0']],
    ['serve --adopt', Serve, (to) => [OLD, '--adopt', to, '--listen', '127.0.0.1:0']],
  ]

test.each(COMMANDS)('%s puts no directory between partitions', async (_, command, line) => {
  const logDir = temporaryDir()
  cpSync(KEYED, join(logDir, 'keyed-0'), { recursive: true })
  writeFileSync(join(logDir, 'meta.properties'), 'version=1\nnode.id=1\ncluster.id=c\n')
  const before = dirState(logDir)
  const run = await runCommand(command, line(join(logDir, 'new')), { stdin: '{"value":"a"}\n' })
  expect(run.stderr).toContain('brokers refuse to start when it holds a directory that is not')
  expect(run.exitStatus).toBe(2)
  expect(dirState(logDir)).toEqual(before)
})
