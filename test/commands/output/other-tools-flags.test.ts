import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Dump from '../../../src/commands/dump.ts'
import Read from '../../../src/commands/read.ts'
import Topics from '../../../src/commands/topics.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

test('--skip-record-metadata leaves of each record what kafka-dump-log.sh does', async () => {
  const dir = join(temporaryDir(), 'orders-0')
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

/** Expects exactly one note with this text, or none. */
function expectNote(stderr: string, text: string | undefined): void {
  expect(stderr.split('\n').slice(0, -1)).toEqual(
    text === undefined ? [] : [expect.stringContaining(text)],
  )
}

test.each([
  ['-P -p 0', 'a\n\nb\n', '0 =a\n\nb\n,', undefined],
  ['-P -p 0 -Z -k k', '', '', 'is left out as by kcat'],
  ['-P -p 0 --input text', 'a\nb\n', '0 =a,0 =b,', undefined],
  ['-P -p 0 -l', 'a\n\n\nb\n', '0 =a,0 =b,', undefined],
  ['-P -p 0 -l -Z -k k', 'a\n\n', '0 k=a,', undefined],
  ['-p 0 -Z -k k', 'a\n\n', '0 k=a,', 'empty lines are left out'],
  ['-Pl -K: --partitions 6', 'alice:1\nalice:2', '5 alice=1,5 alice=2,', undefined],
  ['-Pl -K: --partitions 6 --partitioner murmur2', 'alice:1', '3 alice=1,', undefined],
  ['-l -K: --partitions 6', 'alice:1\nalice:2', '3 alice=1,3 alice=2,', '--partitioner crc32'],
  ['-Pl -K: --partitions 1', 'alice:1', '0 alice=1,', undefined],
  ['-K: --partitions 6', 'alice:1', '3 alice=1,', undefined],
])(
  'append %s writes %j as kcat does, or notes that it does not',
  async (flags, input, records, note) => {
    const [logDir, file] = [temporaryDir(), join(temporaryDir(), 'input')]
    writeFileSync(file, input)
    expectNote(
      (await runCommand(Append, [logDir, file, '-t', 'users', ...shellWords(flags)])).stderr,
      note,
    )
    expect((await runCommand(Read, [logDir, '--template', '%p %k=%s,'])).stdout).toBe(records)
  },
)

test('append -P reads lines from stdin, and needs -l to split a file at -K', async () => {
  const [dir, file] = [join(temporaryDir(), 'users-0'), join(temporaryDir(), 'input')]
  writeFileSync(file, 'a:1\n')
  const refused = await runCommand(Append, [dir, file, '-P', '-K:'])
  expect([refused.exitStatus, refused.stderr]).toEqual([2, expect.stringContaining('-l makes')])
  await runCommand(Append, [dir, '-P'], { stdin: 'a\n\nb\n' })
  expect((await runCommand(Read, [dir, '--template', '%s,'])).stdout).toBe('a,b,')
})

test.each([
  ['-t payments -Ceq -f %o', Read, 'left out 690 records'],
  ['-t payments -Ce -f %o --isolation read_uncommitted', Read, undefined],
  ['-t payments -o -50 --isolation read_committed', Read, 'counts records'],
  ['-t keyed -Ce -o -5 -f %o', Read, undefined],
  ['-t keyed -Ce', Read, '--template'],
  ['-t keyed -CeJ', Read, '"payload"'],
  ['-t keyed -C -f %o', Read, '--follow'],
  ['-t keyed -c 0', Read, 'everything in kcat'],
  ['-t keyed -o s@1767225600044', Read, 'out of order'],
  ['-t keyed --files', Dump, '--format kafka'],
  ['--list', Topics, '--internal'],
])('%s has a note only if the other tool prints something else', async (flags, command, note) => {
  const { stderr, exitStatus } = await runCommand(command, [
    ...shellWords(flags),
    join(FIXTURES, 'broker-4.1.0'),
  ])
  expectNote(stderr, note)
  expect(exitStatus).toBe(0)
})
