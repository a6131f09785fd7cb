import {
  chmodSync,
  cpSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { APIS } from '../../src/kafka/protocol/api-keys.ts'
import { ERROR_CODES } from '../../src/base/error-codes.ts'
import { API_VERSIONS_REQUEST } from '../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../src/kafka/protocol/messages/api-versions-response.ts'
import { FETCH_REQUEST } from '../../src/kafka/protocol/messages/fetch-request.ts'
import {
  FETCH_RESPONSE,
  type PartitionData,
} from '../../src/kafka/protocol/messages/fetch-response.ts'
import { METADATA_REQUEST } from '../../src/kafka/protocol/messages/metadata-request.ts'
import {
  METADATA_RESPONSE,
  type MetadataResponseTopic,
} from '../../src/kafka/protocol/messages/metadata-response.ts'
import { PRODUCE_REQUEST } from '../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../src/kafka/protocol/reader.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../src/records/batch-builder.ts'
import { startBroker, type Broker, type StartOptions } from '../../src/server/index.ts'
import { diskFileSystem, Log, logFileName } from '../../src/storage/index.ts'
import { ProducerState } from '../../src/storage/producers/producer-state.ts'
import { NodeLayout } from '../../src/kafka/internal-topics/placement/node-layout.ts'
import Read from '../../src/commands/read.ts'
import { copyFixture } from '../support/fixtures.ts'
import { runCommand } from '../support/run-command.ts'
import { threeNodes } from '../support/dirs/three-nodes.ts'
import { dirState } from '../support/dirs/state.ts'
import { RawClient } from '../support/server/raw-client.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { needLinux } from '../support/linux.ts'

const FIXTURES = fileURLToPath(new URL('../../fixtures/', import.meta.url))
const METADATA = { request: METADATA_REQUEST, response: METADATA_RESPONSE }
const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE }
const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }
const API_VERSIONS = { request: API_VERSIONS_REQUEST, response: API_VERSIONS_RESPONSE }

const opened: (() => Promise<void> | void)[] = []
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

async function mount(
  dir: string,
  options: StartOptions = {},
): Promise<{ readonly broker: Broker; readonly client: RawClient }> {
  const broker = await startBroker({ dir, readOnly: true, ...options })
  opened.push(() => broker.close())
  const client = await RawClient.connect(broker.address.port)
  opened.push(() => client.close())
  return { broker, client }
}

async function topicsOf(client: RawClient): Promise<readonly MetadataResponseTopic[]> {
  const { topics } = await client.call(METADATA, 12, {
    topics: null,
    allowAutoTopicCreation: true,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  })
  return topics
}

async function fetched(
  client: RawClient,
  topic: string,
  options: {
    readonly offset?: bigint
    readonly partition?: number
    readonly isolationLevel?: number
  } = {},
): Promise<PartitionData> {
  const { responses } = await client.call(FETCH, 12, {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1n },
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 50_000_000,
    isolationLevel: options.isolationLevel ?? 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [
      {
        topic,
        topicId: ZERO_UUID,
        partitions: [
          {
            partition: options.partition ?? 0,
            currentLeaderEpoch: -1,
            fetchOffset: options.offset ?? 0n,
            lastFetchedEpoch: -1,
            logStartOffset: -1n,
            partitionMaxBytes: 50_000_000,
            replicaDirectoryId: ZERO_UUID,
            highWatermark: 0x7fffffffffffffffn,
          },
        ],
      },
    ],
    forgottenTopicsData: [],
    rackId: '',
  })
  return responses[0]?.partitions[0] ?? expect.fail('no answer')
}

function bytesOf({ records }: PartitionData): Buffer {
  return Buffer.isBuffer(records) ? records : expect.fail('no records')
}

/** The bytes of all segments, one after the other. */
function logBytes(dir: string): Buffer {
  const logs = readdirSync(dir)
    .filter((name) => name.endsWith('.log'))
    .sort()
  return Buffer.concat(logs.map((name) => readFileSync(join(dir, name))))
}

/** Reads all of a partition, as a consumer does: fetch by fetch. */
async function consume(
  client: RawClient,
  topic: string,
  from: bigint,
): Promise<{ readonly bytes: Buffer; readonly highWatermark: bigint }> {
  const pieces: Buffer[] = []
  for (let offset = from; ;) {
    const answer = await fetched(client, topic, { offset })
    expect(answer.errorCode).toBe(0)
    const bytes = bytesOf(answer)
    if (bytes.length === 0)
      return { bytes: Buffer.concat(pieces), highWatermark: answer.highWatermark }
    pieces.push(bytes)
    for (let at = 0; at < bytes.length; at += 12 + bytes.readInt32BE(at + 8)) {
      const isLegacy = (bytes[at + 16] ?? 0) < 2
      const base = bytes.readBigInt64BE(at)
      offset = isLegacy ? base + 1n : base + BigInt(bytes.readInt32BE(at + 23)) + 1n
    }
  }
}

describe('a log directory of a real broker', () => {
  it('serves all its topics, ids and bytes, and nothing in it changes', async () => {
    const dir = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0'), dir, { recursive: true, preserveTimestamps: true })
    const before = dirState(dir)
    const { broker, client } = await mount(dir)
    const topics = await topicsOf(client)
    expect(topics.map(({ name }) => name)).toContain('keyed')
    const keyed = topics.find(({ name }) => name === 'keyed')
    const stored = readFileSync(join(dir, 'keyed-0', 'partition.metadata'), 'utf8')
    expect(stored).toContain(keyed?.topicId ?? 'none')
    expect(keyed?.partitions).toHaveLength(4)
    for (const { name, partitions } of topics) {
      if (name === null || partitions.length === 0 || partitions[0]?.errorCode !== 0) continue
      const log = broker.logs.logs.get(`${name}-0`)?.log ?? expect.fail(name)
      const { bytes, highWatermark } = await consume(client, name, log.logStartOffset)
      expect(highWatermark).toBe(log.logEndOffset)
      const all = logBytes(join(dir, `${name}-0`))
      expect(bytes.equals(all.subarray(all.length - bytes.length)), name).toBe(true)
      if (log.logStartOffset === 0n) expect(bytes.length, name).toBe(all.length)
    }
    await broker.close()
    expect(dirState(dir)).toEqual(before)
  })

  it('works on a read-only file system, and takes no lock', async () => {
    needLinux()
    const dir = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0'), dir, { recursive: true })
    writeFileSync(join(dir, '.lock'), '')
    const modes = (mode: number, fileMode: number): void => {
      for (const name of readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
        const path = join(dir, name)
        chmodSync(path, lstatSync(path).isDirectory() ? mode : fileMode)
      }
      chmodSync(dir, mode)
    }
    modes(0o555, 0o444)
    try {
      const before = dirState(dir)
      const { broker, client } = await mount(dir)
      const other = await mount(dir)
      expect((await consume(client, 'keyed', 0n)).bytes.length).toBeGreaterThan(1000)
      expect((await consume(other.client, 'keyed', 0n)).bytes.length).toBeGreaterThan(1000)
      await broker.close()
      expect(dirState(dir)).toEqual(before)
    } finally {
      modes(0o755, 0o644)
    }
  })
})

describe('a mount', () => {
  it('refuses Produce, and does not serve other writing apis', async () => {
    const dir = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0', 'keyed-0'), join(dir, 'keyed-0'), { recursive: true })
    const { client } = await mount(dir)
    const builder = new BatchBuilder()
    builder.append(0n, { key: null, value: null })
    const { responses } = await client.call(PRODUCE, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 1000,
      topicData: [
        {
          name: 'keyed',
          topicId: ZERO_UUID,
          partitionData: [{ index: 0, records: builder.build() ?? null }],
        },
      ],
    })
    expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(ERROR_CODES.POLICY_VIOLATION)
    const { apiKeys } = await client.call(API_VERSIONS, 3, {
      clientSoftwareName: 'raw',
      clientSoftwareVersion: '1',
      clusterId: null,
      nodeId: -1,
    })
    const namesOf = (keys: typeof apiKeys): string[] =>
      Object.values(APIS)
        .filter(({ key }) => keys.some(({ apiKey }) => apiKey === key))
        .map(({ name }) => name)
    const writing = await startBroker()
    opened.push(() => writing.close())
    const other = await RawClient.connect(writing.address.port)
    opened.push(() => other.close())
    const all = await other.call(API_VERSIONS, 3, {
      clientSoftwareName: 'raw',
      clientSoftwareVersion: '1',
      clusterId: null,
      nodeId: -1,
    })
    const notServed = namesOf(all.apiKeys).filter((name) => !namesOf(apiKeys).includes(name))
    expect(notServed.sort()).toEqual([
      'AddOffsetsToTxn',
      'AddPartitionsToTxn',
      'AlterClientQuotas',
      'AlterConfigs',
      'AlterPartitionReassignments',
      'AlterReplicaLogDirs',
      'AlterUserScramCredentials',
      'CreateAcls',
      'CreateDelegationToken',
      'CreatePartitions',
      'CreateTopics',
      'DeleteAcls',
      'DeleteRecords',
      'DeleteTopics',
      'ElectLeaders',
      'EndTxn',
      'ExpireDelegationToken',
      'IncrementalAlterConfigs',
      'RenewDelegationToken',
      'ShareAcknowledge',
      'ShareFetch',
      'ShareGroupHeartbeat',
      'TxnOffsetCommit',
      'UnregisterBroker',
      'UpdateFeatures',
      'WriteTxnMarkers',
    ])
    const { topics } = await client.call(METADATA, 12, {
      topics: [{ name: 'new', topicId: ZERO_UUID }],
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    expect(topics[0]?.errorCode).toBe(ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION)
  })

  it('of a directory with one partition and nothing else', async () => {
    const dir = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0', 'orders-zstd-0'), join(dir, 'orders-zstd-0'), {
      recursive: true,
    })
    const { client } = await mount(dir)
    expect((await topicsOf(client)).map(({ name }) => name)).toEqual(['orders-zstd'])
    const { bytes } = await consume(client, 'orders-zstd', 0n)
    expect(bytes.equals(logBytes(join(dir, 'orders-zstd-0')))).toBe(true)
  })

  it('serves old messages as they are stored', async () => {
    const names = readdirSync(join(FIXTURES, 'legacy')).filter((name) => /^v[01]-/.test(name))
    expect(names.length).toBeGreaterThan(5)
    const { broker, client } = await mount(join(FIXTURES, 'legacy'))
    for (const name of names) {
      const topic = name.slice(0, -2)
      const log = broker.logs.logs.get(name)?.log ?? expect.fail(name)
      const answer = await fetched(client, topic, { offset: log.logStartOffset })
      expect(answer).toMatchObject({ errorCode: 0, highWatermark: log.logEndOffset })
      const { bytes } = await consume(client, topic, log.logStartOffset)
      const all = logBytes(join(FIXTURES, 'legacy', name))
      expect(bytes.equals(all.subarray(0, bytes.length)), name).toBe(true)
      expect(bytes.length, name).toBe(all.length)
    }
  })

  it('serves what is whole before the torn end of a crashed directory', async () => {
    const dir = temporaryDir()
    const log = Log.open(join(dir, 'orders-0'))
    for (let i = 0; i < 5; i++) {
      const builder = new BatchBuilder()
      builder.append(BigInt(i), { key: null, value: Buffer.alloc(500, i) })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    log.close()
    const [file = ''] = readdirSync(join(dir, 'orders-0')).filter((name) => name.endsWith('.log'))
    const path = join(dir, 'orders-0', file)
    const whole = readFileSync(path)
    truncateSync(path, whole.length - 100)
    const before = dirState(dir)
    const { broker, client } = await mount(dir)
    const { bytes, highWatermark } = await consume(client, 'orders', 0n)
    expect(highWatermark).toBe(4n)
    expect(bytes.equals(whole.subarray(0, (whole.length / 5) * 4))).toBe(true)
    await broker.close()
    expect(dirState(dir)).toEqual(before)
  })

  it.each([
    ['ends at the high watermark of the checkpoint', '2', {}, 2n],
    ['does not begin above it', '-7', {}, 0n],
    ['ends at the log end if the checkpoint is above', '99', {}, 5n],
    ['ends at the log end on request', '2', { toEnd: true }, 5n],
  ])('%s', async (_, offset, options, highWatermark) => {
    const dir = temporaryDir()
    mkdirSync(dir, { recursive: true })
    const log = Log.open(join(dir, 'orders-0'))
    for (let i = 0; i < 5; i++) {
      const builder = new BatchBuilder()
      builder.append(BigInt(i), { key: null, value: Buffer.from(`${i}`) })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    log.close()
    writeFileSync(join(dir, 'replication-offset-checkpoint'), `0\n1\norders 0 ${offset}\n`)
    const { client } = await mount(dir, options)
    const answer = await fetched(client, 'orders')
    expect(answer.highWatermark).toBe(highWatermark)
    const whole = logBytes(join(dir, 'orders-0'))
    expect(bytesOf(answer)).toEqual(whole.subarray(0, (whole.length / 5) * Number(highWatermark)))
  })

  it('ends at the checkpoint if other replicas are in sync too', async () => {
    const dir = join(threeNodes(), 'node-1')
    writeFileSync(join(dir, 'replication-offset-checkpoint'), '0\n1\nforked 0 0\n')
    expect((await fetched((await mount(dir)).client, 'forked')).highWatermark).toBe(0n)
  })

  it.each([
    [{ isr: [1] }, true],
    [{ isr: [], eligibleLeaderReplicas: [1] }, true],
    [{ isr: [2] }, false],
    [{ isr: [], eligibleLeaderReplicas: [1, 2] }, false],
  ])('of node 1 with %j has the only in-sync replica: %s', (members, isSole) => {
    const node = new NodeLayout([join(threeNodes(), 'node-1')], { fs: diskFileSystem })
    const { partitions } = node.topic('forked') ?? expect.fail('no topic')
    partitions.set(0, { ...(partitions.get(0) ?? expect.fail('no partition')), ...members })
    expect(node.isSoleInSync({ topic: 'forked', partition: 0 })).toBe(isSole)
  })

  describe('of a log that has lost a segment', () => {
    /** `orders-none-0` has segments at the offsets 0, 450 and 900. */
    function without(base: bigint): string {
      const dir = copyFixture('broker-4.1.0')
      rmSync(join(dir, 'orders-none-0', logFileName(base)))
      return dir
    }
    const count = ({ bootstrapServers }: Broker) =>
      runCommand(Read, ['-b', bootstrapServers.join(), '-t', 'orders-none', '--count'])

    it.each([0n, 450n])('fails the fetches of the offsets from %d on', async (base) => {
      const onTaskFailure = vi.fn()
      const { broker, client } = await mount(without(base), { onTaskFailure })
      const codeAt = async (offset: bigint) =>
        (await fetched(client, 'orders-none', { offset })).errorCode
      expect(await codeAt(base)).toBe(ERROR_CODES.CORRUPT_MESSAGE)
      expect(await codeAt(base + 449n)).toBe(ERROR_CODES.CORRUPT_MESSAGE)
      expect(await codeAt(base + 450n)).toBe(ERROR_CODES.NONE)
      expect((await count(broker)).exitStatus).not.toBe(0)
      expect(onTaskFailure).toHaveBeenCalledOnce()
      expect(String(onTaskFailure.mock.calls[0])).toMatch(
        /offsets \d+ to \d+ are lost.*--accept-loss/,
      )
    })

    it.each([0n, 450n])('passes the offsets from %d on if the loss is accepted', async (base) => {
      const { broker } = await mount(without(base), { acceptLoss: true })
      expect(await count(broker)).toMatchObject({ exitStatus: 0, stdout: '1550\n' })
    })
  })

  it('of a missing directory is an error, and creates nothing', async () => {
    const dir = join(temporaryDir(), 'none')
    await expect(startBroker({ dir, readOnly: true })).rejects.toThrow('ENOENT')
    await expect(startBroker({ dir: FIXTURES, readOnly: true, topics: { a: {} } })).rejects.toThrow(
      'a read-only broker',
    )
  })
})

describe('a log without a snapshot of its producers', () => {
  const OPEN_AT = 12_000

  /** Has a transaction open after many batches. */
  function crashed(): string {
    const logDir = temporaryDir()
    const log = Log.open(join(logDir, 'orders-0'))
    const transaction = { producerId: 7n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    for (let i = 0; i <= OPEN_AT + 1; i++) {
      const builder = new BatchBuilder(i === OPEN_AT ? transaction : {})
      builder.append(BigInt(Date.now()), { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    log.abandon()
    return logDir
  }

  it.each([0, 1])(
    'is replayed in the background, and has no leader for fetches of isolation %i meanwhile',
    async (isolationLevel) => {
      const { client } = await mount(crashed())
      expect((await fetched(client, 'orders', { isolationLevel })).errorCode).toBe(
        ERROR_CODES.NOT_LEADER_OR_FOLLOWER,
      )
      await expect
        .poll(() => fetched(client, 'orders', { offset: BigInt(OPEN_AT) }))
        .toMatchObject({ errorCode: 0, lastStableOffset: BigInt(OPEN_AT) })
    },
  )

  it('is replayed in steps, which whoever cannot wait takes to their end', () => {
    const log = Log.open(join(crashed(), 'orders-0'), { readOnly: true })
    const steps = log.loadProducerState()
    for (let i = 0; i < 20; i++) expect(steps.next().done).toBe(false)
    expect(log.unreplayedOffsets).toBe(BigInt(OPEN_AT + 2))
    expect([log.lastStableOffset, log.unreplayedOffsets]).toEqual([BigInt(OPEN_AT), 0n])
    expect(steps.next().done).toBe(true)
    log.close()
  })

  it('is replayed without sorting its transactions for each of them', () => {
    const dir = join(temporaryDir(), 'orders-0')
    const written = Log.open(dir)
    for (let i = 0; i < 202; i++) {
      const producer = { producerId: BigInt(1 - (i % 2)), producerEpoch: 0 }
      const builder = new BatchBuilder({ ...producer, baseSequence: i >> 1, isTransactional: true })
      const timestamp = BigInt(Date.now())
      builder.append(timestamp, { key: null, value: null })
      written.appendAsLeader(builder.build() ?? expect.fail('no batch'))
      if (i >= 200) continue
      const end = { type: 'COMMIT', coordinatorEpoch: 0 } as const
      const marker = buildEndTransactionMarker(end, { ...producer, timestamp })
      written.appendAsLeader(marker, { origin: 'coordinator' })
    }
    written.abandon()
    const log = Log.open(dir, { readOnly: true })
    const sort = vi.spyOn(Array.prototype, 'sort')
    const { lastStableOffset } = log
    const sorts = sort.mock.calls.length
    sort.mockRestore()
    expect(lastStableOffset).toBe(400n)
    expect(sorts).toBeLessThan(10)
    log.close()
  })
})

describe('a log with a large snapshot of its producers', () => {
  it('counts them as work to do, and loads them in steps', () => {
    const dir = join(temporaryDir(), 'orders-0')
    const written = Log.open(dir)
    for (let producerId = 0n; producerId < 9000n; producerId++) {
      const builder = new BatchBuilder({ producerId, producerEpoch: 0, baseSequence: 0 })
      builder.append(BigInt(Date.now()), { key: null, value: null })
      written.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    written.close()
    const log = Log.open(dir, { readOnly: true })
    expect(log.unreplayedOffsets).toBe(9000n)
    expect([...log.loadProducerState()].length).toBeGreaterThanOrEqual(4)
    expect([log.producerState.size, log.unreplayedOffsets]).toEqual([9000, 0n])
    log.close()
  })
})

describe('a replay of many transactions of one producer', () => {
  it('begins them in steps, and keeps only those that end at the high watermark or above', () => {
    const options = { producerIdExpirationMs: 1n, now: () => 0n }
    const state = new ProducerState({ ...options, fs: diskFileSystem, dir: temporaryDir() })
    const info = state.prepareUpdate(1n, 'replication')
    const all = Array.from({ length: 5000 }, (_, i) => ({
      producerId: 1n,
      firstOffset: BigInt(2 * i),
    }))
    vi.spyOn(info, 'startedTransactions', 'get').mockReturnValue(all)
    expect([...state.updateInSteps(info)]).toHaveLength(2)
    for (const txn of all) {
      state.completeTxn({ ...txn, lastOffset: txn.firstOffset + 1n, isAborted: false }, 9001n)
    }
    expect([state.ongoingCount, state.firstUnstableOffset]).toEqual([0, 9000n])
  })
})

describe('a log whose largest timestamp comes first', () => {
  it('is read to its end in steps for a search', () => {
    const dir = join(temporaryDir(), 'orders-0')
    const written = Log.open(dir)
    for (let i = 0; i < 5000; i++) {
      const builder = new BatchBuilder()
      builder.append(i === 0 ? 9n : 5n, { key: null, value: null })
      written.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    written.close()
    const log = Log.open(dir, { readOnly: true })
    expect([...log.offsetForTimestampInSteps(9n)].length).toBeGreaterThanOrEqual(4)
    expect(log.offsetForTimestamp(9n)?.offset).toBe(0n)
    log.close()
  })
})

it.each(['no', 'a sparse'])(
  'a segment with %s index is walked in the background, and all its offsets are found',
  async (index) => {
    const logDir = temporaryDir()
    const dir = join(logDir, 'orders-0')
    const log = Log.open(dir, { config: { 'index.interval.bytes': '300000' } })
    const builder = new BatchBuilder({})
    builder.append(BigInt(Date.now()), { key: null, value: null })
    const one = builder.build() ?? expect.fail('no batch')
    for (let i = 0; i < 8000; i++) log.appendAsLeader(Buffer.from(one))
    log.roll()
    log.close()
    if (index === 'no') rmSync(join(dir, '00000000000000000000.index'))
    const { client } = await mount(logDir)
    const firstAt = async (offset: bigint): Promise<bigint | number> => {
      const answer = await fetched(client, 'orders', { offset })
      return answer.errorCode === 0 ? bytesOf(answer).readBigInt64BE() : answer.errorCode
    }
    expect(await firstAt(7999n)).toBe(ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
    for (const offset of [7999n, 0n, 3999n, 999n, 1000n, 1001n, 4999n, 5000n, 7000n]) {
      await expect.poll(() => firstAt(offset)).toBe(offset)
    }
  },
)

describe('a long segment without an index', () => {
  /** Its last batch is the newest, and begins a transaction. */
  function write(logDir: string): string {
    const dir = join(logDir, 'orders-0')
    const log = Log.open(dir)
    const open = { producerId: 1n, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    for (let i = 0; i < 8000; i++) {
      const builder = new BatchBuilder(i === 7999 ? open : {})
      builder.append(BigInt(i), { key: null, value: null })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    }
    log.roll()
    log.close()
    rmSync(join(dir, '00000000000000000000.index'))
    return dir
  }

  it('is searched in steps for its largest timestamp', () => {
    const log = Log.open(write(temporaryDir()), { readOnly: true })
    expect(log.offsetForTimestamp(-3n)?.offset).toBe(7999n)
    expect([...log.offsetForTimestampInSteps(-3n)].length).toBeGreaterThanOrEqual(7)
    log.close()
  })

  it('is walked in the background up to the last stable offset', async () => {
    const logDir = temporaryDir()
    write(logDir)
    const { client } = await mount(logDir)
    const committed = (): Promise<PartitionData> => fetched(client, 'orders', { isolationLevel: 1 })
    expect((await committed()).errorCode).toBe(ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
    await expect.poll(committed).toMatchObject({ errorCode: 0, lastStableOffset: 7999n })
  })

  it('is walked in steps up to the log start, where a replay begins', async () => {
    const logDir = temporaryDir()
    const dir = write(logDir)
    rmSync(join(dir, '00000000000000008000.snapshot'))
    const log = Log.open(dir, { readOnly: true, logStartOffset: 7990n })
    expect([...log.loadProducerState()].length).toBeGreaterThanOrEqual(7)
    log.close()
    writeFileSync(join(logDir, 'log-start-offset-checkpoint'), '0\n1\norders 0 7990\n')
    const { client } = await mount(logDir)
    const atEnd = (): Promise<PartitionData> => fetched(client, 'orders', { offset: 8000n })
    expect((await atEnd()).errorCode).toBe(ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
    await expect.poll(atEnd).toMatchObject({ errorCode: 0, lastStableOffset: 7999n })
  })
})

it('a read without an index lists only the aborted transactions of its whole batches', () => {
  const dir = join(temporaryDir(), 'orders-0')
  const written = Log.open(dir)
  const producer = { producerId: 1n, producerEpoch: 0 }
  const timestamp = BigInt(Date.now())
  for (let baseSequence = 0; baseSequence <= 10_000; baseSequence++) {
    const builder = new BatchBuilder({ ...producer, baseSequence, isTransactional: true })
    builder.append(timestamp, { key: null, value: null })
    written.appendAsLeader(builder.build() ?? expect.fail('no batch'))
    const marker = buildEndTransactionMarker(
      { type: 'ABORT', coordinatorEpoch: 0 },
      { ...producer, timestamp },
    )
    written.appendAsLeader(marker, { origin: 'coordinator' })
  }
  const bytesEach = written.sizeInBytes / 10_001
  written.close()
  rmSync(join(dir, '00000000000000000000.index'))
  const log = Log.open(dir, { readOnly: true })
  // Three transactions, and all of the fourth but the end of its marker.
  const maxBytes = 4 * bytesEach - 1
  const { abortedTransactions } = log.read(10n, { maxBytes, isolation: 'read_committed' })
  expect(abortedTransactions?.map(({ firstOffset }) => firstOffset)).toEqual([10n, 12n, 14n, 16n])
  log.close()
})
