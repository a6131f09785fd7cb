import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Metadata from '../../src/commands/metadata.ts'
import { metadataBatch } from '../../src/internal-topics/metadata/kraft-control.ts'
import { METADATA_FOLDER } from '../../src/internal-topics/metadata/log.ts'
import type { MetadataSummary } from '../../src/operations/summary/metadata.ts'
import { parseJsonExact } from '../../src/render/json.ts'
import { fakeController } from '../support/kafka/fake-controller.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'

const CHANGES = join(FIXTURES, 'quorum/changes')

async function summaryOf(...argv: readonly string[]): Promise<MetadataSummary> {
  const { stdout, stderr, exitStatus } = await runCommand(Metadata, [...argv, '--json'])
  expect([stderr, exitStatus]).toEqual(['', 0])
  return parseJsonExact(stdout) as MetadataSummary
}

it('shows nodes, and partitions with what is unusual about them', async () => {
  const { stdout } = await runCommand(Metadata, [CHANGES], { columns: 100 })
  expect(stdout).toMatchInlineSnapshot(`
    "Cluster of unknown id, metadata.version 27 (4.1-IV1), metadata up to offset 2089 in epoch 2

    The quorum is dynamic: the metadata log names the voters.

    voter  directory id            listeners
    ─────  ──────────────────────  ────────────────────────────
      100  CA_vmAlSSIqDpdL7M1MVJg  CONTROLLER://127.0.0.1:29100

    node  role        state   rack   listeners
    ────  ──────────  ──────  ─────  ────────────────────────────
     100  controller                 CONTROLLER://127.0.0.1:29100
       1  broker      fenced  rack1  PLAINTEXT://127.0.0.1:29001
       2  broker      fenced  rack2  PLAINTEXT://127.0.0.1:29002
       3  broker      fenced  rack3  PLAINTEXT://127.0.0.1:29003
       4  broker      fenced  rack4  PLAINTEXT://127.0.0.1:29004
       5  broker      fenced         PLAINTEXT://127.0.0.1:29005

    topic  partition  leader  epoch  replicas  in sync
    ─────  ─────────  ──────  ─────  ────────  ───────  ─────────────────────────────────
    auto1          0    none      3  2                  eligible 2, last known leader 2
    t1             0    none      9  1 2 3              eligible 2 3, last known leader 3
                   1    none      8  2 3 1              eligible 2 3, last known leader 3
    t3             0    none      5  4 1 2              eligible 2, last known leader 2
                   1    none      5  4 1 2              eligible 2, last known leader 2
                   2    none      4  1 4 2              eligible 2, last known leader 2
                   3    none      5  2 4 1              eligible 2, last known leader 2
    t5             0    none      3  1 5                eligible 1, last known leader 1
                   1    none      4  5 1                eligible 1, last known leader 1
    "
  `)
})

it('has every partition of the cluster as JSON', async () => {
  const { endOffset, epoch, brokers, partitions } = await summaryOf(CHANGES, '--internal')
  expect([Number(endOffset), epoch, brokers.length, partitions.length]).toEqual([2089, 2, 5, 15])
  expect(partitions.find(({ topic }) => topic === 't3')).toMatchObject({
    partition: 0,
    leader: null,
    replicas: [4, 1, 2],
    isr: [],
    eligibleLeaderReplicas: [2],
  })
})

it('asks the controllers of a running cluster', async () => {
  const records = readFileSync(join(CHANGES, METADATA_FOLDER, '00000000000000000000.log'))
  const currentLeader = { leaderId: 100, leaderEpoch: 2 }
  const port = await fakeController({
    fetch: () => ({ currentLeader, records, highWatermark: 2089n }),
  })
  const { clusterId, controllers, ...running } = await summaryOf(
    ...['--bootstrap-controller', `127.0.0.1:${port}`],
  )
  expect([clusterId, controllers[0]?.isLeader]).toEqual(['fake', true])
  expect(await summaryOf(CHANGES)).toMatchObject(running)
})

it('notes what a newer Kafka wrote', async () => {
  const unknown = metadataBatch({ baseOffset: 0n, epoch: 1, timestamp: 0n }, [
    Buffer.from([1, 99, 0, 0]),
  ])
  const port = await fakeController({ fetch: () => ({ records: unknown, highWatermark: 1n }) })
  const { stderr, exitStatus } = await runCommand(Metadata, [
    ...['--bootstrap-controller', `127.0.0.1:${port}`],
  ])
  expect(exitStatus).toBe(0)
  expect(stderr).toContain('records that are left out: 1 of the unknown type 99')
})

it.each([
  [
    'version=1\ncluster.id=abc\nnode.id=4\n',
    ': it belongs to broker 4 of a cluster whose controllers keep that log',
    '"kafkats metadata --bootstrap-controller HOST:PORT" asks ',
  ],
  [
    'version=0\nbroker.id=4\n',
    ': it belongs to broker 4 of a cluster with ZooKeeper',
    '"kafkats topics" lists ',
  ],
  ['version=1\n', '', '"kafkats metadata --bootstrap-controller HOST:PORT" asks '],
])('says whose a root without metadata is, and who has them: %j', async (meta, owner, hint) => {
  const root = temporaryFolder()
  writeFileSync(join(root, 'meta.properties'), meta)
  const { stderr, exitStatus } = await runCommand(Metadata, [root])
  expect(stderr).toContain(`${root} has no metadata log${owner}\nHint: ${hint}`)
  expect(exitStatus).toBe(2)
})

it.each([
  [
    'neither a directory nor a cluster',
    [],
    'give either a log directory or --bootstrap-controller',
  ],
  ['both', [CHANGES, '--bootstrap-controller', 'a:1'], 'give either a log directory or'],
  ['a root without metadata', [join(FIXTURES, 'legacy')], 'has no metadata log'],
])('refuses %s', async (_, argv, message) => {
  const { stderr, exitStatus } = await runCommand(Metadata, argv)
  expect(exitStatus).toBe(2)
  expect(stderr).toContain(message)
})
