import { execSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const NOW = 1_800_000_000_000
const COMMANDS = { import: Import, append: Append }
const TOTALS = 'shop,n\nnorth,1\nsouth,2\nTotal,3\n'
const SHOPS = ['{"shop":"north","n":"1"}', '{"shop":"south","n":"2"}']
const UNITS = 'shop,n\n,kg\nnorth,1\nsouth,2\n'
const MIXED = ['{"value":"on","by":"ada"}', '{"value":"off"}']
const READING = 'timestamp,sensor,value,unit\n2026-01-01,a,5,C\n'
const times = (time: string): string => `value,timestamp\na,${time}\n`

function fileOf(name: string, text: string | Buffer): string {
  const path = join(temporaryDir(), name)
  writeFileSync(path, text)
  return path
}

/** The hint of a refusal that has appended nothing, or each record as `KEY=VALUE@TIME`, without a null key and the present time. */
async function outcomeOf(line: readonly string[], stdin = ''): Promise<string | string[]> {
  const [name, ...argv] = line as [keyof typeof COMMANDS, ...string[]]
  const dir = join(temporaryDir(), 'new-0')
  const run = await runCommand(COMMANDS[name], [dir, ...argv, '--now', String(NOW)], { stdin })
  const { stdout } = await runCommand(Read, [dir, '--template', '%k=%s@%T\\n'])
  const records = stdout
    .replaceAll(new RegExp(`^=|@${NOW}$`, 'gm'), '')
    .split('\n')
    .slice(0, -1)
  if (run.exitStatus === 0) return records
  expect(records).toEqual([])
  return /Hint: (.*)/.exec(run.stderr)?.[1] ?? run.stderr
}

/** The name and the contents of a file, the command that refuses it, the words of its hint, and the records that they give. */
const HINTS: readonly (readonly [string, string | Buffer, string, string, readonly string[]])[] = [
  ['a.csv', TOTALS, 'import', '--whole-row', [...SHOPS, '{"shop":"Total","n":"3"}']],
  ['a.csv', UNITS, 'import', '--skip-lines 2 --columns shop,n', SHOPS],
  ['a.csv', UNITS, 'import', '--skip-lines 0', ['{"shop":null,"n":"kg"}', ...SHOPS]],
  ['a.csv', 'a,1\nb,2\n', 'import', '--no-header', ['{"1":"a","2":"1"}', '{"1":"b","2":"2"}']],
  ['a.csv', 'a,1\nb,2\n', 'import', '--skip-lines 0', ['{"1":"2","a":"b"}']],
  ['a.csv', 'a,b;c\n1,2;3\n', 'import', '--delimiter semicolon', ['{"a,b":"1,2","c":"3"}']],
  ['a.csv', 'value\n"a\\"b"c"\n', 'import', '--quoting none', ['"a\\"b"c"']],
  ['a.csv', 'value\n"a\\"b"\n', 'import', '--quoting backslash', ['a"b']],
  ['a.csv', Buffer.from('value\nä\n', 'latin1'), 'import', '--charset windows-1252', ['ä']],
  ['a.csv', 'key,value,n\na,b,1\n', 'import', '--value-column value', ['a=b']],
  ['a.csv', 'key,value,n\na,b,1\n', 'import', '--whole-row', ['a={"key":"a","value":"b","n":"1"}']],
  ['a.csv', READING, 'import', '--value-column value', ['5@1767225600000']],
  [
    'a.csv',
    READING,
    'import',
    '--whole-row --timestamp-column timestamp',
    ['{"timestamp":"2026-01-01","sensor":"a","value":"5","unit":"C"}@1767225600000'],
  ],
  ['a.csv', 'topic,value\nt,5\n', 'import', '--whole-row', ['{"topic":"t","value":"5"}']],
  ['a.csv', times('1767225600'), 'import', '--timestamp-unit s', ['a@1767225600000']],
  ['a.csv', times('1767225600'), 'import', '--timestamp-unit ms', ['a@1767225600']],
  ['a.csv', times('1767225600.25'), 'import', '--timestamp-unit s', ['a@1767225600250']],
  ['a.csv', times('1767225600001000'), 'import', '--timestamp-unit us', ['a@1767225600001']],
  ['a.csv', times('1767225600001000000'), 'import', '--timestamp-unit ns', ['a@1767225600001']],
  ['a.csv', times('46023'), 'import', '--timestamp-unit ms', ['a@46023']],
  ['a.csv', times('20260101'), 'import', "--timestamp-column ''", ['a']],
  ['a.csv', `${times('1767225600000')}b,\n`, 'import', "--timestamp-column ''", ['a', 'b']],
  ['a.csv', times('01/02/2026'), 'import', '--date-order mdy', ['a@1767312000000']],
  ['a.txt', 'term\nshoes\n', 'import', '--format csv', ['{"term":"shoes"}']],
  ['a.txt', 'hello\nworld\n', 'import', '"kafkats append"', ['hello', 'world']],
  ['a.json', MIXED.join('\n'), 'import', '--whole-row', MIXED],
  ['a.json', MIXED.join('\n'), 'import', '--value-column value', ['on', 'off']],
  ['a.json', MIXED.toReversed().join('\n'), 'import', '--whole-row', MIXED.toReversed()],
  ['a.json', '{"v":1}\n{"n":1}', 'import --value-column v', '--whole-row', ['{"v":1}', '{"n":1}']],
  ['a.csv', 'key\na\n', 'import', '--whole-row', ['a={"key":"a"}']],
  ['a.json', '{"key":"a"}\n{"n":1}', 'import', '--whole-row', ['a={"key":"a"}', '{"n":1}']],
  ['a.txt', 'a\t1\nb\t2\n', 'append -K :', "-K '\\t'", ['a=1', 'b=2']],
  ['a.txt', 'a\rb\r', 'append', "-D '\\r'", ['a', 'b']],
  ['a.txt', '{\n"n":1\n}\n', 'append', '"kafkats import"', ['{"n":1}']],
  ['a.txt', '{\n"n":1\n}\n', 'append', '--input lines', ['{', '"n":1', '}']],
  ['a.txt', '{"n":1}\n', 'append --input ndjson', '"kafkats import"', ['{"n":1}']],
  [
    'a.txt',
    '{"value":"a","timestamp":1767225600}\n',
    'append --input ndjson',
    '"kafkats import --timestamp-unit s"',
    ['a@1767225600000'],
  ],
]

test.each(HINTS)(
  '%s with %j is refused by %s, and %s reads it',
  async (name, text, command, hint, records) => {
    const path = fileOf(name, text)
    expect(await outcomeOf([...shellWords(command), path])).toContain(hint)
    const other = /^"kafkats (.*)"$/.exec(hint)?.[1]
    const line = other ?? `${shellWords(command)[0]} ${hint}`
    expect(await outcomeOf([...shellWords(line), path])).toEqual(records)
  },
)

test.skipIf(process.platform === 'win32')('the pipe of a hint leaves out the totals', async () => {
  const path = fileOf('a.csv', `Sales 2026\n\n${TOTALS}\n`)
  const head = /"(head .*) FILE \| kafkats import …"/.exec(
    String(await outcomeOf(['import', path])),
  )
  const stdin = execSync(`${head?.[1]} "$FILE"`, { env: { ...process.env, FILE: path } })
  expect(await outcomeOf(['import'], String(stdin))).toEqual(SHOPS)
})

test('one more column beside value changes neither the values nor the times', async () => {
  const line = (text: string): string[] => ['import', fileOf('a.csv', text), '--key-column=sensor']
  expect(await outcomeOf(line('timestamp,sensor,value\n2026-01-01,a,5\n'))).toEqual([
    'a=5@1767225600000',
  ])
  expect(await outcomeOf(line(READING))).toMatch(/^--whole-row .* --value-column value/)
})

test('a day without the key field is imported without the flag', async () => {
  const path = fileOf('a.ndjson', '{"n":1}\n')
  expect(await outcomeOf(['import', path, '--key-column', 'user'])).toContain(
    'without --key-column',
  )
  expect(await outcomeOf(['import', path])).toEqual(['{"n":1}'])
})
