import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { appendText } from '../../../src/render/append-text.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const newPartition = (): string => join(temporaryDir(), 'orders-0')

test.each([
  ['--key a --value 1', 'not read\n', [['a', '1']]],
  [
    "--value 'x, y' --value -5 --value=a=b",
    '',
    [
      [null, 'x, y'],
      [null, '-5'],
      [null, 'a=b'],
    ],
  ],
  ["--key '' --value ''", '', [['', '']]],
  ["--key a --value '' -Z", '', [['a', null]]],
  ['--key 61 --value 62 --encoding hex', '', [['a', 'b']]],
  [
    '-k a -K :',
    'b:1\n2\n',
    [
      ['b', '1'],
      ['a', '2'],
    ],
  ],
  [
    '-ZK:',
    'a:\n:1\n',
    [
      ['a', null],
      [null, '1'],
    ],
  ],
  ['--input whole --key a', '1\n2\n', [['a', '1\n2\n']]],
  ['--input whole', '', [[null, '']]],
])('append %j writes these keys and values', async (flags, stdin, expected) => {
  const dir = newPartition()
  expect(await runCommand(Append, [...shellWords(flags), dir], { stdin })).toMatchObject({
    stderr: '',
    exitStatus: 0,
  })
  const lines = (await runCommand(Read, [dir, '--json'])).stdout.trim().split('\n')
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject(
    expected.map(([key, value]) => ({ key, value })),
  )
})

test('--input whole keeps the bytes of a compressed file', async () => {
  const dir = newPartition()
  const bytes = gzipSync('a\nb\n')
  writeFileSync(`${dir}.gz`, bytes)
  await runCommand(Append, [dir, `${dir}.gz`, '--input', 'whole'])
  expect((await runCommand(Read, [dir, '--template', '%s'])).stdoutBytes).toEqual(bytes)
})

test.each([
  ['--value two words', 'in quotes'],
  ['--value a:1 -K :', '--key-separator'],
  ['--value {} --input ndjson', '--input'],
  ['--value 61 --value zz --encoding hex', '--value is not hex'],
  ['--key a --input batches', '--key cannot change batches'],
  ['-Z --input batches', 'cannot change batches'],
  ['--input whole .', 'is a directory'],
])('append %s is refused before anything is created', async (flags, reason) => {
  const dir = newPartition()
  const { stderr, exitStatus } = await runCommand(Append, [dir, ...shellWords(flags)])
  expect(stderr).toContain(reason)
  expect([exitStatus, existsSync(dir)]).toEqual([2, false])
})

test.each([
  [Append, '', true, true],
  [Import, '--format csv', true, true],
  [Append, '', false, false],
  [Append, '--value 1', true, false],
])(
  '%#: a command says that it reads stdin only if it waits for a terminal',
  async (command, flags, terminal, isSaid) => {
    const { stderr } = await runCommand(command, [newPartition(), ...shellWords(flags)], {
      terminal,
      stdin: 'value\n1\n',
    })
    expect(stderr.includes('reading records from stdin')).toBe(isSaid)
  },
)

test('a long summary breaks between words', () => {
  const totals = {
    records: 100_000,
    batches: 1000,
    bytes: 2 ** 24,
    firstOffset: 0n,
    lastOffset: 99_999n,
    duplicates: 0,
    segmentsRolled: 15,
    logEndOffset: 100_000n,
  }
  const lines = appendText(totals, 80).split('\n')
  expect(lines.map((line) => line.length <= 80)).toEqual([true, true])
  expect(lines.join(' ')).toBe(appendText(totals))
})
