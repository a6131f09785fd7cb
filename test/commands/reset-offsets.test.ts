import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Groups from '../../src/commands/groups.ts'
import Verify from '../../src/commands/verify.ts'
import { coordinatorPartition } from '../../src/internal-topics/coordinator-partition.ts'
import { resetOffsets } from '../../src/operations/groups/reset-offsets.ts'
import { nodeAt } from '../../src/operations/locate/nodes.ts'
import { copyFixture } from '../support/fixtures.ts'
import { folderState } from '../support/folders/state.ts'
import { jbodNode, unpackedFixture } from '../support/folders/unpacked.ts'
import { type CommandRun, runCommand } from '../support/run-command.ts'
import { served } from '../support/server/served.ts'

interface Committed {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

function reset(dirs: readonly string[], ...flags: string[]): Promise<CommandRun> {
  const group = flags.includes('--group') ? [] : ['--group', 'billing']
  return runCommand(Groups, [...dirs, ...group, '--reset-offsets', ...flags])
}

const byName = (offsets: readonly Committed[]): Record<string, number> =>
  Object.fromEntries(
    offsets.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]),
  )

async function planned(
  dirs: readonly string[],
  ...flags: string[]
): Promise<Record<string, number>> {
  const { stdout } = await reset(dirs, ...flags, '--json')
  expect(stdout).toContain('"executed": false')
  return byName((JSON.parse(stdout) as { offsets: Committed[] }).offsets)
}

async function committed(dirs: readonly string[], group: string): Promise<Record<string, number>> {
  const { stdout } = await runCommand(Groups, [...dirs, '--group', group, '--json'])
  return byName((JSON.parse(stdout) as { offsets: Committed[] }[])[0]?.offsets ?? [])
}

describe('the plan', () => {
  const root = copyFixture('broker-4.1.0')
  const before = folderState(root)

  // The log has offsets 137 to 399.
  it.each<readonly [readonly string[], number]>([
    [['--to-earliest'], 137],
    [['--to-latest'], 400],
    [['--to-offset', '200'], 200],
    [['--to-offset', '5'], 137],
    [['--to-offset', '9999', '--dry-run'], 400],
    [['--to-datetime', '1970-01-02T00:00:00.000'], 137],
    [['--to-datetime', '2100-01-01T00:00:00.000+02:00'], 400],
  ])('for %j is offset %i, and changes nothing', async (flags, offset) => {
    expect(await planned([root], '--topic', 'trimmed', ...flags)).toEqual({ 'trimmed-0': offset })
    expect(folderState(root)).toEqual(before)
  })

  it('finds the first record of a time', async () => {
    // A record every 250 ms.
    const flags = ['--topic', 'orders-none', '--to-datetime', '2026-01-01T00:00:10.001']
    expect(await planned([root], ...flags)).toEqual({ 'orders-none-0': 41 })
  })

  it('is a table, and says what it has moved into the log', async () => {
    const { stdout, stderr } = await reset([root], '--topic', 'trimmed', '--to-offset', '5')
    expect(stdout).toMatch(/billing +trimmed +0 +none +137\n\nNothing was changed\. --execute/)
    expect(stderr).toContain('trimmed-0 starts at offset 137, which is taken in place of 5')
  })

  it.each<readonly [readonly string[], string]>([
    [['--to-latest'], 'with --topic or --all-topics'],
    [['--topic', 'keyed'], 'give one of'],
    [['--topic', 'keyed', '--to-latest', '--to-earliest'], 'give one of'],
    [['--topic', 'nothing', '--to-latest'], 'there is no topic nothing'],
    [['--topic', 'keyed:4', '--to-latest'], 'has no partition 4'],
    [['--topic', 'keyed:', '--to-latest'], 'names no partitions'],
    [['--topic', 'trimmed', '--shift-by', '1'], 'the group has no offset there'],
    [['--group', 'new', '--all-topics', '--to-latest'], 'has no committed offsets'],
  ])('is refused for %j', async (flags, words) => {
    const { stderr, exitStatus } = await reset([root], ...flags, '--execute')
    expect(stderr).toContain(words)
    expect(exitStatus).toBe(2)
    expect(folderState(root)).toEqual(before)
  })

  it('knows the true start of a tiered topic, and looks up no time there', async () => {
    const dirs = [join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/broker-1')]
    expect(await planned(dirs, '--all-topics', '--to-earliest')).toEqual({
      'orders-0': 0,
      'trimmed-0': 170,
    })
    expect((await reset(dirs, '--all-topics', '--to-datetime', '-1h')).stderr).toContain(
      'remote storage',
    )
  })
})

describe('--execute', () => {
  it('commits the offsets of each group in its own partition, on whichever disk', async () => {
    const { first, second } = jbodNode()
    const dirs = [first, second]
    const groups = ['--group', 'billing', '--group', 'shipping']
    const shifted = await reset(
      dirs,
      ...groups,
      '--topic',
      'orders:0,3',
      '--shift-by',
      '-2',
      '--execute',
    )
    expect(shifted).toMatchObject({ exitStatus: 0, stderr: '' })
    for (const group of ['billing', 'shipping']) {
      expect(await committed(dirs, group)).toEqual({
        'orders-0': 1,
        'orders-1': 3,
        'orders-2': 3,
        'orders-3': 1,
      })
    }
    await reset(dirs, '--group', 'new', '--topic', 'prices', '--to-latest', '--execute')
    expect(await committed(dirs, 'new')).toEqual({ 'prices-0': 10, 'prices-1': 10 })
    expect((await runCommand(Verify, [...dirs, '--deep', '--fail-on', 'warning'])).exitStatus).toBe(
      0,
    )
  })

  it('is refused where the group or a log is on a disk that was not named', async () => {
    const { top, first, second } = jbodNode()
    const before = folderState(top)
    const flags = ['--all-topics', '--to-earliest', '--execute']
    expect((await reset([first], ...flags)).stderr).toMatch(
      /is kept in __consumer_offsets-1, which is in/,
    )
    expect((await reset([second], ...flags)).stderr).toMatch(
      /orders-0 is in .* its offsets are not known/,
    )
    expect(folderState(top)).toEqual(before)
    rmSync(join(first, '__cluster_metadata-0'), { recursive: true })
    expect((await reset([first, second], ...flags)).stderr).toContain('there is no metadata log')
  })

  it("is refused where the group's partition has other replicas", () => {
    const root = copyFixture('broker-4.1.0')
    const { roots, node } = nodeAt([root])
    const partitions = node.topic('__consumer_offsets')?.partitions
    const home = coordinatorPartition('billing', partitions?.size ?? 1)
    const state = partitions?.get(home)
    if (state !== undefined) partitions?.set(home, { ...state, replicas: [1, 2, 3] })
    const before = folderState(root)
    const request = { groupIds: ['billing'], scope: 'committed', goal: { kind: 'latest' } } as const
    expect(() =>
      resetOffsets({ roots, node }, { ...request, execute: true, brokerIsStopped: false, now: 0n }),
    ).toThrow(
      'has replicas on brokers 1, 2 and 3: offsets that are written to one replica are truncated',
    )
    expect(folderState(root)).toEqual(before)
  })

  it('is refused beside a running broker', async () => {
    const dir = copyFixture('broker-4.1.0')
    await served({ dir })
    const { stdout, exitStatus } = await reset(
      [dir],
      '--all-topics',
      '--to-latest',
      '--execute',
      '--json',
    )
    expect(stdout).toContain('KAFKATS_PARTITION_LOCKED')
    expect(exitStatus).toBe(1)
  })
})
