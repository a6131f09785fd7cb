import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const LINES = [
  'a|{"n":1,"tags":["a"],"to":{"id":1},"status":"paid","some":[1]}',
  'b|{"n":2,"tags":["b"],"to":{"id":2},"status":"open","some":1}',
]

async function erase(flags: readonly string[], lines = LINES) {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir, '-K', '|'], { stdin: lines.join('\n') })
  const run = await runCommand(Erase, [dir, ...flags])
  return { ...run, left: await succeeds(Read, dir, '--template=%k') }
}

it.each([
  "tags != 'a'",
  "NOT tags = 'a'",
  'tags NOT IN (a, b)',
  'NOT tags ~ a',
  'NOT to > 1',
  '?to != 1',
  'n > 0 AND tags != a',
  'tags != a OR to != 1',
  'n = 2 OR tags != a',
  'some != 2',
])('refuses %s, which selects all because of a list or an object', async (condition) => {
  for (const lines of [LINES, [...LINES, 'c|not JSON']]) {
    const { exitStatus, stderr, left } = await erase(['--where', condition], lines)
    expect([exitStatus, left.slice(0, 2)]).toEqual([2, 'ab'])
    expect(stderr).toContain('selects every record, so nothing was changed')
  }
})

it.each([
  [['--where', '?status != piad']],
  [['--where', 'status < unpaid']],
  [['--where', 'tags IS NOT NULL']],
  [['--where', 'tags != null']],
  [['--where', 'n > 0 OR ?tags != a']],
  [['--value-regex', '.']],
  [['--timestamp', '2000-01-01']],
])('notes that %j selects every record', async (flags) => {
  const { exitStatus, stderr, left } = await erase(flags)
  expect([exitStatus, left]).toEqual([0, ''])
  expect(stderr).toContain('every record, so none is left')
})

it('notes a condition that leaves only what is not JSON', async () => {
  const { stderr, left } = await erase(['--where', 'n > 0'], [...LINES, 'c|not JSON'])
  expect(left).toBe('c')
  expect(stderr).toContain('every record whose value is JSON')
})

it.each([
  [['--where', 'tags[0] != a']],
  [['--where', '?tags != a AND n = 2']],
  [['--where', '?tags != a', '--key', 'b']],
  [['--where', 'n > 0', '--offset', '1']],
])('says nothing of all records for %j, which leaves one', async (flags) => {
  const { exitStatus, stderr, left } = await erase(flags)
  expect([exitStatus, left]).toEqual([0, 'a'])
  expect(stderr).not.toContain('every record')
})
