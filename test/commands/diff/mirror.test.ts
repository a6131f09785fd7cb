import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { AclOperationTypes, AclResourceTypes } from 'kafkajs'
import { expect, it } from 'vitest'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import Compact from '../../../src/commands/compact.ts'
import Diff from '../../../src/commands/diff.ts'
import Erase from '../../../src/commands/erase.ts'
import type { MirrorPartitionDiff } from '../../../src/operations/diff/mirror.ts'
import type { Broker } from '../../../src/server/index.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import { addressOf, changeStored, once, produce, source } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'

const FIRST_LOG = join('orders-0', '00000000000000000000.log')
const ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}

interface Result {
  readonly partitions?: readonly MirrorPartitionDiff[]
  readonly error?: { readonly message: string }
}

/** A keeping mirror of 9 records in orders-0 and 3 in users-0. */
async function mirrored(brokerConfig = {}) {
  const config = { 'retention.ms': '-1' }
  const broker = await source({ topics: { orders: { config }, users: { config } }, brokerConfig })
  produce(broker, 'orders', 3)
  produce(broker, 'users', 1)
  const logDir = temporaryDir()
  await once(broker, logDir, { keepMs: Infinity })
  return { broker, logDir }
}

/** Runs the command for text and for JSON, which must have the same exit status. */
async function diff(broker: Broker, logDir: string, ...flags: string[]) {
  const words = [logDir, '--bootstrap-server', addressOf(broker), ...flags]
  const text = await runCommand(Diff, words)
  const { stdout, exitStatus } = await runCommand(Diff, [...words, '--json'])
  expect(exitStatus).toBe(text.exitStatus)
  const json = JSON.parse(stdout) as Result
  return { ...text, json, orders: json.partitions?.find((it) => it.partition === 'orders-0') }
}

/** Stops a broker, changes its log directory, and starts another on it. */
async function restarted(broker: Broker, change: (dir: string) => unknown): Promise<Broker> {
  const dir = broker.logs.root
  await broker.close()
  await change(dir)
  return source({ dir })
}

function deleteRecords({ services: { replicas } }: Broker, offset: bigint): void {
  const target = replicas.partition('orders', 0)
  if (typeof target === 'string') throw new Error(target)
  runToCompletion(replicas.deleteRecords(target, offset))
}

function flipLastByte(path: string): void {
  const bytes = readFileSync(path)
  bytes[bytes.length - 1] ^= 1
  writeFileSync(path, bytes)
}

async function change(command: typeof Erase | typeof Compact, dir: string, ...flags: string[]) {
  const words = [join(dir, 'orders-0'), '--yes', '--no-backup', ...flags]
  const { exitStatus, stderr } = await runCommand(command, words)
  expect(exitStatus, stderr).toBe(0)
}

async function allow(broker: Broker, user: string, operation: 'READ' | 'DESCRIBE') {
  const entry = {
    ...{ principal: `User:${user}`, host: '*', resourcePatternType: 3, permissionType: 3 },
    ...{ resourceName: 'orders', resourceType: AclResourceTypes.TOPIC },
  }
  const acl = [{ ...entry, operation: AclOperationTypes[operation] }]
  await (await adminOf(addressOf(broker))).createAcls({ acl })
}

it('finds a fresh mirror the same, and changes neither side', async () => {
  const { broker, logDir } = await mirrored()
  const states = () => [dirState(logDir), [...broker.services.metadata.image.topics.keys()]]
  const before = states()
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 0,
    stdout: '2 partitions are the same.\nEqual: 12 records\n',
    stderr: '',
  })
  expect(states()).toEqual(before)
  const { json } = await diff(broker, logDir, '--topic', 'users')
  expect(json).toMatchObject({ partitions: [{ partition: 'users-0' }], missing: [], uncopied: [] })
})

it('counts new and kept records, also if the log starts inside a batch', async () => {
  const { broker, logDir } = await mirrored()
  produce(broker, 'orders', 2)
  deleteRecords(broker, 4n)
  broker.services.topics.create('later', 1, new Map())
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 0,
    orders: { same: true, equalRecords: 5, keptRecords: 4, newRecords: 6 },
    json: { uncopied: ['later-0'] },
  })
})

it('takes the filled gap of a mirror for no difference, and notes it', async () => {
  const { broker, logDir } = await mirrored()
  produce(broker, 'orders', 2)
  deleteRecords(broker, 13n)
  await once(broker, logDir).catch(() => undefined)
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 0,
    stderr: expect.stringContaining('lacks records of orders') as string,
    orders: { same: true, equalRecords: 2, keptRecords: 9 },
  })
})

it('continues if retention overtakes the comparison', async () => {
  const { broker, logDir } = await mirrored()
  broker.intercept('Fetch', () => deleteRecords(broker, 6n))
  const words = [logDir, '--bootstrap-server', addressOf(broker), '--topic', 'orders', '--json']
  const { stdout, exitStatus } = await runCommand(Diff, words)
  expect(JSON.parse(stdout)).toMatchObject({ partitions: [{ equalRecords: 3, keptRecords: 6 }] })
  expect(exitStatus).toBe(0)
})

it('compares what a running mirror copies after the comparison has begun', async () => {
  const { broker, logDir } = await mirrored()
  let hasRun = false
  broker.intercept('Fetch', async () => {
    if (hasRun) return
    hasRun = true
    produce(broker, 'users', 2)
    await once(broker, logDir)
  })
  const words = [logDir, '--bootstrap-server', addressOf(broker)]
  expect(await runCommand(Diff, words)).toMatchObject({
    exitStatus: 0,
    stdout: '2 partitions are the same.\nEqual: 18 records\n',
  })
})

it.each([
  ['cluster', { keptRecords: 2, removedRecords: 0 }],
  ['mirror', { keptRecords: 0, removedRecords: 2 }],
])('takes compaction in the %s for no difference', async (side, counts) => {
  const config = { 'cleanup.policy': 'compact', 'segment.ms': '1' }
  let broker = await source({ topics: { orders: { config } } })
  for (const [at, keys] of ['a b', 'a c', 'c d', 'z'].entries()) {
    const records = keys.split(' ').map((key) => ({ key, value: `${at}`, timestamp: 10 * at + 10 }))
    await broker.seed('orders', records)
  }
  const { root: logDir } = await once(broker, temporaryDir())
  if (side === 'mirror') await change(Compact, logDir)
  else broker = await restarted(broker, (dir) => change(Compact, dir))
  const orders = { same: true, equalRecords: 5, ...counts }
  expect(await diff(broker, logDir)).toMatchObject({ exitStatus: 0, orders })
})

it.each([
  ['cluster', 'onlyA'],
  ['mirror', 'onlyB'],
])('finds a record that was erased in the %s', async (side, field) => {
  const { broker: first, logDir } = await mirrored()
  const erase = (dir: string) => change(Erase, dir, '--offset', '4')
  if (side === 'mirror') await erase(logDir)
  const broker = side === 'mirror' ? first : await restarted(first, erase)
  const { exitStatus, orders, stdout } = await diff(broker, logDir)
  expect(orders).toMatchObject({
    [field]: { records: 1, ranges: [{ firstOffset: 4, lastOffset: 4 }] },
  })
  expect(stdout).toMatch(/^orders-0 +4 /m)
  expect(exitStatus).toBe(4)
})

it('finds the records that the cluster has lost, and those in their place', async () => {
  const { broker, logDir } = await mirrored()
  broker.logs.logs.get('orders-0')?.log.truncateTo(3n)
  await broker.seed('orders', [{ value: 'other' }])
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 4,
    orders: { equalRecords: 3, onlyA: { records: 6 }, onlyB: { records: 1 } },
  })
})

it('takes the rest of a topic that no run has finished for a difference', async () => {
  const { broker, logDir } = await mirrored()
  produce(broker, 'orders', 1)
  changeStored(logDir, 'orders', { lastCompleteTimestamp: null })
  const orders = { newRecords: 0, onlyB: { records: 3 } }
  expect(await diff(broker, logDir)).toMatchObject({ exitStatus: 4, orders })
})

it('takes a deleted topic for kept, and one that was created again for a difference', async () => {
  const { broker, logDir } = await mirrored()
  await (await adminOf(addressOf(broker))).deleteTopics({ topics: ['orders'] })
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 0,
    stdout: expect.stringContaining(
      'Deleted in the cluster: orders-0\n1 partition is the same',
    ) as string,
    orders: { inCluster: 'deleted', keptRecords: 9 },
  })
  broker.services.topics.create('orders', 1, new Map())
  produce(broker, 'orders', 3)
  const orders = { inCluster: 'replaced', same: false, equalRecords: 0 }
  expect(await diff(broker, logDir)).toMatchObject({ exitStatus: 4, orders })
})

it('refuses another cluster, and a directory that is no mirror', async () => {
  const { broker, logDir } = await mirrored()
  const other = await source()
  for (const [result, text] of [
    [await diff(other, logDir), 'is a mirror of the cluster'],
    [await diff(broker, broker.logs.root), 'only the directory of one mirror'],
    [await diff(broker, logDir, '--topic', '__consumer_offsets'), 'is no copy'],
  ] as const) {
    expect(result.json.error?.message).toContain(text)
    expect(result.exitStatus).toBe(2)
  }
})

it('reports damage in the mirror, and a partition that it has lost', async () => {
  const { broker, logDir } = await mirrored()
  const copy = temporaryDir()
  cpSync(logDir, copy, { recursive: true })
  flipLastByte(join(logDir, FIRST_LOG))
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 3,
    stdout: expect.stringContaining('Damaged in the mirror: orders-0') as string,
    orders: { same: false, equalRecords: 6, newRecords: 0, damage: [{ firstOffset: 6 }] },
  })
  rmSync(join(copy, 'orders-0'), { recursive: true })
  const json = { missing: ['orders-0'], uncopied: [] }
  expect(await diff(broker, copy)).toMatchObject({ exitStatus: 4, json })
})

it('blames the cluster for a damaged batch that it serves', async () => {
  const { broker, logDir } = await mirrored()
  flipLastByte(join(broker.logs.root, FIRST_LOG))
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 3,
    orders: {
      error: { message: expect.stringContaining('returns a damaged batch of orders-0') as string },
    },
  })
})

it.each([
  ['other', 'READ'],
  ['ANONYMOUS', 'DESCRIBE'],
] as const)('fails for a topic on which only %s may %s', async (user, operation) => {
  const { broker, logDir } = await mirrored(ACLS)
  await allow(broker, user, operation)
  expect(await diff(broker, logDir)).toMatchObject({
    exitStatus: 1,
    stdout: expect.stringContaining('Not compared: orders-0\n1 partition is the same') as string,
    orders: { error: { kafkaError: 'TOPIC_AUTHORIZATION_FAILED' } },
  })
})

it('needs only the ACLs of a consumer', async () => {
  const { broker, logDir } = await mirrored(ACLS)
  await allow(broker, 'ANONYMOUS', 'READ')
  expect(await diff(broker, logDir)).toMatchObject({ exitStatus: 0, stderr: '' })
})
