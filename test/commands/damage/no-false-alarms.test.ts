import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import Serve from '../../../src/commands/serve.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

it('serve refuses a directory of ZooKeeper without the status of damage', async () => {
  const run = await runCommand(Serve, [copyFixture('releases/1.1.1'), '--listen=127.0.0.1:0'])
  expect(run.stderr).toContain('--read-only serves it')
  expect(run.exitStatus).toBe(1)
})

it('a dry run of recover tells the indexes of a restarted broker from damaged ones', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const healthy = await runCommand(Recover, [logDir, '--dry-run'])
  expect(healthy.stdout).toContain('17 partitions: 17 with nothing to repair')
  const { stdout } = await runCommand(Recover, [logDir, '--dry-run', '--verbose'])
  expect(stdout).toContain('A broker changes the same files when it recovers a log.')
  expect(healthy.exitStatus).toBe(0)
  writeFileSync(
    join(logDir, '__transaction_state-0/00000000000000000000.index'),
    Buffer.alloc(8, 1),
  )
  expect((await runCommand(Recover, [logDir, '--dry-run'])).exitStatus).toBe(3)
})

it('a log of an old message format needs no leader-epoch-checkpoint', async () => {
  const dir = copyFixture('legacy/v1-none-0')
  await runCommand(Recover, [dir])
  rmSync(join(dir, 'leader-epoch-checkpoint'))
  expect((await runCommand(Recover, [dir, '--dry-run'])).exitStatus).toBe(0)
})
