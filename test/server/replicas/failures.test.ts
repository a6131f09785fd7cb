import { once } from 'node:events'
import fs, {
  copyFileSync,
  existsSync,
  linkSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { performance } from '../../../src/base/platform/timers.ts'
import { readResponse } from '../../../src/kafka/protocol/frame.ts'
import { ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/alter-configs-request.ts'
import { ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-configs-response.ts'
import { CREATE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/create-topics-response.ts'
import {
  FETCH_REQUEST,
  type FetchRequest,
} from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { DELETE_RECORDS_REQUEST } from '../../../src/kafka/protocol/messages/delete-records-request.ts'
import { DELETE_RECORDS_RESPONSE } from '../../../src/kafka/protocol/messages/delete-records-response.ts'
import { LIST_OFFSETS_REQUEST } from '../../../src/kafka/protocol/messages/list-offsets-request.ts'
import { LIST_OFFSETS_RESPONSE } from '../../../src/kafka/protocol/messages/list-offsets-response.ts'
import { METADATA_REQUEST } from '../../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import { PRODUCE_REQUEST } from '../../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { DecompressedOutput } from '../../../src/records/decompressed-output.ts'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import type { Log, LogManager } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import type { RawClient } from '../../support/server/raw-client.ts'
import { connected, served } from '../../support/server/served.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { deleteTopic } from '../../support/whole-steps.ts'

const CREATE = { request: CREATE_TOPICS_REQUEST, response: CREATE_TOPICS_RESPONSE }
const ALTER = { request: ALTER_CONFIGS_REQUEST, response: ALTER_CONFIGS_RESPONSE }
const FETCH = { request: FETCH_REQUEST, response: FETCH_RESPONSE }
const LIST_OFFSETS = { request: LIST_OFFSETS_REQUEST, response: LIST_OFFSETS_RESPONSE }
const DELETE_RECORDS = { request: DELETE_RECORDS_REQUEST, response: DELETE_RECORDS_RESPONSE }
const METADATA = { request: METADATA_REQUEST, response: METADATA_RESPONSE }
const PRODUCE = { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE }

/** More than the buffers of a connection take. */
const COUNT = 30
const VALUE_BYTES = 700_000

async function create(client: RawClient, name: string, partitions = 1): Promise<number> {
  const { topics } = await client.call(CREATE, 5, {
    topics: [
      { name, numPartitions: partitions, replicationFactor: 1, assignments: [], configs: [] },
    ],
    timeoutMs: 1000,
    validateOnly: false,
  })
  return topics[0]?.errorCode ?? expect.fail('no answer')
}

function batchOf(value: Buffer): Buffer {
  const builder = new BatchBuilder({})
  builder.append(BigInt(Date.now()), { key: Buffer.from('k'), value })
  return builder.build() ?? expect.fail('no batch')
}

async function produce(client: RawClient, value: Buffer, topic = 'orders'): Promise<number> {
  const { responses } = await client.call(PRODUCE, 8, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 1000,
    topicData: [
      {
        name: topic,
        topicId: ZERO_UUID,
        partitionData: [{ index: 0, records: batchOf(value) }],
      },
    ],
  })
  return responses[0]?.partitionResponses[0]?.errorCode ?? expect.fail('no answer')
}

/** All of partition 0, without a session. */
function fetchOf(topic: string): FetchRequest {
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1n },
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 50_000_000,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [
      {
        topic,
        topicId: ZERO_UUID,
        partitions: [
          {
            partition: 0,
            currentLeaderEpoch: -1,
            fetchOffset: 0n,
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
  }
}

function logOf(broker: Broker, name: string): Log {
  return broker.services.logs.logs.get(name)?.log ?? expect.fail(`no ${name}`)
}

describe('a topic whose directory cannot be created', () => {
  it('fails alone, and the other topics of the request are created', async () => {
    const broker = await served()
    const client = await connected(broker)
    writeFileSync(join(broker.services.logs.root, 'bad-1'), 'in the way')
    expect(await create(client, 'bad', 2)).toBe(ERROR_CODES.UNKNOWN_SERVER_ERROR)
    // Nothing of it is left, so it can be created when the cause is gone.
    expect(existsSync(join(broker.services.logs.root, 'bad-0'))).toBe(false)
    rmSync(join(broker.services.logs.root, 'bad-1'))
    expect(await create(client, 'bad', 2)).toBe(0)
    expect(await create(client, 'good')).toBe(0)
    expect(await produce(client, Buffer.from('a'), 'good')).toBe(0)
  })
})

it('nothing is written behind the end of a segment that somebody else has cut', async () => {
  const broker = await startBroker({ dir: temporaryDir(), port: 0 })
  const client = await connected(broker)
  expect(await create(client, 'orders')).toBe(0)
  expect(await produce(client, Buffer.from('a'))).toBe(0)
  const { logPath } = logOf(broker, 'orders-0').segments[0] ?? expect.fail('no segment')
  truncateSync(logPath)
  expect(await produce(client, Buffer.from('b'))).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  expect(statSync(logPath).size).toBe(0)
  // It rejects unless the partition is offline by now.
  await Promise.allSettled([broker.close()])
})

it('an older segment that somebody else has cut ends one connection, and then fails alone', async () => {
  const broker = await served({ topics: { orders: {}, other: {} } })
  const client = await connected(broker)
  for (let i = 0; i < 10; i++) await produce(client, Buffer.alloc(50_000))
  const log = logOf(broker, 'orders-0')
  log.roll()
  await log.pending
  truncateSync(log.segments[0]?.logPath ?? '', 300_000)
  const request = {
    ...fetchOf(''),
    topics: ['other', 'orders'].flatMap((name) => fetchOf(name).topics),
  }
  await expect(client.call(FETCH, 12, request)).rejects.toThrow()
  const { responses } = await (await connected(broker)).call(FETCH, 12, request)
  expect(responses.map(({ partitions }) => partitions[0]?.errorCode)).toEqual([
    0,
    ERROR_CODES.KAFKA_STORAGE_ERROR,
  ])
})

describe('a log whose write failed', () => {
  it('goes offline if its recovery would remove acknowledged records, until a start keeps a backup', async () => {
    const dir = temporaryDir()
    const onOffline = vi.fn()
    const broker = await served({ dir, topics: { orders: {} }, onOffline })
    const client = await connected(broker)
    for (const value of ['one', 'two', 'six', 'rotten', 'last'])
      expect(await produce(client, Buffer.from(value))).toBe(0)
    const log = logOf(broker, 'orders-0')
    const path = log.segments[0]?.logPath ?? ''
    const bytes = readFileSync(path)
    bytes.write('R', bytes.indexOf('rotten'))
    writeFileSync(path, bytes)
    log.failFrom(log.logEndOffset)
    runToCompletion((broker.logs as LogManager).reopenFailedInSteps(() => undefined))
    expect(statSync(path).size).toBe(bytes.length)
    expect(String(onOffline.mock.calls)).toMatch(/^orders-0,.*would remove valid records/)
    expect(await produce(client, Buffer.from('new'))).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
    await broker.close()

    const again = await served({ dir, acceptLoss: true })
    expect(logOf(again, 'orders-0').logEndOffset).toBe(3n)
    expect(readdirSync(log.dir).join()).toContain('kafkats-cut-')
  })

  it('answers KAFKA_STORAGE_ERROR, after which producers retry, and has no leader', async () => {
    const broker = await startBroker({ dir: temporaryDir(), port: 0 })
    const client = await connected(broker)
    expect(await create(client, 'orders')).toBe(0)
    expect(await produce(client, Buffer.from('a'))).toBe(0)
    rmSync(logOf(broker, 'orders-0').dir, { recursive: true })
    expect(() => logOf(broker, 'orders-0').roll()).toThrow()
    expect(await produce(client, Buffer.from('b'))).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
    const { topics } = await client.call(METADATA, 8, {
      topics: [{ name: 'orders', topicId: ZERO_UUID }],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
    expect(topics[0]?.partitions).toMatchObject([
      {
        ...{ errorCode: ERROR_CODES.LEADER_NOT_AVAILABLE, leaderId: -1 },
        ...{ isrNodes: [], offlineReplicas: [broker.services.metadata.image.nodeId] },
      },
    ])
    // A stop with a failed log is not clean, and reports it.
    await expect(broker.close()).rejects.toThrow()
  })
})

it('a partition whose writes fail is reported once, and once more when they work again', async () => {
  const reports: string[] = []
  const broker = await served({
    topics: { orders: {} },
    onWritability: (partition, failure) =>
      reports.push(`${partition}: ${failure instanceof Error ? failure.message : 'works'}`),
  })
  const client = await connected(broker)
  const full = vi.spyOn(logOf(broker, 'orders-0'), 'appendAsLeaderAsync').mockImplementation(() => {
    throw new StorageIoError('no space left')
  })
  expect(await produce(client, Buffer.from('a'))).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  expect(await produce(client, Buffer.from('a'))).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  expect(reports).toEqual(['orders-0: no space left'])
  full.mockRestore()
  expect(await produce(client, Buffer.from('a'))).toBe(0)
  expect(await produce(client, Buffer.from('a'))).toBe(0)
  expect(reports).toEqual(['orders-0: no space left', 'orders-0: works'])
})

describe('a partition directory that is removed under the broker', () => {
  it('refuses the next request', async () => {
    const broker = await startBroker({ dir: temporaryDir(), port: 0 })
    const client = await connected(broker)
    expect(await create(client, 'orders')).toBe(0)
    expect(await produce(client, Buffer.from('a'))).toBe(0)
    rmSync(logOf(broker, 'orders-0').dir, { recursive: true })
    expect(await produce(client, Buffer.from('b'))).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
    await expect(broker.close()).rejects.toThrow()
  })

  const [EXT4_TYPE, NFS_TYPE] = [0xef53, 0x6969]

  /** A broker that has checked so many paths in this second that it asks the open file. The second lasts until `pass`. */
  async function busy(diskType = EXT4_TYPE) {
    const { statfsSync } = fs
    const statfs = vi
      .spyOn(fs, 'statfsSync')
      .mockImplementation((path) => Object.assign(statfsSync(path), { type: diskType }))
    syncBuiltinESMExports()
    onTestFinished(() => (statfs.mockRestore(), syncBuiltinESMExports()))
    const broker = await startBroker({ dir: temporaryDir(), port: 0, topics: { orders: {} } })
    onTestFinished(() => broker.close().catch(() => undefined))
    const { replicas } = broker.services
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') expect.fail(partition)
    let now = performance.now() + 1000
    const append = async (): Promise<number> => {
      await setImmediate()
      const clock = vi.spyOn(performance, 'now').mockReturnValue(now)
      const { errorCode } = replicas.append(partition, batchOf(Buffer.from('a')))
      clock.mockRestore()
      return errorCode
    }
    for (let i = 0; i < 200; i++) expect(await append()).toBe(0)
    const { log } = partition
    const looks = vi.spyOn(log, 'ensureInPlace')
    expect([await append(), looks.mock.calls.length]).toEqual([0, diskType === EXT4_TYPE ? 0 : 1])
    const path = log.segments[0]?.logPath ?? expect.fail()
    return { dir: log.dir, path, append, pass: (ms: number) => void (now += ms) }
  }

  it.each<[string, (path: string) => void]>([
    ['removed with its directory', (path) => rmSync(dirname(path), { recursive: true })],
    ['cut', (path) => truncateSync(path, 100)],
    ['replaced', (path) => (copyFileSync(path, `${path}.new`), renameSync(`${path}.new`, path))],
  ])('a busy broker refuses the next batch for a segment that is %s', async (_name, change) => {
    const { path, append } = await busy()
    change(path)
    expect(await append()).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  })

  it('a busy broker refuses the next batch for a segment that NFS has removed by renaming it', async () => {
    const { path, append } = await busy(NFS_TYPE)
    renameSync(path, `${path}.nfs`)
    expect(await append()).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  })

  it('a busy broker refuses the next batch for a removed segment that has a hard link', async () => {
    const { path, append } = await busy()
    const link = join(temporaryDir(), 'snapshot')
    linkSync(path, link)
    expect(await append()).toBe(0)
    rmSync(path)
    // After another write, the file's times do not show the removal.
    writeFileSync(link, readFileSync(link), { flag: 'r+' })
    expect(await append()).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  })

  it('a busy broker notices a moved directory within a second', async () => {
    const { dir, append, pass } = await busy()
    renameSync(dir, join(temporaryDir(), 'moved'))
    pass(1000)
    expect(await append()).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  })

  it('is looked for once in a turn of the event loop', async () => {
    const { replicas } = (await served({ topics: { orders: {} } })).services
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') expect.fail(partition)
    const looks = vi.spyOn(partition.log, 'ensureInPlace')
    const append = (): number => replicas.append(partition, batchOf(Buffer.from('a'))).errorCode
    expect([append(), append()]).toEqual([0, 0])
    await Promise.resolve()
    expect(append()).toBe(0)
    expect(looks).toHaveBeenCalledTimes(1)
    await setImmediate()
    expect(append()).toBe(0)
    expect(looks).toHaveBeenCalledTimes(2)
  })
})

describe('a log that was closed', () => {
  it('is KAFKA_STORAGE_ERROR in every api', async () => {
    const broker = await startBroker({ dir: temporaryDir(), port: 0 })
    const client = await connected(broker)
    expect(await create(client, 'orders')).toBe(0)
    expect(await produce(client, Buffer.from('a'))).toBe(0)
    logOf(broker, 'orders-0').close()
    const { topics: found } = await client.call(LIST_OFFSETS, 7, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [
        {
          name: 'orders',
          partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0n }],
        },
      ],
      timeoutMs: 0,
    })
    const { topics: deleted } = await client.call(DELETE_RECORDS, 2, {
      topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1n }] }],
      timeoutMs: 0,
    })
    const fetched = await client.call(FETCH, 12, fetchOf('orders'))
    expect({
      produce: await produce(client, Buffer.from('b')),
      fetch: fetched.responses[0]?.partitions[0]?.errorCode,
      listOffsets: found[0]?.partitions[0]?.errorCode,
      deleteRecords: deleted[0]?.partitions[0]?.errorCode,
    }).toEqual({
      produce: ERROR_CODES.KAFKA_STORAGE_ERROR,
      fetch: ERROR_CODES.KAFKA_STORAGE_ERROR,
      listOffsets: ERROR_CODES.KAFKA_STORAGE_ERROR,
      deleteRecords: ERROR_CODES.KAFKA_STORAGE_ERROR,
    })
    await broker.close().catch(() => undefined)
  })
})

describe('settings that do not go together', () => {
  it('are refused for the broker before they are written', async () => {
    const broker = await served()
    const client = await connected(broker)
    expect(await create(client, 'orders')).toBe(0)
    const before = broker.services.metadata.image
    const { responses } = await client.call(ALTER, 1, {
      resources: [
        {
          resourceType: 4,
          resourceName: '',
          configs: [
            { name: 'log.cleaner.min.compaction.lag.ms', value: '1000' },
            { name: 'log.cleaner.max.compaction.lag.ms', value: '10' },
          ],
        },
      ],
      validateOnly: false,
    })
    expect(responses[0]?.errorCode).not.toBe(0)
    expect(broker.services.metadata.image).toBe(before)
    await broker.close()
    await (await served({ dir: broker.services.logs.root })).close()
  })
})

describe('a file that is removed while it is sent', () => {
  it.each([['its topic is deleted'], ['its log is compacted']])(
    'arrives whole if %s',
    async (how) => {
      const broker = await served({
        config: {
          'cleanup.policy': 'compact',
          'min.cleanable.dirty.ratio': '0.01',
          'segment.bytes': '33554432',
        },
      })
      const client = await connected(broker)
      expect(await create(client, 'orders')).toBe(0)
      for (let i = 0; i < COUNT; i++) {
        expect(await produce(client, Buffer.alloc(VALUE_BYTES, i))).toBe(0)
      }
      const reader = await connected(broker)
      const chunks: Buffer[] = []
      let bytes = 0
      let frameBytes: number | undefined
      reader.socket.removeAllListeners('data')
      const ended = new Promise<void>((resolve) => {
        reader.socket.on('data', (chunk: Buffer) => {
          chunks.push(chunk)
          bytes += chunk.length
          if (bytes < 4) return
          // All of the frame, whose end may come alone.
          frameBytes ??= 4 + Buffer.concat(chunks).readInt32BE(0)
          if (bytes >= frameBytes) resolve()
        })
        reader.socket.on('close', () => resolve()).on('end', () => resolve())
      })
      reader.socket.once('data', () => void reader.socket.pause())
      reader.send(FETCH_REQUEST, 12, fetchOf('orders'))
      await once(reader.socket, 'data')
      const { logs, topics, metadata } = broker.services
      if (how.includes('compacted')) {
        logOf(broker, 'orders-0').roll()
        expect(await produce(client, Buffer.from('last'))).toBe(0)
        expect(runToCompletion(logs.cleanDirtyInSteps())).toEqual(['orders-0'])
      } else {
        deleteTopic(topics, metadata.image.topics.get('orders') ?? expect.fail('no topic'))
        runToCompletion(logs.removeAllDeletedInSteps())
      }
      // Takes the numbers of the descriptors that were closed.
      for (let i = 0; i < 5; i++) expect(await create(client, `other-${i}`)).toBe(0)
      reader.socket.resume()
      await ended
      const frame = Buffer.concat(chunks).subarray(4)
      expect(frame.length).toBeGreaterThan(COUNT * VALUE_BYTES)
      const { value } = readResponse(FETCH_RESPONSE, frame, 12)
      const records = value.responses[0]?.partitions[0]?.records
      if (!Buffer.isBuffer(records)) expect.fail('no records')
      let seen = 0
      for (const batch of batchesIn(records)) {
        batch.ensureValid()
        seen++
      }
      expect(seen).toBe(COUNT)
    },
  )
})

it('the cause is reported when the machine fails a Fetch or a ListOffsets', async () => {
  const onTaskFailure = vi.fn()
  const broker = await served({
    topics: { orders: { config: { 'compression.type': 'gzip' } } },
    onTaskFailure,
  })
  const client = await connected(broker)
  await produce(client, Buffer.from('a'))
  const fail = (): never => {
    throw new RangeError('Array buffer allocation failed')
  }
  onTestFinished(() => void vi.restoreAllMocks())
  vi.spyOn(DecompressedOutput.prototype, 'add').mockImplementation(fail)
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0n }]
  const { topics } = await client.call(LIST_OFFSETS, 7, {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name: 'orders', partitions }],
    timeoutMs: 0,
  })
  vi.spyOn(broker.services.replicas.scans, 'canRead').mockImplementationOnce(fail)
  const { responses } = await client.call(FETCH, 12, fetchOf('orders'))
  for (const [topic] of [topics, responses])
    expect(topic?.partitions[0]?.errorCode).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
  const reported: unknown = expect.stringMatching(/^orders-0,.*allocation failed/)
  expect(onTaskFailure.mock.calls.map(String)).toEqual([reported, reported])
})
