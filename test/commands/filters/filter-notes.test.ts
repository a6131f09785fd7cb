import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Returns the directory of a partition for each list of values. */
async function partitionsOf(...lists: string[][]): Promise<string[]> {
  const logDir = temporaryDir()
  for (const [index, values] of lists.entries()) {
    await runCommand(Append, [join(logDir, `t-${index}`), '-K', '|'], {
      stdin: values.map((value) => `k|${value}\n`).join(''),
    })
  }
  return lists.map((_, index) => join(logDir, `t-${index}`))
}

test('each command and function notes once what a condition could not see', async () => {
  const dirs = await partitionsOf(['{"n":1}'], ['{"n":2,"m":1}', '{"n":', 'text'])
  const where = 'm = 7 OR body.n > 1'
  const expected = [
    '--where left out values that are not JSON, such as the one at offset 1 of t-1',
    'no searched record has the field body.n; a path of --where begins inside the value, with a name such as "n", "m"',
  ]
  const output = join(temporaryDir(), 'out.parquet')
  for (const [command, ...flags] of [
    [Read],
    [Read, '--count'],
    [Read, '--merge=time', '--last=1', '--key-decoder=hex'],
    [Export],
    [Export, '--output', output, '--value-as=decoded'],
    [Erase],
  ] as const) {
    const { stderr, exitStatus } = await runCommand(command, [...dirs, '--where', where, ...flags])
    expect([exitStatus, stderr.match(/(?<=Note: ).*--where.*/g)]).toEqual([0, expected])
  }
  const notes: string[] = []
  const options = { where, onNote: (text: string) => notes.push(text) }
  await readRecords(dirs, options).next()
  await exportRecords(dirs, { ...options, output, force: true })
  expect(notes.filter((text) => text.includes('--where'))).toEqual([...expected, ...expected])
})

test('only the searched records count for the notes', async () => {
  const dirs = await partitionsOf(['text', '{"n":1}'])
  expect(await succeeds(Read, ...dirs, '--where=n = 2', '--offset=1')).toBe('')
  expect(await succeeds(Read, ...dirs, '--where=m = 2', '--key=other')).toBe('')
  expect(await succeeds(Read, ...dirs, '--where=n = 2', '--until-offset=1')).toContain(
    'no searched value is JSON',
  )
})

test('large values are selected and noted like small ones', async () => {
  const large = (field: string): string => `{"pad":"${'x'.repeat(300)}",${field}}`
  const values = ['"a":1', '"s":"open"', '"s":"paid"', '"s":"p\\u0061id"', '"s":"PAID"'].map(large)
  const read = [...(await partitionsOf(values)), '--template=%o']
  expect(await succeeds(Read, ...read, '--where=s = paid')).toBe('23')
  expect(await succeeds(Read, ...read, '--where=s = paid', '-i')).toBe('234')
  expect(await succeeds(Read, ...read, '--where=NOT s = paid')).toBe('014')
  expect(await succeeds(Read, ...read, '--where=s = sent')).toBe('')
})

describe('an unquoted text that breaks the grammar', () => {
  const texts = [
    'Home > Garden',
    'Portland, OR',
    'R AND D',
    "'s-Hertogenbosch",
    '“x”',
    ':)',
    '<none>',
    '"A" side',
  ]
  const values = texts.map((place) => JSON.stringify({ place }))

  test('is compared if any partition has it', async () => {
    const dirs = await partitionsOf(['{"place":"x"}'], values)
    for (const [offset, text] of texts.entries()) {
      const run = await runCommand(Read, [...dirs, `--where=place=${text}`, '--template=%o'])
      expect(run).toMatchObject({ stdout: String(offset), exitStatus: 0 })
    }
    await succeeds(Erase, ...dirs, '--where=place != R AND D')
    expect(await succeeds(Read, ...dirs, '--template=%s')).toBe(values[2])
  })

  test.each(['place != x OR y', 'place > 1,000', 'place ~ Home|x AND y'])(
    'is refused before anything is printed, written or erased: %s',
    async (where) => {
      const dirs = await partitionsOf(values)
      const dir = temporaryDir()
      for (const [command, ...flags] of [
        [Read],
        [Erase],
        [Export, '-o', join(dir, 'a.csv')],
      ] as const) {
        const run = await runCommand(command, [...dirs, '--where', where, ...flags])
        expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
        expect(run.stderr).toContain('is not a condition')
      }
      await expect(readRecords(dirs, { where }).next()).rejects.toThrow('is not a condition')
      expect(readdirSync(dir)).toEqual([])
      expect(await succeeds(Read, ...dirs, '--count')).toBe(`${values.length}\n`)
    },
  )
})

describe('in an internal topic', () => {
  const OFFSETS = '__consumer_offsets-0'
  const logDir = join(FIXTURES, 'broker-4.1.0')

  test.each([
    [OFFSETS, '--where=offset = 5', '"offset":5,'],
    [OFFSETS, '--where=data.offset = 5', '"offset":5,'],
    [OFFSETS, '--value-regex="offset":5,', '"offset":5,'],
    [OFFSETS, '--key-regex=^OffsetCommit .*"txgroup"', 'OffsetCommit {"group":"txgroup"'],
    [OFFSETS, '--key-regex=\\x07txgroup', '"txgroup"'],
    [
      '__cluster_metadata-0',
      '--where=type = TopicRecord AND name = keyed',
      'TopicRecord {"name":"keyed"',
    ],
  ])('%s %s selects what read prints', async (name, flag, text) => {
    const dir = join(logDir, name)
    const lines = (await succeeds(Read, dir)).split('\n').filter((line) => line.includes(text))
    expect(await succeeds(Read, dir, flag)).toBe(`${lines.join('\n')}\n`)
  })

  test('erase takes a condition on the fields, but no name of a field for a match', async () => {
    const dir = join(temporaryDir(), OFFSETS)
    cpSync(join(logDir, OFFSETS), dir, { recursive: true })
    expect(await succeeds(Erase, dir, '--key-regex=partition')).toMatch(/stored bytes.*No record/s)
    await succeeds(Erase, dir, '--where=offset = 5')
    expect(await succeeds(Read, dir)).not.toContain('"offset":5,')
    expect(await succeeds(Erase, dir, '--where=offset = 5')).toMatch(/^No record/)
  })
})
