import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const TABLE = ['id,name,amount', '1,Ada,12.5', '2,"Bo, jr.",3']
const SHOWN = '{"id":"1","name":"Ada","amount":"12.5"}\n{"id":"2","name":"Bo, jr.","amount":"3"}\n'

async function importOf(
  stdin: string | Buffer,
): Promise<{ readonly stderr: string; readonly values: string }> {
  const dir = join(temporaryDir(), 'table-0')
  const { stderr, exitStatus } = await runCommand(Import, [dir], { stdin })
  if (exitStatus !== 0) return { stderr, values: '' }
  const { stdout } = await runCommand(Read, [dir, '--template', '%s\\n'])
  return { stderr, values: stdout }
}

/** The same table with another text between fields, and quotes where a field needs them. */
function separatedBy(delimiter: string): string {
  return TABLE.map((line) => line.replace(/,(?! )/g, delimiter)).join('\n')
}

describe('a table is read as spreadsheets and scripts write it', () => {
  test.each([
    ['commas', TABLE.join('\n')],
    ['semicolons', separatedBy(';')],
    ['tabs', separatedBy('\t')],
    ['bars', separatedBy('|')],
    ['a declared separator', `sep=;\r\n${separatedBy(';')}`],
    ['a declared separator after a byte order mark', `\ufeffsep=;\r\n${separatedBy(';')}`],
    ['lines that end with a carriage return', TABLE.join('\r')],
    ['lines that end with both', `${TABLE.join('\r\n')}\r\n`],
    ['Unicode text', Buffer.from(`\ufeff${separatedBy('\t')}`, 'utf16le')],
    ['empty lines', `${TABLE.join('\n\n')}\n\n\n`],
    ['rows without a field', `${TABLE.join('\n,,\n')}\n,,\n`],
    ['spaces around the names', TABLE.join('\n').replace('id,name', 'id , name')],
  ])('%s', async (_, table) => {
    expect(await importOf(table)).toEqual({ stderr: '', values: SHOWN })
  })
})

test.each([
  ['value\na\n', 'a\n'],
  ['id\n', ''],
  ['amount\n5\n', '{"amount":"5"}\n'],
])('the single column of %j is evidently a table', async (text, values) => {
  expect(await importOf(text)).toEqual({ stderr: '', values })
})

test.each([
  'hello\nworld\n',
  'hello, world\nbye, moon\n',
  'Error: one, two\nHint: three\nfour\n',
  'Dear Ada,\nthank you\nfor the tea\n',
  'id,name\n1,Ada\n2,Bo, jr.\n',
  'd":1,"n":2}\n{"id":2,"n":3}\n',
])('%j is no table unless the user says so', async (text) => {
  expect(await importOf(text)).toEqual({
    stderr: expect.stringContaining('this is neither JSON nor a table') as string,
    values: '',
  })
})

test('columns of one name are numbered', async () => {
  expect(await importOf('id,id_2,id,id\n1,2,3,4\n')).toEqual({
    stderr: 'Note: columns that repeat a name are numbered: "id_3", "id_4"\n',
    values: '{"id":"1","id_2":"2","id_3":"3","id_4":"4"}\n',
  })
})

test('an error after empty lines and fields of several lines names its line', async () => {
  const { stderr } = await importOf('value,timestamp\n\n"1\n2",3\n,\n4,soon\n')
  expect(stderr).toContain('line 6: timestamp')
})

test.each([
  ['import', Import, []],
  ['append', Append, ['--input', 'ndjson']],
] as const)('%s refuses times in seconds', async (_, command, flags) => {
  const stdin = '{"value":"a","timestamp":1767607200}\n{"value":"b","timestamp":1767607201}\n'
  const dir = join(temporaryDir(), 'times-0')
  const { stderr, exitStatus } = await runCommand(command, [dir, ...flags], { stdin })
  expect(exitStatus).toBe(1)
  expect(stderr).toContain('line 1: timestamp 1767607200 looks like seconds')
})
