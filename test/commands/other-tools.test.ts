import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Dump from '../../src/commands/dump.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand, shellWords } from '../support/run-command.ts'

test('--skip-record-metadata leaves of each record what kafka-dump-log.sh does', async () => {
  const dir = join(temporaryFolder(), 'orders-0')
  await runCommand(
    Append,
    [dir, ...shellWords('-Z -K : -H h=1 --producer-id 7 --transactional --commit')],
    { stdin: 'a:1\nb:\n2\n' },
  )
  const argv = [join(dir, '00000000000000000000.log'), '--print-data-log', '--skip-record-metadata']
  const { stdout } = await runCommand(Dump, [...argv, '--format', 'kafka'])
  expect(stdout.split(/^baseOffset.*\n/m).slice(1)).toEqual([
    '| key: a payload: 1\n| key: b\n payload: 2\n',
    '\n',
  ])
  expect((await runCommand(Dump, argv)).stdout).toMatch(
    /transactional\n +key +a\n +value +1\n +key +b\n +value +2\n/,
  )
})
