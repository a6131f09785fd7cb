import { describe, expect, test } from 'vitest'
import { nearestCommand, nearestFlag } from '../../src/cli/nearest-command.ts'
import { runBin } from '../support/run-bin.ts'

const IDS = [
  'append',
  'bench',
  'bench:write',
  'bench:read',
  'dump',
  'dump-index',
  'producers',
  'read',
  'verify',
]

test.each([
  [['veryfi', 'orders-0', '--deep'], 'verify', ['orders-0', '--deep']],
  [['vreify'], 'verify', []],
  [['bench', 'wirte', '--size', '1'], 'bench:write', ['--size', '1']],
  [['dumpindex', 'x'], 'dump-index', ['x']],
  [['bench', 'append', '--json'], 'bench:write', ['--json']],
  [['dump-log', 'x'], 'dump', ['x']],
  [['raed'], 'read', []],
  [['consume', 'orders-0'], 'read', ['orders-0']],
  [['produce', 'orders-0'], 'append', ['orders-0']],
  [['producer'], 'producers', []],
  [['benchmark'], 'bench:write', []],
  [['benchmark', 'read'], 'bench', ['read']],
])('%j means %s', (argv, id, rest) => {
  expect(nearestCommand(argv, IDS)).toEqual({ id, rest })
})

test.each([[['xyzzy']], [['frobnicate', 'orders-0']], [[]]])('%j is near to nothing', (argv) => {
  expect(nearestCommand(argv, IDS)).toBeUndefined()
})

test.each([
  ['--topics', 'topic'],
  ['--isolation-level', 'isolation'],
  ['--max', 'max-records'],
  ['--ofset', 'offset'],
  ['--json', undefined],
  ['-x', undefined],
])('the flag %s means %s', (typed, name) => {
  expect(nearestFlag(typed, ['isolation', 'max-records', 'offset', 'topic'])).toBe(name)
})

describe('an unknown command', () => {
  test('gets a suggestion from help, too', async () => {
    const { stderr, exitStatus } = await runBin(['help', 'backup'])
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('"kafkats help mirror"')])
  })

  test('keeps its arguments in the suggestion', async () => {
    const { stdout, stderr, exitStatus } = await runBin(['veryfi', 'orders 0', '--deep'])
    expect(stderr.replace(/\s+/g, ' ')).toBe(
      `Error: veryfi is not a kafkats command Hint: did you mean "kafkats verify 'orders 0' --deep"? "kafkats --help" lists the commands `,
    )
    expect({ stdout, exitStatus }).toEqual({ stdout: '', exitStatus: 2 })
  })
})
