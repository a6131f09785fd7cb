import { spawn } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../src/kafka/client/cluster.ts'
import { readGroupCommits, type GroupCommit } from '../../src/kafka/client/group-offsets.ts'
import { mirror, type MirrorOptions, type MirrorResult } from '../../src/mirror/mirror.ts'
import { FIND_COORDINATOR_REQUEST } from '../../src/kafka/protocol/messages/find-coordinator-request.ts'
import { FIND_COORDINATOR_RESPONSE } from '../../src/kafka/protocol/messages/find-coordinator-response.ts'
import { OFFSET_COMMIT_REQUEST } from '../../src/kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../src/kafka/protocol/messages/offset-commit-response.ts'
import { Log } from '../../src/storage/index.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { served } from '../support/server/served.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

/** A mirror of a real cluster with two brokers: its logs are those of the partitions' leaders, whatever happens to them. */
let cluster: KafkaCluster
let clients: KafkaOracle

beforeAll(async () => {
  cluster = await KafkaCluster.start(temporaryDir())
  clients = await KafkaOracle.start('KafkaClients')
}, 300_000)

afterAll(async () => {
  await clients.close()
  await cluster.kill()
})

const KAFKATS = fileURLToPath(new URL('../../bin/dev.js', import.meta.url))
const FIND_COORDINATOR = {
  request: FIND_COORDINATOR_REQUEST,
  response: FIND_COORDINATOR_RESPONSE,
  lastVersion: 5,
}
const WAIT = { timeout: 60_000, interval: 200 }

const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** Sends records to the first partition. With an outcome they are a transaction. */
async function send(
  topic: string,
  values: readonly string[],
  { compression = 'none', outcome }: { compression?: string; outcome?: 'COMMIT' | 'ABORT' } = {},
): Promise<void> {
  await clients.ask({
    cmd: 'send',
    bootstrap: cluster.bootstrap,
    producer: `${compression}/${outcome ?? ''}`,
    topic,
    compression,
    ...(outcome && { transactionalId: `${compression}/${outcome}`, outcome }),
    records: values.map((value) => ({ key: base64(`key of ${value}`), value: base64(value) })),
  })
}

const numbered = (what: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${what} ${i} `.repeat(20))

/** Size and hash of a partition's segments, by name. */
function logsOf(logDir: string, partition: string): Record<string, string> {
  const dir = join(logDir, partition)
  const names = existsSync(dir) ? readdirSync(dir).filter((name) => name.endsWith('.log')) : []
  return Object.fromEntries(
    names.sort().map((name) => {
      const bytes = readFileSync(join(dir, name))
      return [name, `${bytes.length} ${createHash('sha256').update(bytes).digest('hex')}`]
    }),
  )
}

function bytesOf(logDir: string, partition: string): number {
  const sizes = Object.values(logsOf(logDir, partition)).map((text) => parseInt(text, 10))
  return sizes.reduce((sum, size) => sum + size, 0)
}

const logDirOf = (broker: number): string => cluster.broker(broker).root

async function copyOnce(
  logDir: string,
  options: MirrorOptions = {},
): Promise<MirrorResult & { readonly notes: readonly string[] }> {
  const notes: string[] = []
  const onNote = (text: string): void => void notes.push(text)
  const target = { bootstrap: cluster.bootstrap }
  return { ...(await mirror(target, logDir, { once: true, keepMs: 0, onNote, ...options })), notes }
}

/** What all groups have committed. */
async function commitsAt(bootstrap: string): Promise<readonly GroupCommit[]> {
  const client = await Cluster.connect({ bootstrap })
  try {
    return (await readGroupCommits(client)).commits
  } finally {
    await client.close()
  }
}

async function commit(group: string, topic: string, offset: bigint): Promise<void> {
  const client = await Cluster.connect({ bootstrap: cluster.bootstrap })
  const exchange = {
    request: OFFSET_COMMIT_REQUEST,
    response: OFFSET_COMMIT_RESPONSE,
    lastVersion: 8,
  }
  const partition = {
    partitionIndex: 0,
    committedOffset: offset,
    committedLeaderEpoch: 0,
    committedMetadata: 'here',
  }
  const request = {
    groupId: group,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [{ name: topic, topicId: 'AAAAAAAAAAAAAAAAAAAAAA', partitions: [partition] }],
  }
  // Asking for the coordinator creates the topic that it leads. Only the coordinator takes the offset.
  const errors = async (): Promise<(number | undefined)[]> => {
    await client.sendToAny(FIND_COORDINATOR, { key: '', keyType: 0, coordinatorKeys: [group] })
    return Promise.all(
      cluster.brokers.map(async ({ id }) => {
        const { topics } = await client.send(id, exchange, request)
        return topics[0]?.partitions[0]?.errorCode
      }),
    )
  }
  await expect.poll(errors, WAIT).toContain(0)
  await client.close()
}

test('the logs are the leaders’, and clients read from them what the cluster has', async () => {
  await cluster.createTopic('orders', [[1, 2]], { 'segment.bytes': '1048576' })
  await cluster.createTopic('payments', [[2, 1]])
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
    await send('orders', numbered(compression, 40), { compression })
    await send('payments', numbered(compression, 10), { compression, outcome: 'COMMIT' })
    await send('payments', numbered('nothing', 5), { compression, outcome: 'ABORT' })
  }
  await commit('billing', 'orders', 17n)
  const logDir = temporaryDir()
  const { notes, groups } = await copyOnce(logDir)
  expect([notes, groups]).toEqual([[], 1])
  expect(logsOf(logDir, 'orders-0')).toEqual(logsOf(logDirOf(1), 'orders-0'))
  expect(logsOf(logDir, 'payments-0')).toEqual(logsOf(logDirOf(2), 'payments-0'))

  const { address } = await served({ dir: logDir, readOnly: true })
  const copy = `127.0.0.1:${address.port}`
  for (const topic of ['orders', 'payments']) {
    const question = { cmd: 'consume', topic, isolation: 'read_committed' }
    const theirs = await clients.ask({ ...question, bootstrap: cluster.bootstrap })
    const ours = await clients.ask({ ...question, bootstrap: copy })
    expect(ours).toEqual(theirs)
    expect((ours['records'] as unknown[]).length).toBe(topic === 'orders' ? 200 : 50)
  }
  expect(await commitsAt(copy)).toEqual(await commitsAt(cluster.bootstrap))
})

test('Kafka’s own topics are copied as they are, and have the groups’ offsets', async () => {
  const logDir = temporaryDir()
  const { notes } = await copyOnce(logDir, { internal: true })
  expect(notes).toEqual([])
  for (const partition of ['__consumer_offsets-0', '__transaction_state-0']) {
    const copy = logsOf(logDir, partition)
    expect([logDirOf(1), logDirOf(2)].map((dir) => logsOf(dir, partition))).toContainEqual(copy)
  }
  const { address } = await served({ dir: logDir, readOnly: true })
  const copied = await commitsAt(`127.0.0.1:${address.port}`)
  expect(copied).toMatchObject([{ group: 'billing', topic: 'orders', offset: 17n }])
})

test('a mirror that is killed continues where it was, and keeps its rate', async () => {
  await cluster.createTopic('large', [[1, 2]], { 'segment.bytes': '1048576' })
  await send('large', Array<string>(80).fill('x'.repeat(30_000)))
  const total = bytesOf(logDirOf(1), 'large-0')
  const logDir = temporaryDir()
  const copied = (): number => bytesOf(logDir, 'large-0')
  const argv = [KAFKATS, 'mirror', logDir, '--keep=0', '--bootstrap-server', cluster.bootstrap]
  const killed = spawn(process.execPath, [...argv, '--topic', 'large', '--rate', '500KiB'])
  // The first answer comes at once, each later one after the time that the one before it takes.
  await expect.poll(copied, { ...WAIT, interval: 20 }).toBeGreaterThan(0)
  const startedAt = Date.now()
  await expect.poll(copied, { ...WAIT, interval: 20 }).toBeGreaterThan(1_200_000)
  expect(Date.now() - startedAt).toBeGreaterThan(1000)
  killed.kill('SIGKILL')
  await once(killed, 'exit')
  expect(copied()).toBeLessThan(total)
  const { notes, bytes } = await copyOnce(logDir, { topics: ['large'] })
  expect(notes).toEqual([])
  expect(bytes).toBeLessThan(total)
  expect(logsOf(logDir, 'large-0')).toEqual(logsOf(logDirOf(1), 'large-0'))
})

test('a mirror that runs follows new leaders, and keeps what an unclean election loses', async () => {
  const unclean = { 'unclean.leader.election.enable': 'true' }
  await cluster.createTopic('moving', [[1, 2]], unclean)
  await send('moving', numbered('before', 30))
  const logDir = temporaryDir()
  const stop = new AbortController()
  const running = copyOnce(logDir, { once: false, topics: ['moving'], signal: stop.signal })
  const isLike = async (broker: number): Promise<void> => {
    const theirs = logsOf(logDirOf(broker), 'moving-0')
    await expect.poll(() => logsOf(logDir, 'moving-0'), WAIT).toEqual(theirs)
  }
  await isLike(1)

  await cluster.broker(1).kill()
  await send('moving', numbered('led by 2', 20))
  await isLike(2)
  await cluster.broker(1).start()
  await expect
    .poll(() => logsOf(logDirOf(1), 'moving-0'), WAIT)
    .toEqual(logsOf(logDirOf(2), 'moving-0'))

  // What only broker 1 has, and the mirror.
  await cluster.broker(2).stop()
  await send('moving', numbered('only at 1', 20))
  await isLike(1)
  await cluster.broker(1).kill()
  await cluster.broker(2).start()
  await send('moving', numbered('led by 2 again', 3))
  await isLike(2)
  await cluster.broker(1).start()
  await expect.poll(() => logsOf(logDirOf(1), 'moving-0'), WAIT).toEqual(logsOf(logDir, 'moving-0'))

  stop.abort()
  const { notes } = await running
  expect(notes).toContainEqual(
    expect.stringMatching(
      /lost offsets 50 to 69 of moving-0; the mirror keeps them in \S+-stray, /,
    ),
  )
  const aside = readdirSync(logDir).find((name) => name.endsWith('-stray')) ?? ''
  const kept = Log.open(join(logDir, aside), { readOnly: true })
  expect(kept.logEndOffset).toBe(70n)
  kept.close()
}, 400_000)
