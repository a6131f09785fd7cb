import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { withCluster } from '../../../src/kafka/client/cluster.ts'
import { alterTopicConfigs } from '../../../src/kafka/client/topic-admin.ts'
import Compact from '../../../src/commands/compact.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Restore from '../../../src/commands/restore.ts'
import { startCluster } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf, numbered, put } from '../../support/follower.ts'
import {
  clusterAt,
  memberOf,
  newStateDirectory,
  newTarget,
  recordsIn,
  withoutOffsets,
} from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** No two of them fit into one batch of a restore. */
const VALUES = numbered(6, 'v', 250_000)
const EMPTY_TOPIC = { topics: { t: {} } }

/** A log directory with the values in the topic `t`, of which the group `g` has read four. */
async function backup(config: Record<string, string> = {}) {
  const dir = temporaryDir()
  const source = await newTarget({ dir, topics: { t: { config } } })
  await put(source.bootstrap, VALUES)
  await source.commit('g', 4n)
  await source.broker.close()
  return dir
}

describe('a restore that was interrupted', () => {
  test.each([
    ['CreateTopics', 1, 'close-after'],
    ['Produce', 1, 'close'],
    ['Produce', 3, 'close-after'],
    ['Fetch', 1, 'close'],
    ['IncrementalAlterConfigs', 1, 'close'],
    ['OffsetCommit', 1, 'close'],
  ] as const)('at %s %i continues', async (api, nth, fault) => {
    const dir = await backup({
      'message.timestamp.type': 'LogAppendTime',
      'retention.ms': '600000',
    })
    const target = await newTarget()
    let calls = 0
    const hook = target.broker.intercept(api, ({ body }) =>
      (body as { validateOnly?: boolean }).validateOnly !== true && ++calls >= nth ? fault : 'pass',
    )
    expect((await target.restore(dir, '--retry-timeout', '0')).exitStatus).toBe(1)
    hook.remove()
    const { exitStatus, stdout } = await target.restore(dir)
    expect(exitStatus).toBe(0)
    expect(stdout).not.toContain('Retention is off')
    expect(withoutOffsets(await target.records())).toEqual(
      withoutOffsets(await recordsIn(dir, '--topic', 't')),
    )
    expect(await target.configs()).toEqual({
      'message.timestamp.type': 'LogAppendTime',
      'retention.ms': '600000',
    })
    expect(await target.offsets()).toEqual(['g 4'])
  })
})

describe('a repeated restore', () => {
  test('leaves later records, offsets and configs as they are', async () => {
    const [dir, target] = [await backup({ 'segment.ms': '5000' }), await newTarget()]
    await target.restore(dir)
    await put(target.bootstrap, ['later'])
    await target.commit('g', 7n)
    await withCluster(target, (cluster) =>
      alterTopicConfigs(cluster, 't', { 'retention.ms': '9000000000000', 'segment.ms': null }),
    )
    expect((await target.restore(dir)).exitStatus).toBe(0)
    expect(await target.values()).toEqual([...VALUES, 'later'])
    expect([await target.offsets(), await target.configs()]).toEqual([
      ['g 7'],
      { 'retention.ms': '9000000000000' },
    ])
    expect(
      (await target.restore(dir, '--until-timestamp', '1970-01-01T00:00:00.003Z')).stderr,
    ).toContain('from offset 3 on')
  })

  test('knows its records after compaction', async () => {
    const [source, dir] = [join(FIXTURES, 'broker-4.1.0/compacted-0'), temporaryDir()]
    const first = await newTarget({ dir })
    await first.restore(source, '--config', 'internal.segment.bytes=4096')
    await first.broker.close()
    await runCommand(Compact, [join(dir, 'compacted-0')])
    const second = await newTarget({ dir })
    expect((await second.records('compacted')).length).toBeLessThan(280)
    expect((await second.restore(source)).output).toMatch(
      /compaction has removed.*Restored 0 records/s,
    )
    await withCluster(second, (cluster) =>
      alterTopicConfigs(cluster, 'compacted', { 'cleanup.policy': 'delete', 'retention.ms': '-1' }),
    )
    expect((await second.restore(source)).stderr).toContain('cannot be put between the others')
  })

  test('does not double the records that a mirror has copied again', async () => {
    const [dir, target] = [temporaryDir(), await newTarget(EMPTY_TOPIC)]
    const mirror = () => runCommand(Mirror, [dir, ...target.flags, '--once', '--keep', 'forever'])
    await put(target.bootstrap, ['a', 'b'])
    await mirror()
    await target.purge('2')
    // A restore from a copy cannot tell the mirror.
    const copy = temporaryDir()
    cpSync(dir, copy, { recursive: true })
    expect((await target.restore(copy)).stderr).toContain('a mirror copies them again')
    const hook = target.broker.intercept('DescribeConfigs', () => ({
      error: 'TOPIC_AUTHORIZATION_FAILED',
    }))
    expect((await mirror()).stderr).toMatch(/does not describe the configs of t.*records twice/s)
    hook.remove()
    expect((await target.restore(dir)).stderr).toContain('has copied the restored records of t-0')
    expect(await target.values()).toEqual(['a', 'b'])
  })
})

describe('a topic that exists', () => {
  test('is refused with other records or partitions, and the hint works', async () => {
    const dir = await backup()
    const [filled, wider] = [
      await newTarget(EMPTY_TOPIC),
      await newTarget({ topics: { t: { partitions: 2 } } }),
    ]
    await put(filled.bootstrap, ['other'])
    for (const [target, reason] of [
      [filled, 't-0 has other records'],
      [wider, 'is 2 in the cluster and 1 in the source'],
    ] as const) {
      const { exitStatus, stderr } = await target.restore(dir)
      expect([exitStatus, await target.configs(), await target.offsets()]).toEqual([2, {}, []])
      expect(stderr).toContain(reason)
      await target.restore(dir, ...(/--rename [\w=-]+/.exec(stderr)?.[0].split(' ') ?? []))
      expect([await target.values('t-restored'), await target.offsets()]).toEqual([VALUES, ['g 4']])
    }
  })

  test('is filled behind a purge, and keeps its own configs', async () => {
    const dir = await backup({ 'segment.ms': '5000', 'flush.ms': '7' })
    const target = await newTarget({
      topics: { t: { config: { 'segment.ms': '6000', 'retention.bytes': '900000' } } },
    })
    await put(target.bootstrap, numbered(10))
    await target.commit('g', 10n)
    await target.purge('10')
    expect((await target.restore(dir)).stdout).toMatch(
      /\(retention.bytes=900000\).*--add-config retention.ms=MS,retention.bytes=BYTES/s,
    )
    expect([await target.values(), await target.offsets()]).toEqual([VALUES, ['g 14']])
    expect(await target.configs()).toEqual({
      'segment.ms': '6000',
      'flush.ms': '7',
      'retention.bytes': '-1',
      'retention.ms': '-1',
    })
  })

  test('may have an offset of an earlier topic, which is replaced', async () => {
    const [dir, target] = [await backup(), await newTarget(EMPTY_TOPIC)]
    await target.commit('g', 7n)
    await target.restore(dir)
    expect(await target.offsets()).toEqual(['g 4'])
  })

  test('fails when another producer writes to it, and no group is moved', async () => {
    const [dir, target] = [await backup(), await newTarget(EMPTY_TOPIC)]
    const hook = target.broker.intercept('Produce', async () => {
      hook.remove()
      await put(target.bootstrap, ['other'])
      return 'pass' as const
    })
    const { exitStatus, stderr } = await target.restore(dir, '--no-compare')
    expect(stderr).toContain('another producer has written to it')
    expect(stderr).not.toContain('continues')
    expect([exitStatus, await target.offsets()]).toEqual([1, []])
  })

  test('fails when it does not have the records that were sent', async () => {
    const [dir, target] = [await backup(), await newTarget(EMPTY_TOPIC)]
    const hook = target.broker.intercept('Produce', async () => {
      hook.remove()
      await withCluster(target, (cluster) =>
        alterTopicConfigs(cluster, 't', { 'message.timestamp.type': 'LogAppendTime' }),
      )
      return 'pass' as const
    })
    expect((await target.restore(dir)).stderr).toContain('t-0 differs from the source at offset 0')
  })
})

test('a group with members is left alone until they have stopped', async () => {
  const [dir, target] = [await backup(), await newTarget(EMPTY_TOPIC)]
  const member = await memberOf('g', target.bootstrap)
  const { exitStatus, stdout, stderr } = await target.restore(dir, '--json')
  expect(JSON.parse(stdout)).toMatchObject({
    executed: true,
    offsets: [{ offset: 4, outcome: 'has-members' }],
  })
  expect(stderr).toContain('the group g has members')
  expect([exitStatus, (await target.restore(dir, '--no-groups')).exitStatus]).toEqual([1, 0])
  await member.disconnect()
  expect((await target.restore(dir)).exitStatus).toBe(0)
  expect([await target.values(), await target.offsets()]).toEqual([VALUES, ['g 4']])
})

test('nothing is written by a dry run, after a no, or with a flag that does not fit', async () => {
  const [dir, target] = [await backup(), await newTarget()]
  for (const [flags, status, text] of [
    ['--dry-run', 0, 'Nothing was changed'],
    ['--replication-factor 3', 1, 'INVALID_REPLICATION_FACTOR'],
    ['--config retention.mss=1', 1, 'retention.mss'],
    ['--topic t --topic u', 2, 'no records of the topic u'],
    ['--topic __consumer_offsets', 2, 'internal topic'],
    ['--rename u=v', 2, 'not among the topics'],
    ['--rename t=a/b', 2, 'cannot have the name'],
    ['--dry-run --config retention.ms=5', 0, 'may delete the restored records'],
    ['--verbose', 2, '--verbose'],
  ] as const) {
    const { exitStatus, output } = await target.restore(dir, ...flags.split(' '))
    expect(output).toContain(text)
    expect(exitStatus, flags).toBe(status)
  }
  expect(
    (await runCommand(Restore, [dir, ...target.flags], { terminal: true, stdin: 'n\n' }))
      .exitStatus,
  ).toBe(1)
  expect(await (await adminOf(target.bootstrap)).listTopics()).toEqual([])
})

test('a cluster takes a restore while its leader moves, and its disks restore into one broker', async () => {
  const [source, dir] = [await backup(), temporaryDir()]
  const cluster = await startCluster({ dir })
  onTestFinished(() => cluster.close())
  let produced = 0
  for (const id of [1, 2, 3]) {
    cluster.broker(id).intercept('Produce', async () => {
      if (++produced === 3) await cluster.moveLeader('t', 0)
      return 'pass' as const
    })
  }
  const flags = ['--replication-factor', '3', '--config', 'min.insync.replicas=2']
  expect(await clusterAt(cluster.bootstrapServers.join()).restore(source, ...flags)).toMatchObject({
    exitStatus: 0,
  })
  expect(cluster.isrOf('t', 0)).toHaveLength(3)
  await cluster.close()
  const single = await newTarget()
  expect((await single.restore(dir)).stderr).toContain(
    'min.insync.replicas=2 is lowered to 1 for t',
  )
  expect([await single.values(), await single.offsets()]).toEqual([VALUES, ['g 4']])
}, 60_000)

test('a mirror records the number of replicas, and a restore gives it back', async () => {
  newStateDirectory()
  const topics = { t: { replicationFactor: 2 } }
  const cluster = await startCluster({ dir: temporaryDir(), topics })
  onTestFinished(() => cluster.close())
  const { flags, restore } = clusterAt(cluster.bootstrapServers.join())
  const backup = temporaryDir()
  await succeeds(Mirror, backup, ...flags, '--once', '--keep', '30d')
  const replicasOf = async (run: Promise<{ stdout: string }>) =>
    (JSON.parse((await run).stdout) as { topics: { replicationFactor: number }[] }).topics[0]
      ?.replicationFactor
  expect(await replicasOf(restore(backup, '--rename', 't=same', '--json'))).toBe(2)
  expect(cluster.isrOf('same', 0)).toHaveLength(2)
  const given = ['--rename', 't=more', '--replication-factor', '3', '--json']
  expect(await replicasOf(restore(backup, ...given))).toBe(3)
  expect(await replicasOf((await newTarget()).restore(backup, '--json'))).toBe(1)
}, 60_000)
