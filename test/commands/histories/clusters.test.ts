import { rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Verify from '../../../src/commands/verify.ts'
import type { PartitionStates } from '../../../src/operations/diff/cluster.ts'
import type { Acknowledged, History } from '../../support/cluster-histories/history.ts'
import { judged } from '../../support/cluster-histories/judged.ts'
import { played, type Script, SCRIPTS } from '../../support/cluster-histories/scripts.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const lineOf = ({ partition, offset, value }: Acknowledged): string =>
  `${partition} ${offset} ${value}`

async function linesIn(path: string): Promise<readonly string[]> {
  const argv = [path, '--topic', 'orders', '--skip-damaged', '--template', '%p %o %s\\n']
  const { stdout } = await runCommand(Read, argv)
  return stdout.split('\n').slice(0, -1).sort()
}

/** `diff` must report exactly as many records as were not read, and name the offset of each. */
function expectReported(
  unread: readonly Acknowledged[],
  { replicas, unreadableOffsets }: PartitionStates,
): void {
  const { lost, damage, removedRecords, log } =
    replicas.find(({ isBest }) => isBest) ?? expect.unreachable()
  expect(lost.records + removedRecords + Number(unreadableOffsets)).toBe(unread.length)
  const isNamed = ({ offset }: Acknowledged): boolean =>
    offset < (log?.logStartOffset ?? 0) ||
    [...lost.ranges, ...damage].some(
      (each) => each.firstOffset <= offset && offset <= (each.lastOffset ?? offset),
    )
  expect(unread.filter((each) => !isNamed(each))).toEqual([])
}

test.each(Object.entries<Script>(SCRIPTS))(
  'each acknowledged record is read once or reported as lost after %s',
  async (_, script) => {
    const { cluster, ledger } = await played(script)
    const { partitions, states, exitStatus } = await judged(cluster.dir, '--topic', 'orders')
    expect({ states, exitStatus }).toEqual({ states: script.states, exitStatus: script.status })

    const read = await linesIn(cluster.dir)
    expect(read).toEqual(
      ledger
        .map(lineOf)
        .filter((line) => read.includes(line))
        .sort(),
    )
    const unread = ledger.filter((each) => !read.includes(lineOf(each)))
    for (const [index, found] of partitions.entries()) {
      expectReported(
        unread.filter(({ partition }) => partition === index),
        found,
      )
    }

    if (partitions.some(({ replicas }) => replicas[0]?.state === 'damaged')) return
    const adopted = join(temporaryDir(), 'adopted')
    await succeeds(Adopt, cluster.dir, '--into', adopted)
    expect(await linesIn(adopted)).toEqual(read)
  },
)

test('a segment that the best replica has lost is reported until the hint is followed', async () => {
  const history = await played(SCRIPTS['brokers that fail one after the other'])
  const { dir } = history.cluster
  history.removeSegment(3, 2)
  for (const argv of [[], ['--topic', 'orders']]) {
    const { stdout, exitStatus } = await runCommand(Verify, [dir, ...argv])
    expect(stdout).toContain('offsets 2 to 4 are lost')
    expect(exitStatus).toBe(3)
  }
  const read = await runCommand(Read, [dir, '--topic', 'orders'])
  expect(read.stderr).toContain('offsets 2 to 4 are lost')
  expect(read.exitStatus).toBe(3)

  const adopted = join(temporaryDir(), 'adopted')
  const { stderr, exitStatus } = await runCommand(Adopt, [dir, '--into', adopted])
  expect(exitStatus).toBe(3)
  await succeeds(Recover, ...shellWords(/"kafkats recover ([^"]+)"/.exec(stderr)?.[1] ?? ''))
  await succeeds(Adopt, dir, '--into', adopted)
  expect(await linesIn(adopted)).toEqual(history.ledger.map(lineOf).sort())
})

test.each<[string, (history: History) => void]>([
  ['damaged', (h) => h.flip(2, 3)],
  ['torn', (h) => truncateSync(h.segment(2, 3), 30)],
  ['gone', (h) => h.removeSegment(2, 3)],
])(
  'a stale leader stays diverged if the only batch of its successor is %s',
  async (_, afterwards) => {
    const { cluster } = await played({ ...SCRIPTS['a longer stale leader'], afterwards })
    rmSync(join(cluster.dir, 'broker3'), { recursive: true })
    expect(await judged(cluster.dir)).toMatchObject({
      states: ['2 damaged -7, 1 diverged@3/0 -0'],
      partitions: [{ unreadableOffsets: 2, replicas: [{ repairFrom: [] }, {}] }],
    })
    expect(await linesIn(cluster.dir)).toHaveLength(3)
  },
)

test('records that were deleted while a replica was down stay deleted', async () => {
  const { cluster } = await played({
    async run(h) {
      await h.send(5)
      await h.cluster.stop(3)
      await h.deleteBefore(3)
    },
  })
  expect(await linesIn(cluster.dir)).toEqual(['0 3 <record 3>', '0 4 <record 4>'])
})
