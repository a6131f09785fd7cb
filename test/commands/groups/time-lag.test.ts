/** The lag in time is the same on a running cluster and in its log directory. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { performance } from '../../../src/base/platform/timers.ts'
import Groups from '../../../src/commands/groups.ts'
import { withCluster } from '../../../src/kafka/client/cluster.ts'
import { commitGroupOffsets } from '../../../src/kafka/client/group-coordinator.ts'
import { failNext } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import { newTarget, writtenLog } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const NOW = 1000
const TOPICS = { t: { config: { 'retention.ms': '-1' } } }

/** Starts a broker whose topic `t` has the log, and a group for each offset, named like `at-03`. */
async function withLog(
  write: (log: ReturnType<typeof writtenLog>) => void,
  offsets: readonly number[],
  brokerConfig: Record<string, string> = {},
) {
  const [dir, log] = [temporaryDir(), writtenLog()]
  write(log)
  await (await newTarget({ dir, topics: TOPICS })).broker.close()
  const file = join(dir, 't-0', '00000000000000000000.log')
  writeFileSync(file, readFileSync(log.file))
  // Without the mark of a clean shutdown and its recovery points, the broker indexes the new log.
  writeFileSync(join(dir, 'recovery-point-offset-checkpoint'), '0\n0\n')
  rmSync(join(dir, '.kafka_cleanshutdown'), { force: true })
  const cluster = await newTarget({ dir, brokerConfig })
  for (const offset of offsets)
    await cluster.commit(`at-${String(offset).padStart(2, '0')}`, BigInt(offset))
  return { ...cluster, dir, file }
}

/** Returns the time of the first unread record of each group, as its `lagMs` gives it. */
async function firstUnread(...argv: string[]) {
  const run = await runCommand(Groups, [...argv, '--json', '--now', new Date(NOW).toISOString()])
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  const groups = JSON.parse(run.stdout) as { lagMs?: number; offsets: { lagMs?: number }[] }[]
  return groups.map(({ lagMs, offsets }) => {
    expect(offsets[0]?.lagMs).toBe(lagMs)
    return lagMs === undefined ? 'unknown' : lagMs === 0 ? 'none' : NOW - lagMs
  })
}

async function expectBoth(cluster: Awaited<ReturnType<typeof withLog>>, expected: unknown[]) {
  expect(await firstUnread(...cluster.flags)).toEqual(expected)
  await cluster.broker.close()
  expect(await firstUnread(cluster.dir)).toEqual(expected)
}

const plain = (log: ReturnType<typeof writtenLog>) => log.batch({ a: 10, b: 11, c: 12 })

test('the record may lie inside a batch, behind a large one, or after deleted ones', async () => {
  const cluster = await withLog(
    (log) => {
      log.batch({ a: 10, b: 12, c: 11 }, { compression: 'gzip' })
      log.batch({ ['d'.repeat(100_000)]: 13, e: 14, future: NOW + 5 })
    },
    [0, 1, 2, 4, 5, 6, 9],
  )
  await cluster.purge('1')
  await expectBoth(cluster, [12, 12, 11, 14, 'none', 'none', 'unknown'])
})

test('markers and aborted records are not unread, and those of an open transaction are', async () => {
  const cluster = await withLog(
    (log) => {
      log.batch({ aborted: 10 }, { producerId: 1n })
      log.batch({ committedLast: 11 }, { producerId: 2n })
      log.batch({ committedFirst: 12 }, { producerId: 3n })
      log.marker(3n, 'COMMIT', 13)
      log.batch({ plain: 14 })
      log.marker(1n, 'ABORT', 15)
      log.marker(2n, 'COMMIT', 16)
      log.batch({ ['aborted'.repeat(2000)]: 17 }, { producerId: 4n })
      log.marker(4n, 'ABORT', 18)
      log.batch({ open: 19 }, { producerId: 5n })
    },
    [0, 1, 2, 3, 5, 7, 9],
  )
  await expectBoth(cluster, [11, 11, 12, 14, 19, 19, 19])
})

test('a lag of only markers and aborted records is no lag in time', async () => {
  const cluster = await withLog(
    (log) => {
      log.batch({ aborted: 10 }, { producerId: 1n })
      log.marker(1n, 'ABORT', 11)
    },
    [0, 1],
  )
  await expectBoth(cluster, ['none', 'none'])
})

test('a damaged record has no age', async () => {
  const cluster = await withLog(
    (log) => {
      plain(log)
      for (const ms of [20, 21]) log.batch({ ['d'.repeat(5000)]: ms })
      log.batch({ e: 22 })
    },
    [0, 3],
  )
  const bytes = readFileSync(cluster.file)
  // The byte belongs to the first timestamp of the first batch.
  writeFileSync(cluster.file, bytes.fill(1, 34, 35))
  await expectBoth(cluster, ['unknown', 20])
})

test('a user who may only describe the topic gets no lag in time, and sends no fetch', async () => {
  const cluster = await withLog(plain, [1, 3], {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  expect(await firstUnread(...cluster.flags)).toEqual([11, 'none'])
  const acl = {
    ...{ resourceType: kafkajs.AclResourceTypes.TOPIC, resourceName: 't', host: '*' },
    ...{ principal: 'User:ANONYMOUS', operation: kafkajs.AclOperationTypes.DESCRIBE },
    resourcePatternType: kafkajs.ResourcePatternTypes.LITERAL,
    permissionType: kafkajs.AclPermissionTypes.ALLOW,
  }
  await (await adminOf(cluster.bootstrap)).createAcls({ acl: [acl] })
  const onFetch = vi.fn(() => 'pass' as const)
  cluster.broker.intercept('Fetch', onFetch)
  expect(await firstUnread(...cluster.flags)).toEqual(['unknown', 'unknown'])
  expect((await runCommand(Groups, cluster.flags)).stdout).not.toContain('behind')
  expect(onFetch).not.toHaveBeenCalled()
})

test('a fetch that fails leaves out only the lag in time', async () => {
  const cluster = await withLog(plain, [1])
  cluster.broker.intercept('Fetch', failNext(1, 'NOT_LEADER_OR_FOLLOWER'))
  expect(await firstUnread(...cluster.flags)).toEqual(['unknown'])
})

test('slow fetches end with a note', async () => {
  const cluster = await withLog(plain, [1, 2])
  onTestFinished(() => void vi.restoreAllMocks())
  cluster.broker.intercept('Fetch', () => {
    vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 6000)
    return 'pass'
  })
  const run = await runCommand(Groups, [...cluster.flags, '--json'])
  expect(run.stderr).toContain('the lag in time of some offsets is left out')
  expect((JSON.parse(run.stdout) as object[]).map((it) => 'lagMs' in it)).toEqual([true, false])
  expect(run.exitStatus).toBe(0)
})

test('the partitions of a leader share a fetch, and a group has the age of its oldest', async () => {
  const cluster = await newTarget({ topics: { t: { ...TOPICS.t, partitions: 20 } } })
  const partitions = Array.from({ length: 20 }, (_, partition) => ({
    topic: 't',
    partition,
    offset: 0n,
  }))
  await cluster.broker.seed(
    't',
    partitions.map(({ partition }) => ({ partition, value: 'v', timestamp: 100 + partition })),
  )
  await withCluster({ bootstrap: cluster.bootstrap }, async (client) => {
    for (const groupId of ['g', 'h']) await commitGroupOffsets(client, groupId, partitions)
  })
  const onFetch = vi.fn(() => 'pass' as const)
  cluster.broker.intercept('Fetch', onFetch)
  expect(await firstUnread(...cluster.flags)).toEqual([100, 100])
  expect(onFetch).toHaveBeenCalledOnce()
  expect(await firstUnread(...cluster.flags, '--topic', 't:7,9')).toEqual([107, 107])
})
