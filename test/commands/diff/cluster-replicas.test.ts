import { execFileSync } from 'node:child_process'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Diff from '../../../src/commands/diff.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { judged } from '../../support/cluster-histories/judged.ts'
import { played, SCRIPTS } from '../../support/cluster-histories/scripts.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const NOW = ['--now', '2026-01-02T00:00:00Z']

/** The parent of the log directories `1`, `2` and `3`, which have the same partition of a real Kafka and no metadata log. */
function replicated(fixture: string): string {
  const top = temporaryDir()
  const meta = readFileSync(join(FIXTURES, 'broker-4.1.0/meta.properties'), 'utf8')
  for (const id of ['1', '2', '3']) {
    cpSync(join(FIXTURES, fixture), join(top, id, basename(fixture)), { recursive: true })
    writeFileSync(join(top, id, 'meta.properties'), meta.replace(/node\.id=\d+/, `node.id=${id}`))
    writeFileSync(join(top, id, '.kafka_cleanshutdown'), '')
  }
  return top
}

test('a diverged cluster is the same in every way of naming it, and two paths stay a pair', async () => {
  const { dir } = (await played(SCRIPTS['two stale leaders'])).cluster
  const { stdout, stderr } = await runCommand(Diff, [dir], { columns: 80 })
  expect(stderr).toBe('')
  const [comparison, hint = ''] = stdout.split('\nHint: ')
  const replicaOf = (id: number): string => join(dir, `broker${id}`, 'orders-0')
  expect(hint.trimEnd().split('\n').slice(-2).map(shellWords)).toEqual(
    [2, 1].map((id) => ['kafkats', 'truncate', replicaOf(id), '--to-match', replicaOf(3)]),
  )
  expect(comparison).toMatchInlineSnapshot(`
    "partition  broker   last  log  state                           records lost
                       epoch  end                                    if elected
    ─────────  ──────  ─────  ───  ──────────────────────────────  ────────────
    orders-0   3           2    6  best                                      11
    orders-0   2           1    9  diverged at offset 5 (epoch 1)             8
    orders-0   1           0   10  diverged at offset 3 (epoch 0)             7

    The replicas agree in 0 of 1 partition.
    Electing the best replicas loses 11 records that only diverged ones have.
    The latest leader epoch decides which is best, and not the smallest loss.
    "
  `)
  const brokers = [1, 2, 3].map((id) => join(dir, `broker${id}`))
  const partitions = brokers.map((each) => join(each, 'orders-0'))
  const archive = join(temporaryDir(), 'disks.tar.gz')
  execFileSync('tar', ['-czf', archive, '-C', dir, '.'])
  for (const paths of [
    brokers.toReversed(),
    partitions,
    [...partitions, join(dir, 'controller')],
    [archive],
  ]) {
    expect(await runCommand(Diff, paths, { columns: 80 })).toMatchObject({
      // A replica in an archive cannot be truncated.
      stdout: paths[0] === archive ? comparison : stdout,
      exitStatus: 4,
    })
  }
  const two = brokers.slice(0, 2)
  const pair = await runCommand(Diff, [...two, '--json'])
  expect([JSON.parse(pair.stdout), pair.stderr]).toMatchObject([[{ commonOffset: 2 }], ''])
  const { states, stderr: note } = await judged(...two, '--cluster')
  expect(states).toEqual(['2 complete -7, 1 diverged@3/0 -6'])
  expect(note).toContain('missing replicas are not found')
})

test('a broker that was not named is noted, and a replica that a named one lacks is missing', async () => {
  const history = await played({ topic: { partitions: 2 }, run: (h) => h.send(4) })
  const paths = ['broker1', 'broker2', 'controller'].map((name) => join(history.cluster.dir, name))
  const { partitions, stderr, exitStatus } = await judged(...paths)
  expect(partitions).toMatchObject(Array(2).fill({ same: true, unnamedBrokers: [3] }))
  expect(stderr).toContain(
    'broker 3 has orders-0 and orders-1 in a log directory that was not named',
  )
  expect(exitStatus).toBe(0)

  history.removeSegment(1, 0)
  for (const broker of [1, 2]) rmSync(history.replica(broker, 1), { recursive: true })
  expect((await runCommand(Diff, paths, { columns: 80 })).stdout).toMatchInlineSnapshot(`
    "partition  broker   last  log  state    records lost
                       epoch  end             if elected
    ─────────  ──────  ─────  ───  ───────  ────────────
    orders-0   2           0    4  best                0
    orders-0   1                   missing             4
    orders-1   1                   missing             0
    orders-1   2                   missing             0

    The replicas agree in 0 of 2 partitions.
    Broker 1: 2 missing.
    Broker 2: 1 complete, 1 missing.
    None of these brokers has a replica of orders-1.
    Electing the best replicas loses nothing that the others have.
    "
  `)
  expect(await judged(...paths, '--topic', 'orders', '--partition', '1')).toMatchObject({
    states: ['1 missing -0, 2 missing -0'],
    exitStatus: 4,
  })
})

test('a segment that every replica has lost is damage', async () => {
  const history = await played({ run: SCRIPTS['retention on one broker'].run })
  for (const broker of [1, 2, 3]) history.removeSegment(broker, 5)
  const { stdout, exitStatus } = await runCommand(Diff, [history.cluster.dir])
  expect(stdout).toContain('offsets 5 to 8: no segment has them')
  expect(stdout).toContain('In orders-0, 4 offsets are intact in no replica.')
  expect(exitStatus).toBe(3)
})

test('a complete replica is recommended over a damaged one that ranks before it', async () => {
  const history = await played({ run: SCRIPTS['retention on one broker'].run })
  history.flip(1, 2)
  const { stdout } = await runCommand(Diff, [history.cluster.dir])
  expect(stdout).toContain('In orders-0, elect a complete replica instead')
})

test.each([
  ['a damaged best replica', '3 complete -0, 2 behind -5, 1 behind -8'],
  ['damage in a different place of each replica', '1 complete -0, 2 complete -0, 3 complete -0'],
] as const)('the hints repair %s', async (name, states) => {
  const { dir } = (await played(SCRIPTS[name])).cluster
  const { stdout } = await runCommand(Diff, [dir])
  for (const [, line = ''] of stdout.matchAll(/"kafkats recover ([^"]+)"/g))
    await succeeds(Recover, ...shellWords(line))
  expect((await judged(dir)).states).toEqual([states])
})

describe('on files of a real Kafka', () => {
  test('a healthy cluster with tiered storage agrees', async () => {
    const top = unpackedFixture('tiered/aiven-cluster')
    await succeeds(Diff, ...[1, 2, 3].map((id) => join(top, `aiven-cluster/broker-${id}`)))
  })

  test.each(['orders-zstd-0', 'payments-0', 'compacted-0'])(
    'compaction of %s is no difference',
    async (name) => {
      const top = replicated(`broker-4.1.0/${name}`)
      const dir = join(top, '1', name)
      const count = async (): Promise<number> =>
        Number((await runCommand(Read, [dir, '--count', '--isolation', 'read_uncommitted'])).stdout)
      const before = await count()
      await succeeds(Compact, dir, '--config', 'cleanup.policy=compact', ...NOW)
      const { partitions, exitStatus } = await judged(top)
      expect(partitions[0]?.replicas.find(({ broker }) => broker === 1)).toMatchObject({
        removedRecords: before - (await count()),
        lost: { records: 0 },
      })
      expect(exitStatus).toBe(0)
    },
  )

  test('a record that was erased in one replica is a difference, but no damage to repair', async () => {
    const top = replicated('broker-4.1.0/orders-none-0')
    await succeeds(Erase, join(top, '1/orders-none-0'), '--offset', '7', '--yes', ...NOW)
    expect(await judged(top)).toMatchObject({
      states: ['2 complete -0, 3 complete -0, 1 incomplete -1'],
      exitStatus: 4,
    })
  })

  test('other records in the same epoch are a divergence', async () => {
    const top = replicated('broker-4.1.0/orders-none-0')
    const dir = join(top, '1/orders-none-0')
    await succeeds(Truncate, dir, '--to-offset', '1900', ...NOW)
    await runCommand(Append, [dir, ...NOW], { stdin: 'other\n' })
    expect((await judged(top)).states).toEqual([
      '2 complete -1, 3 complete -1, 1 diverged@1900/0 -100',
    ])
  })
})

test.each([
  [['1'], 'there is nothing to compare'],
  [['1', '1', '1'], 'no two of the log directories are of different nodes'],
  [['1', '2', '3'], '3 is not of the same cluster as'],
  [['1', '2', '2/meta.properties'], 'meta.properties is not a log directory'],
  [['1', '2', '--cluster', '--topic=none'], 'no records of the topic none'],
])('%j is wrong usage', async (words, message) => {
  const top = replicated('broker-4.1.0/payments-0')
  writeFileSync(
    join(top, '3/meta.properties'),
    'version=1\nnode.id=3\ncluster.id=ckmGzLGRTFqDZNZ2RXHV2A\n',
  )
  const argv = words.map((word) => (word.startsWith('--') ? word : join(top, word)))
  const { stderr, exitStatus } = await runCommand(Diff, argv)
  expect(stderr).toContain(message)
  expect(exitStatus).toBe(2)
})
