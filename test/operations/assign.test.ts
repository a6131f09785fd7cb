import { describe, expect, it } from 'vitest'
import Assign from '../../src/commands/assign.ts'
import {
  ASSIGNOR_NAMES,
  simulate,
  type RebalanceProtocol,
  type SimulatedStep,
} from '../../src/operations/assign/run.ts'
import { runCommand } from '../support/run-command.ts'

const rows = Object.entries(ASSIGNOR_NAMES).flatMap(([protocol, names]) =>
  names.map((assignor) => [protocol as RebalanceProtocol, assignor] as const),
)

function partitionsOf({ members }: SimulatedStep): string[] {
  const all = members.flatMap(({ assigned }) =>
    [...assigned].flatMap(([topic, partitions]) => partitions.map((each) => `${topic}-${each}`)),
  )
  return all.sort()
}

describe.each(rows)('%s %s', (protocol, assignor) => {
  const steps = simulate({
    protocol,
    assignor,
    members: ['c1', 'c2', 'c3'],
    topics: new Map([
      ['orders', 7],
      ['pay', 2],
    ]),
    changes: [
      { kind: 'leave', memberId: 'c1' },
      { kind: 'join', memberId: 'c4' },
      { kind: 'partitions', topic: 'pay', count: 4 },
    ],
  })

  it('ends each change with all partitions at one member each', () => {
    const last = steps.filter((step, i) => steps[i + 1]?.change !== step.change)
    expect(last.map((step) => partitionsOf(step).length)).toEqual([9, 9, 9, 11])
    for (const step of last) {
      expect(new Set(partitionsOf(step)).size).toBe(partitionsOf(step).length)
    }
  })

  it('stops what it must', () => {
    const isEager = protocol === 'classic' && assignor !== 'cooperative-sticky'
    const joined = steps.filter(({ change }) => change?.kind === 'join')
    expect(joined.length).toBe(isEager ? 1 : 2)
    for (const { paused } of joined) expect(paused).toBeLessThanOrEqual(isEager ? 9 : 7)
    if (isEager) expect(joined[0]?.paused).toBe(9)
  })
})

it('a member that is not there cannot leave', async () => {
  const options = ['--members', 'c1', '--topic', 'orders:2']
  expect(await runCommand(Assign, [...options, '--then', '-c2'])).toMatchObject({
    exitStatus: 2,
    stderr: expect.stringContaining('c2 is not in the group and cannot leave') as string,
  })
  expect(await runCommand(Assign, [...options, '--assignor', 'uniform'])).toMatchObject({
    exitStatus: 2,
    stderr: expect.stringContaining('the classic protocol has no assignor uniform') as string,
  })
  const { stdout } = await runCommand(Assign, [...options, '--then', '-c1', '--json'])
  expect(JSON.parse(stdout)).toMatchObject([
    { change: null, members: { c1: { orders: [0, 1] } } },
    { change: '-c1', round: 1, moved: 2, members: {} },
  ])
})

it('the text numbers the partitions, and says what a change costs', async () => {
  const change = ['--assignor', 'cooperative-sticky', '--then=-c1']
  const argv = ['--members', 'c1,c2,c3', '--topic', 'orders:12', ...change]
  const { stdout } = await runCommand(Assign, argv, { columns: 80 })
  expect(stdout).toMatchInlineSnapshot(`
    "start
    topic   member  partitions    count
    ──────  ──────  ────────────  ─────
    orders          0    5    10
            c1      +..+..+..+..      4
            c2      .+..+..+..+.      4
            c3      ..+..+..+..+      4

    -c1: 4 partitions move, 4 are not read meanwhile
    topic   member  partitions    count
    ──────  ──────  ────────────  ─────
    orders          0    5    10
            c2      +#..#.+#..#.      6
            c3      ..#+.#..#+.#      6

    # keeps   + gets   - gives back   . has not
    "
  `)
})

it('long names leave room for the partitions', async () => {
  const argv = ['--members', `a,${'consumer-1-'.repeat(6)}`, '--topic', 'orders:12']
  const { stdout } = await runCommand(Assign, argv, { columns: 80 })
  expect(stdout).toMatchInlineSnapshot(`
    "start
    topic   member                    partitions    count
    ──────  ────────────────────────  ────────────  ─────
    orders                            0    5    10
            a                         ++++++......      6
            consumer-1-consumer-1-co  ......++++++      6
            nsumer-1-consumer-1-cons
            umer-1-consumer-1-

    # keeps   + gets   - gives back   . has not
    "
  `)
})

it('many partitions take several lines, each with its numbers', async () => {
  const argv = ['--members', 'c1,c2', '--topic', 'orders:70', '--topic', 'pay:2']
  const { stdout } = await runCommand(Assign, argv, { columns: 80 })
  expect(stdout).toMatchInlineSnapshot(`
    "start
    topic   member  partitions                                               count
    ──────  ──────  ───────────────────────────────────────────────────────  ─────
    orders          0    5    10   15   20   25   30   35   40   45   50
            c1      +++++++++++++++++++++++++++++++++++....................     35
            c2      ...................................++++++++++++++++++++     35
                    55   60   65
            c1      ...............
            c2      +++++++++++++++
    pay             0
            c1      +.                                                           1
            c2      .+                                                           1
    all     c1                                                                  36
            c2                                                                  36

    # keeps   + gets   - gives back   . has not
    "
  `)
})
