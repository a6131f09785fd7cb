import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { type Broker, type Intervention, startBroker } from '../../../src/server/index.ts'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf, follow, numbered, put } from '../../support/follower.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { runCommand } from '../../support/run-command.ts'
import { needLinux } from '../../support/linux.ts'
import { served } from '../../support/server/served.ts'
import { succeeds } from '../../support/succeeds.ts'

const brokerConfig = { 'log.retention.ms': '-1' }
/** More than one response holds. */
const LARGE = numbered(12, 'old', 500_000)

async function start(partitions = 1) {
  const broker = await startBroker({ brokerConfig, topics: { t: { partitions } } })
  onTestFinished(() => broker.close())
  return { broker, at: broker.bootstrapServers.join() }
}

async function read(at: string, ...argv: string[]) {
  const run = await runCommand(Read, [...topicAt(at), '--template', '%s\\n', ...argv])
  return { ...run, values: run.stdout.split('\n').slice(0, -1) }
}

const topicAt = (at: string) => ['--bootstrap-server', at, '--topic', 't']

function maxAge(ms: number) {
  const file = join(temporaryDir(), 'client.properties')
  writeFileSync(file, `metadata.max.age.ms=${ms}\n`)
  return ['--command-config', file]
}

function beforeFetch(broker: Broker, nth: number, work: () => Promise<Intervention<'Fetch'>>) {
  let count = 0
  broker.intercept('Fetch', () => (++count === nth ? work() : 'pass'))
}

async function createAgain(at: string, values: string[]) {
  const admin = await adminOf(at)
  await admin.deleteTopics({ topics: ['t'] })
  await admin.createTopics({ topics: [{ topic: 't', numPartitions: 1 }] })
  await put(at, values)
  return 'pass' as const
}

async function deleteBefore(at: string, offset: string, partition = 0) {
  const admin = await adminOf(at)
  // kafkajs loads the metadata only here.
  await admin.fetchTopicOffsets('t')
  await admin.deleteTopicRecords({ topic: 't', partitions: [{ partition, offset }] })
  return 'pass' as const
}

describe('a table beside a compaction', () => {
  const KEYS = numbered(20, 'k')
  const rowsOf = (value: string, keys = KEYS) => keys.map((key) => ({ key, value }))

  async function compacted() {
    const config = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
    const broker = await served({
      config,
      brokerConfig: { 'log.cleaner.enable': 'false' },
      topics: { t: {}, copy: {} },
    })
    const { logs } = broker.services
    const log = logs.logs.get('t-0')?.log ?? expect.fail('no log')
    const update = async (value: string, keys = KEYS) => {
      await broker.seed('t', rowsOf(value, keys))
      log.roll()
      while (log.pending !== undefined) await log.pending
      await runInBackground(logs.cleanDirtyInSteps())
      return 'pass' as const
    }
    await update('oldest')
    await update('old')
    expect(await broker.records('t')).toHaveLength(KEYS.length)
    return { broker, update, at: broker.bootstrapServers.join() }
  }

  it.each([[KEYS], [KEYS.slice(5, 6)]])(
    'has the keys that are replaced before their first read',
    async (keys) => {
      const { broker, update, at } = await compacted()
      beforeFetch(broker, 1, () => update('new', keys))
      const { values, exitStatus, stderr } = await read(at, '--latest-per-key')
      expect([exitStatus, stderr]).toEqual([0, ''])
      expect(values.sort()).toEqual(KEYS.map((key) => (keys.includes(key) ? 'new' : 'old')).sort())
    },
  )

  it('has them in a copy too', async () => {
    const { broker, update, at } = await compacted()
    beforeFetch(broker, 1, () => update('new'))
    await succeeds(
      Copy,
      '--bootstrap-server',
      at,
      '--from-topic=t',
      '--topic=copy',
      '--latest-per-key',
    )
    expect(await broker.records('copy')).toHaveLength(KEYS.length)
  })

  it.each([[KEYS], [KEYS.slice(0, 1)], [KEYS.slice(5, 6)], [KEYS.slice(-1)]])(
    'fails if a chosen record is replaced before its second read',
    async (keys) => {
      const { broker, update, at } = await compacted()
      beforeFetch(broker, 2, () => update('new', keys))
      const { exitStatus, stderr } = await read(at, '--latest-per-key')
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('the table may lack keys')])
    },
  )

  it('ends although a topic with an idle cleaner grows at each request', async () => {
    const { broker, at } = await compacted()
    broker.intercept('ListOffsets', () => broker.seed('t', rowsOf('busy')).then(() => 'pass'))
    const { values, exitStatus } = await read(at, '--latest-per-key')
    expect([exitStatus, values]).toEqual([0, KEYS.map(() => 'busy')])
  })

  it('fails if the cleaner outruns it every time', async () => {
    const { broker, update, at } = await compacted()
    broker.intercept('Fetch', () => update('newer'))
    expect((await read(at, '--latest-per-key')).exitStatus).toBe(1)
  })
})

describe('reading to the end', () => {
  // The start, the high watermark and the last stable offset each take one request for all partitions.
  it.each([
    [[], 3],
    [['--isolation=read_uncommitted'], 2],
  ])(
    'takes one fetch for 50 small partitions, and prints them in turn: %j',
    async (flags, listings) => {
      const { broker, at } = await start(50)
      await put(at, numbered(100))
      const seen = [
        broker.intercept('Fetch', () => 'pass'),
        broker.intercept('ListOffsets', () => 'pass'),
      ]
      expect((await read(at, ...maxAge(3_600_000), ...flags)).values).toEqual(
        numbered(50).flatMap((n) => [n, String(Number(n) + 50)]),
      )
      expect(seen.map(({ calls }) => calls)).toEqual([1, listings])
    },
  )

  it('takes a new end for a partition whose turn comes late', async () => {
    const { broker, at } = await start(2)
    await put(at, ['a', 'b'])
    beforeFetch(broker, 1, () => put(at, ['c', 'd']).then(() => 'pass'))
    expect((await read(at, ...maxAge(0))).values).toEqual(['a', 'b', 'd'])
  })

  it('merges partitions whose batches are larger than their share of a response', async () => {
    const { at } = await start(30)
    const values = numbered(60, '', 200_000)
    await put(at, values)
    expect(await read(at, '--merge', 'time')).toMatchObject({ values, exitStatus: 0 })
  })

  it.each([Read, Export])('fails if the topic is created again: %o', async (command) => {
    const { broker, at } = await start()
    await put(at, LARGE)
    beforeFetch(broker, 2, () => createAgain(at, numbered(12, 'new', 500_000)))
    const { exitStatus, stdout, stderr } = await runCommand(command, topicAt(at))
    expect([exitStatus, stdout.includes('new')]).toEqual([1, false])
    expect(stderr).toContain('was deleted and created again')
  })

  it('begins at a log start that has moved before the first fetch', async () => {
    const { broker, at } = await start()
    await put(at, numbered(4))
    beforeFetch(broker, 1, () => deleteBefore(at, '2'))
    expect(await read(at)).toMatchObject({ values: ['2', '3'], exitStatus: 0 })
  })

  it('begins at a log start that has moved while an earlier partition was read', async () => {
    const { broker, at } = await start(2)
    await put(at, LARGE, 0)
    await put(at, LARGE, 1)
    beforeFetch(broker, 2, () => deleteBefore(at, '11', 1))
    const { values, exitStatus, stderr } = await read(at)
    expect([values.length, exitStatus, stderr]).toEqual([13, 0, ''])
  })

  it('fails if records are deleted in the middle', async () => {
    const { broker, at } = await start()
    await put(at, LARGE)
    beforeFetch(broker, 2, () => deleteBefore(at, '11'))
    const { exitStatus, stderr } = await read(at)
    expect(exitStatus).toBe(1)
    expect(stderr).toContain('offsets 8 to 10 of t-0 were deleted before they were read')
  })
})

describe('--follow', () => {
  it('prints what is there by time, and then asks for all partitions in each fetch', async () => {
    const { broker, at } = await start(50)
    await put(at, numbered(70))
    const sizes = new Set<unknown>()
    broker.intercept('Fetch', ({ body }) => {
      sizes.add(body.topics[0]?.partitions.length)
      return 'pass'
    })
    const reader = follow(at)
    await expect.poll(reader.values).toEqual(numbered(70))
    await put(at, ['late'], 49)
    await expect.poll(reader.values).toEqual([...numbered(70), 'late'])
    expect([...sizes]).toEqual([50])
  })

  it('prints, and ends at a signal, although no fetch is ever empty', async () => {
    needLinux()
    const { broker, at } = await start()
    broker.intercept('Fetch', () => put(at, ['tick']).then(() => 'pass' as const))
    const reader = follow(at)
    await expect.poll(reader.values).toContain('tick')
    reader.child.kill('SIGINT')
    expect(await reader.ended).toEqual([0, null])
  })

  it('prints what it has, and ends at a signal, while a fetch fails', async () => {
    needLinux()
    const { broker, at } = await start()
    await put(at, ['first', ...LARGE])
    let count = 0
    broker.intercept('Fetch', () => (++count === 1 ? 'pass' : 'close'))
    const reader = follow(at, '--value-regex', 'first', '--retry-timeout', '3600')
    await expect.poll(reader.values).toEqual(['first'])
    reader.child.kill('SIGTERM')
    expect(await reader.ended).toEqual([0, null])
  })

  it('ends at a signal although nothing reads its output', async () => {
    needLinux()
    const { at } = await start()
    await put(at, LARGE)
    const { child } = follow(at)
    await once(child.stdout, 'data')
    child.stdout.pause()
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([null, 'SIGTERM'])
  })

  it('reads a new partition from its start', async () => {
    needLinux()
    const { at } = await start()
    await put(at, ['old', 'last'])
    const reader = follow(at, '--last', '1', ...maxAge(100))
    await expect.poll(reader.values).toEqual(['last'])
    reader.child.kill('SIGSTOP')
    await (await adminOf(at)).createPartitions({ topicPartitions: [{ topic: 't', count: 2 }] })
    await put(at, ['a', 'b'], 1)
    reader.child.kill('SIGCONT')
    await expect.poll(reader.values).toEqual(['last', 'a', 'b'])
    expect(reader.stderr()).toBe('')
  })

  it('fails if the topic is created again', async () => {
    const { at } = await start()
    await put(at, ['old'])
    const reader = follow(at)
    await expect.poll(reader.values).toEqual(['old'])
    await createAgain(at, ['a', 'b'])
    expect([await reader.ended, reader.values()]).toEqual([[1, null], ['old']])
    expect(reader.stderr()).toContain('was deleted and created again')
  })

  it('notes records that were deleted before they were read', async () => {
    const { broker, at } = await start()
    await put(at, numbered(4))
    beforeFetch(broker, 1, () => deleteBefore(at, '3'))
    const reader = follow(at)
    await expect.poll(reader.values).toEqual(['3'])
    await expect.poll(reader.stderr).toContain('offsets 0 to 2 of t-0 were deleted')
  })

  it.each([1, 4])('continues where a new leader with %i other records differs', async (count) => {
    needLinux()
    const config = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    const topics = { t: { replicationFactor: 2, config } }
    const cluster = await clusterOf({ brokers: 2, brokerConfig, topics })
    const at = cluster.bootstrapServers.join()
    const first = cluster.leaderOf('t', 0) ?? 0
    await put(at, ['shared'])
    await cluster.stop(3 - first)
    await put(at, numbered(2, 'lost'))
    const reader = follow(at, '--last', '1')
    await expect.poll(reader.values).toEqual(['lost1'])
    reader.child.kill('SIGSTOP')
    await cluster.kill(first)
    await cluster.start(3 - first)
    await put(at, numbered(count, 'kept'))
    reader.child.kill('SIGCONT')
    await expect.poll(reader.values).toEqual(['lost1', ...numbered(count, 'kept')])
    await expect.poll(reader.stderr).toContain('t-0 was truncated; reading continues at offset 1')
  })

  it('goes on with the other partitions while one has no leader', async () => {
    const topics = { t: { partitions: 2, replicationFactor: 1 } }
    const cluster = await clusterOf({ brokers: 2, brokerConfig, topics })
    const at = cluster.bootstrapServers.join()
    await put(at, ['a', 'b'])
    const reader = follow(at, '--retry-timeout', '3600')
    await expect.poll(reader.values).toEqual(['a', 'b'])
    await cluster.kill(cluster.leaderOf('t', 0) ?? 0)
    await put(at, ['c'], 1)
    await expect.poll(reader.values).toEqual(['a', 'b', 'c'])
  })
})

describe('appending', () => {
  it('sends a batch of each partition in one request', async () => {
    const { broker, at } = await start(24)
    const requests = broker.intercept('Produce', () => 'pass')
    await put(at, numbered(240))
    expect(requests.calls).toBe(10)
  })

  it.each(['close', 'close-after', { error: 'NOT_LEADER_OR_FOLLOWER' }] as const)(
    'keeps each record once and in order if requests in flight meet %j',
    async (fault) => {
      const { broker, at } = await start(3)
      let count = 0
      broker.intercept('Produce', () => (count++ % 11 === 0 ? fault : 'pass'))
      await put(at, numbered(90))
      expect((await read(at, '--merge', 'offset')).values).toEqual(numbered(90))
    },
  )

  it.each([0, 1, 7])('appends nothing after the refused batch number %i', async (count) => {
    const { at } = await start()
    const values = [...numbered(count), 'x'.repeat(2_000_000), ...numbered(9)]
    await expect(put(at, values)).rejects.toMatchObject({ kafkaError: 'MESSAGE_TOO_LARGE' })
    expect((await read(at)).values).toEqual(numbered(count))
  })
})
