import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

/** More than a day after the last record of the fixture. */
const LATER = ['--now', '2028-01-01T00:00:00Z']

it.each([150, 1000, 1498])(
  'a log cut at %i after its producers have expired needs no recovery',
  async (offset) => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    await runCommand(Truncate, [dir, '--to-offset', `${offset}`, '--no-backup', ...LATER])
    const { stdout } = await runCommand(Verify, [dir, '--min-severity', 'warning'])
    expect(stdout).toContain('\nIntact')
  },
)

it.each([
  ['inside a batch', '300'],
  ['between batches', '298'],
])('a log directory whose partition was cut %s is as a broker closes it', async (_, offset) => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
  const argv = [join(logDir, 'payments-0'), '--to-offset', offset]
  expect((await runCommand(Truncate, argv)).exitStatus).toBe(0)
  const { stdout } = await runCommand(Verify, [logDir, '--min-severity', 'warning'])
  expect(stdout).toContain('\nIntact')
})
