import { copyFileSync, cpSync, readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Reindex from '../../../src/commands/reindex.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'

/** Within the day after which producers are forgotten. */
const THEN = ['--now', '2026-01-01T00:10:00Z']
const PRODUCER = ['--producer-id', '0', '--producer-epoch', '0']

/** The contents and the time of the last change, of all files and directories. */
function bytesAndTimes(dir: string, asTime = (ms: number): unknown => ms): readonly unknown[] {
  const names = ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()]
  return [dirBytes(dir), names.map((name) => [name, asTime(statSync(join(dir, name)).mtimeMs)])]
}

it.each([
  ['out of order', [...PRODUCER, '--base-sequence', '5000', ...THEN]],
  ['of an earlier epoch', ['--leader-epoch', '0']],
  ['no JSON', ['--input', 'ndjson']],
  ['no JSON, and the log directory was not closed', ['--input', 'ndjson', '--fsync', 'never']],
  ['the end of no transaction', [...PRODUCER, '--transactional', '--commit', ...THEN]],
])('an append that is refused, because it is %s, changes nothing', async (why, flags) => {
  const logDir = copyFixture('broker-4.1.0')
  if (why.includes('not closed')) rmSync(join(logDir, '.kafka_cleanshutdown'))
  const alone = join(temporaryDir(), 'orders-none-0')
  cpSync(join(logDir, 'orders-none-0'), alone, { recursive: true })
  for (const [dir, partition] of [
    [logDir, join(logDir, 'orders-none-0')],
    [alone, alone],
  ] as const) {
    // Node restores a time only to the microsecond.
    const before = bytesAndTimes(dir, (ms) => expect.closeTo(ms, 2))
    const run = await runCommand(Append, [partition, ...flags], {
      stdin: flags.includes('--commit') ? '' : 'x\n',
    })
    expect(run.exitStatus).toBeGreaterThan(0)
    expect(bytesAndTimes(dir)).toEqual(before)
  }
})

it('an append does not write over records that a wrong index hides', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const dir = join(logDir, 'orders-none-0')
  copyFileSync(join(dir, `${'0'.repeat(20)}.index`), join(dir, '00000000000000001800.index'))
  const before = dirBytes(logDir)
  const refused = await runCommand(Append, [dir], { stdin: 'x\n' })
  expect(refused.exitStatus).toBe(3)
  expect(refused.stderr).toContain(`"kafkats reindex ${shellQuoted(dir)}" rebuilds the index`)
  expect(dirBytes(logDir)).toEqual(before)
  expect((await runCommand(Reindex, [dir])).exitStatus).toBe(0)
  const { stdout } = await runCommand(Append, [dir], { stdin: 'x\n' })
  expect(stdout).toContain('at offset 2000')
})
