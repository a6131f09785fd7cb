import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const PARTITIONS = [
  ['a|{"n":1}', 'b|{"n":2,"status":"open","shipped":"2026-01-03","stay":{"to":"5","from":"4"}}'],
  ['c|{"n":3,"status":"paid","paid":9,"shipped":"2026-01-04","ordered":"2026-01-05","gone":null}'],
]

async function topic(): Promise<string[]> {
  const logDir = temporaryDir()
  for (const [index, lines] of PARTITIONS.entries())
    await runCommand(Append, [join(logDir, `t-${index}`), '-K', '|'], { stdin: lines.join('\n') })
  return PARTITIONS.map((_, index) => join(logDir, `t-${index}`))
}

const keysOf = (dirs: string[]): Promise<string> => succeeds(Read, ...dirs, '--template=%k')

it.each([
  ['stauts != paid', '?stauts != paid', ''],
  ['stauts <> open', '?stauts <> open', ''],
  ['stay.too != null', '?stay.too != null', ''],
  ['["a b"] IS NULL', '?["a b"] IS NULL', ''],
  ['n = 1 OR stauts NOT IN (open)', 'n = 1 OR ?stauts NOT IN (open)', ''],
  ['n = 1 and hold != true', 'n = 1 and ?hold != true', 'bc'],
  ['NOT (x ~ a OR y > 1)', 'NOT (?x ~ a OR ?y > 1)', ''],
  ['x != 1 OR x IS NULL', '?x != 1 OR ?x IS NULL', ''],
  ['shipped < ordered', '?shipped < ordered', 'a'],
  ['shipped > ordered', '?shipped > ordered', 'abc'],
  [' ( shipped <= ordered ) AND n = 2', '( ?shipped <= ordered ) AND n = 2', 'ac'],
  ['NOT shipped = ordered', 'NOT ?shipped = ordered', ''],
  ['shipped NOT IN (x, ordered )', '?shipped NOT IN (x, ordered )', ''],
  ['stay.to < stay.from', '?stay.to < stay.from', 'ac'],
  ['stay.to < from', '?stay.to < from', 'ac'],
  ['$.shipped > $.orderd', '?$.shipped > $.orderd', 'a'],
  ['n != true', '?n != true', ''],
  ['n = true', '?n = true', 'abc'],
  ['n = 1 OR status > 5', 'n = 1 OR ?status > 5', 'bc'],
  ["shipped < '31.12.2025'", "?shipped < '31.12.2025'", 'a'],
  ["n > 1 AND NOT n = '2'", "n > 1 AND NOT ?n = '2'", 'a'],
  ["n NOT IN (1, '2')", "?n NOT IN (1, '2')", 'a'],
  ['n NOT IN (null, x)', '?n NOT IN (null, x)', ''],
  ['NOT n < 2026-01-01', 'NOT ?n < 2026-01-01', ''],
  ['shipped > 1767225600000', '?shipped > 1767225600000', 'a'],
  ['stay != 5 AND n = 2', '?stay != 5 AND n = 2', 'ac'],
  ['n != paid', '?n != paid', ''],
  ['n != true OR hold != true', '?n != true OR ?hold != true', ''],
  ['status != piad', '?status != piad', ''],
  ["status <> 'sent'", "?status <> 'sent'", ''],
  ['NOT status = sent AND n > 0', 'NOT ?status = sent AND n > 0', ''],
  ['status NOT IN (sent, lost)', '?status NOT IN (sent, lost)', ''],
  ['NOT status ~ ^x', 'NOT ?status ~ ^x', ''],
  ['n = 1 OR n != 7', 'n = 1 OR ?n != 7', ''],
  ['gone != true', '?gone != true', ''],
])('refuses %s, and takes %s with the marks that its hint names', async (mistake, meant, left) => {
  const dirs = await topic()
  const before = dirs.map((dir) => dirState(dir))
  for (const flag of ['--yes', '--dry-run']) {
    const run = await runCommand(Erase, [...dirs, '--where', mistake, flag])
    expect(run.exitStatus).toBe(2)
    expect(meant).toContain(/write (\?.*)/.exec(run.stderr)?.[1])
  }
  expect(dirs.map((dir) => dirState(dir))).toEqual(before)
  await succeeds(Erase, ...dirs, '--where', meant)
  expect(await keysOf(dirs)).toBe(left)
})

it.each([
  [['status != paid'], 'c'],
  [['status != PAID', '-i'], 'c'],
  [['status != sent AND n > 1'], 'a'],
  [['status != sent', '--key=b'], 'ac'],
  [['status != piad AND n < 3'], 'c'],
  [['status != sent OR n > 0'], ''],
  [['status NOT IN (paid, laid)'], 'c'],
  [['status != paid', '--key=a'], 'bc'],
  [['status != paid', '--offset=1'], 'ac'],
  [['status >= paid'], 'ab'],
  [['status NOT IN (open, shipped)'], 'b'],
  [['status = shipped'], 'abc'],
  [['gone != null'], 'c'],
  [['n = 1 OR nowhere = 1'], 'bc'],
  [['n = 1 OR NOT nowhere != 1'], 'bc'],
  [['n = 1 OR (n = 7 AND nowhere != 1)'], 'bc'],
  [['n = 1 OR nowhere != 1', '--where=n < 2'], 'bc'],
  [['nowhere != 1', '--header=absent'], 'abc'],
  [['stay.to = 5'], 'ac'],
  [['stay.to != 5'], 'b'],
  [['shipped > 2025'], 'a'],
  [['status != piad AND n > 1'], 'a'],
  [['status NOT IN (paid, opem)'], 'c'],
  [['shipped < 2026/01/04'], 'ac'],
  [['n NOT IN (1, true, none)'], 'a'],
  [['n != true', '--where=n != 1'], 'a'],
  [['gone != true', '--key=c'], 'ab'],
])('erases by %j, also a second time', async (flags, left) => {
  const dirs = await topic()
  for (let run = 0; run < 2; run++) {
    await succeeds(Erase, ...dirs, '--where', ...flags)
    expect(await keysOf(dirs)).toBe(left)
  }
})

it('lets a record that the other filters leave out prove a kind', async () => {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir, '-K|'], { stdin: 'a|{"n":"none"}\nb|{"n":5}' })
  await succeeds(Erase, dir, '--where=n != 5', '--key=a')
  expect(await keysOf([dir])).toBe('b')
})

it('repeats an erasure that has removed each record with its word', async () => {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir], { stdin: '{"status":"open","paid":0}\n{"status":"paid"}' })
  await succeeds(Erase, dir, '--where=status >= paid')
  expect(await succeeds(Erase, dir, '--where=status >= paid')).toContain('No record')
})

it.each(['Paid? != yes', 'shipped < order date'])(
  'refuses %s on the columns of a spreadsheet',
  async (mistake) => {
    const dir = join(temporaryDir(), 't-0')
    await runCommand(Append, [dir], {
      stdin: '{"Paid?":"yes","shipped":"2026-01-03","order date":"2026-01-02"}',
    })
    const before = dirState(dir)
    expect((await runCommand(Erase, [dir, '--where', mistake])).exitStatus).toBe(2)
    expect(dirState(dir)).toEqual(before)
  },
)
