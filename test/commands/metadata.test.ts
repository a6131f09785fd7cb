import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import kafkajs from 'kafkajs'
import { expect, it } from 'vitest'
import Metadata from '../../src/commands/metadata.ts'
import {
  metadataBatch,
  snapshotBytes,
} from '../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { METADATA_DIR_NAME } from '../../src/kafka/internal-topics/metadata/metadata-log.ts'
import type { MetadataSummary } from '../../src/operations/summary/metadata.ts'
import { parseJsonExact } from '../../src/render/json.ts'
import { fakeController } from '../support/kafka/fake-controller.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { randomUuid } from '../../src/base/bytes/uuid.ts'
import { writeMetadataRecord } from '../../src/kafka/protocol/metadata-record.ts'
import type { MetadataRecord } from '../../src/kafka/protocol/messages/metadata-records.ts'
import { startBroker } from '../../src/server/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { connectedTo, kafkaOf } from '../support/kafka/test-cluster.ts'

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
  const records = readFileSync(join(CHANGES, METADATA_DIR_NAME, '00000000000000000000.log'))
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
  const logDir = temporaryDir()
  writeFileSync(join(logDir, 'meta.properties'), meta)
  const { stderr, exitStatus } = await runCommand(Metadata, [logDir])
  expect(stderr).toContain(`${logDir} has no metadata log${owner}\nHint: ${hint}`)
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

const SNAPSHOT = join(CHANGES, METADATA_DIR_NAME, '00000000000000002073-0000000002.checkpoint')

it('reads one snapshot as it reads a metadata log that ends with it', async () => {
  const dir = join(temporaryDir(), METADATA_DIR_NAME)
  cpSync(SNAPSHOT, join(dir, basename(SNAPSHOT)))
  expect(await summaryOf(SNAPSHOT)).toEqual({ ...(await summaryOf(dir)), copies: [] })
})

it('exits with 3 for a snapshot that was cut', async () => {
  const file = join(temporaryDir(), basename(SNAPSHOT))
  writeFileSync(file, readFileSync(SNAPSHOT).subarray(0, 900))
  expect(await runCommand(Metadata, [file])).toMatchObject({ stdout: '', exitStatus: 3 })
})

it("lists ACLs and brokers' configs, and no secret", async () => {
  const config = (resourceName: string, name: string, value: string): MetadataRecord => ({
    type: 'ConfigRecord',
    value: { resourceType: 4, resourceName, name, value },
  })
  const acl = (
    resourceType: number,
    patternType: number,
    operation: number,
    permissionType: number,
  ): MetadataRecord => ({
    type: 'AccessControlEntryRecord',
    value: {
      id: randomUuid(),
      resourceName: 'pay',
      principal: 'User:app',
      host: '*',
      resourceType,
      patternType,
      operation,
      permissionType,
    },
  })
  const records = [
    acl(5, 3, 4, 2),
    acl(2, 4, 10, 3),
    config('1', 'listener.name.a.ssl.key.password', 'hunter2'),
    config('1', 'listener.name.a.plain.sasl.jaas.config', 'hunter2'),
    config('1', 'listener.name.a.ssl.keystore.key', 'hunter2'),
    config('1', 'listener.name.a.ssl.keystore.type', 'PEM'),
    config('1', 'leader.replication.throttled.rate', '9'),
    config('', 'plugin.token', 'hunter2'),
  ]
  const file = join(temporaryDir(), basename(SNAPSHOT))
  const values = records.map((record) => writeMetadataRecord(record, 0))
  writeFileSync(file, snapshotBytes({ epoch: 2, timestamp: 0n }, values))
  const argv = [file, '--acls', '--configs']
  expect((await runCommand(Metadata, argv, { columns: 80 })).output).toMatchInlineSnapshot(`
    "Cluster of unknown id, metadata up to offset 2073 in epoch 2

    principal  permission  operation         resource              pattern   host
    ─────────  ──────────  ────────────────  ────────────────────  ────────  ────
    User:app   ALLOW       DESCRIBE_CONFIGS  TOPIC pay             PREFIXED  *
    User:app   DENY        WRITE             TRANSACTIONAL_ID pay  LITERAL   *

    config                                  broker  value
    ──────────────────────────────────────  ──────  ────────
    plugin.token                               all  (hidden)
    leader.replication.throttled.rate            1  9
    listener.name.a.plain.sasl.jaas.config       1  (hidden)
    listener.name.a.ssl.key.password             1  (hidden)
    listener.name.a.ssl.keystore.key             1  (hidden)
    listener.name.a.ssl.keystore.type            1  PEM
    "
  `)
  const { output } = await runCommand(Metadata, [...argv, '--json'])
  expect(output).toContain('plugin.token')
  expect(output).not.toContain('hunter2')
})

it('gets the same ACLs and configs from a running broker as from its directory', async () => {
  const dir = temporaryDir()
  const brokerConfig = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  const broker = await startBroker({ dir, topics: { orders: {} }, brokerConfig })
  atEndOfTest(() => broker.close())
  const admin = await connectedTo(kafkaOf(broker).admin())
  const acl = ['ord', 'pay'].map((resourceName) => ({
    resourceType: kafkajs.AclResourceTypes.TOPIC,
    resourceName,
    resourcePatternType: kafkajs.ResourcePatternTypes.PREFIXED,
    principal: 'User:shop',
    host: '*',
    operation: kafkajs.AclOperationTypes.READ,
    permissionType: kafkajs.AclPermissionTypes.ALLOW,
  }))
  await admin.createAcls({ acl })
  const configEntries = [
    { name: 'log.retention.ms', value: '5000' },
    { name: 'plugin.token', value: 'hunter2' },
  ]
  const resources = [{ type: kafkajs.ConfigResourceTypes.BROKER, name: '1', configEntries }]
  await admin.alterConfigs({ resources, validateOnly: false })
  const flags = ['--acls', '--configs', '--topic=orders']
  const { acls, configs } = await summaryOf(dir, ...flags)
  expect(acls).toMatchObject([{ resourceName: 'ord', operation: 'READ' }])
  expect(configs?.filter((each) => each.broker === 1).map(({ value }) => value)).toEqual([
    '5000',
    null,
  ])
  expect(
    await summaryOf(`--bootstrap-server=${broker.bootstrapServers.join()}`, ...flags),
  ).toMatchObject({
    acls,
    configs,
  })
})
