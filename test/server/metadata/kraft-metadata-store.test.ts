import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { KafkatsError } from '../../../src/base/errors.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Broker } from '../../../src/server/broker.ts'
import {
  metadataBatch,
  snapshotBytes,
} from '../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { readMetadataLog } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { KraftMetadataStore } from '../../../src/server/metadata/kraft-metadata-store.ts'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import { readMetadataImage } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { diskFileSystem, Log, OverlayFileSystem } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const LEVEL = 27
const NONE = new Map<string, string>()

const logOf = (logDir: string): string =>
  join(logDir, '__cluster_metadata-0', '00000000000000000000.log')

function newLogDir(): string {
  const logDir = join(temporaryDir(), 'data')
  mkdirSync(logDir)
  return logDir
}

function copied(): string {
  const logDir = newLogDir()
  cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
  return logDir
}

/** A root with a topic, closed. */
function logDirWithTopic(): string {
  const logDir = newLogDir()
  const store = KraftMetadataStore.open(logDir)
  store.apply([
    {
      kind: 'create-topic',
      name: 'orders',
      topicId: randomUuid(),
      partitionCount: 2,
      configs: NONE,
    },
  ])
  store.close()
  return logDir
}

function refusal(work: () => unknown): KafkatsError {
  try {
    work()
  } catch (error) {
    if (error instanceof KafkatsError) return error
    throw error
  }
  throw new Error('it was not refused')
}

/** Appends a batch as the only controller would. */
function append(logDir: string, values: readonly Buffer[], epoch: number): void {
  const path = logOf(logDir)
  const bytes = readFileSync(path)
  const baseOffset = ([...batchesIn(bytes)].at(-1)?.lastOffset ?? -1n) + 1n
  writeFileSync(
    path,
    Buffer.concat([bytes, metadataBatch({ baseOffset, epoch, timestamp: 1n }, values)]),
  )
}

describe('damage', () => {
  it.each([true, false])('a torn end is left out (read-only: %s)', (readOnly) => {
    const logDir = logDirWithTopic()
    truncateSync(logOf(logDir), readFileSync(logOf(logDir)).length - 5) // only that the node stopped is lost
    if (readOnly) {
      const before = readFileSync(logOf(logDir))
      expect(readMetadataImage(logDir)?.topics.has('orders')).toBe(true)
      expect(readFileSync(logOf(logDir))).toEqual(before)
      return
    }
    const store = KraftMetadataStore.open(logDir)
    expect([...store.image.topics.keys()]).toEqual(['orders'])
    store.close()
  })

  it('in the middle it is an error with file and position, and nothing is changed', () => {
    const logDir = logDirWithTopic()
    const bytes = readFileSync(logOf(logDir))
    bytes.writeUInt8(bytes.readUInt8(150) ^ 1, 150) // in the second batch, which begins at 91
    writeFileSync(logOf(logDir), bytes)
    for (const open of [() => KraftMetadataStore.open(logDir), () => readMetadataImage(logDir)]) {
      const error = refusal(open)
      expect(error).toMatchObject({ file: logOf(logDir), position: 91, offset: 1n })
      expect(error.message).toMatch(/damaged/)
      expect(error.hint).toMatch(/backup/)
    }
    expect(readFileSync(logOf(logDir))).toEqual(bytes)
  })

  it('a log that lost its bytes, or its files, is not a new cluster', () => {
    const logDir = logDirWithTopic()
    writeFileSync(logOf(logDir), Buffer.alloc(readFileSync(logOf(logDir)).length))
    expect(refusal(() => KraftMetadataStore.open(logDir)).message).toMatch(/no batch .* is intact/)
    rmSync(logOf(logDir))
    expect(refusal(() => KraftMetadataStore.open(logDir)).message).toMatch(/reached epoch 1/)
    expect(refusal(() => readMetadataImage(logDir)).message).toMatch(/no segment and no snapshot/)
  })

  it('a lost meta.properties or a strange quorum-state is not made up for', () => {
    const logDir = logDirWithTopic()
    const state = join(logDir, '__cluster_metadata-0', 'quorum-state')
    const saved = readFileSync(state)
    writeFileSync(state, '{"leaderId":1')
    expect(refusal(() => KraftMetadataStore.open(logDir))).toMatchObject({ file: state })
    writeFileSync(state, saved)
    rmSync(join(logDir, 'meta.properties'))
    expect(refusal(() => KraftMetadataStore.open(logDir)).message).toMatch(/no meta.properties/)
    expect(readMetadataImage(logDir)?.nodeId).toBe(1)
  })

  it('records that contradict each other are reported with their offset', () => {
    const logDir = logDirWithTopic()
    const record = { type: 'RemoveTopicRecord', value: { topicId: randomUuid() } } as const
    append(logDir, [encodeMetadataRecord(record, LEVEL)], 1)
    expect(refusal(() => KraftMetadataStore.open(logDir)).message).toMatch(
      /metadata record at offset \d+: there is no topic/,
    )
  })
})

describe('clusters of several nodes and other versions', () => {
  it('are read, not written', () => {
    const logDir = copied()
    const value = {
      partitionId: 0,
      topicId: 'v_mgmdazSW2SuZD7TXotGw',
      isr: null,
      leader: -2,
      replicas: [1, 2],
      removingReplicas: null,
      addingReplicas: null,
      leaderRecoveryState: -1,
      directories: ['n'.repeat(21) + 'A', 'f'.repeat(21) + 'A'],
      eligibleLeaderReplicas: null,
      lastKnownElr: null,
    }
    append(logDir, [encodeMetadataRecord({ type: 'PartitionChangeRecord', value }, LEVEL)], 3)
    expect(refusal(() => KraftMetadataStore.open(logDir)).message).toMatch(/the brokers 2/)
    expect(readMetadataImage(logDir)?.topics.size).toBe(13)
  })

  it('a newer metadata.version is refused', () => {
    const logDir = logDirWithTopic()
    const value = { name: 'metadata.version', featureLevel: 34 }
    append(logDir, [encodeMetadataRecord({ type: 'FeatureLevelRecord', value }, LEVEL)], 1)
    expect(refusal(() => KraftMetadataStore.open(logDir)).code).toBe('KAFKATS_UNSUPPORTED_VERSION')
    expect(readMetadataImage(logDir)?.features.get('metadata.version')).toBe(34)
  })
})

describe('transactions', () => {
  it('count when they end, and one that a crash left open is aborted', () => {
    const logDir = logDirWithTopic()
    const begin = { type: 'BeginTransactionRecord', value: { name: 'x' } } as const
    const topic = { type: 'TopicRecord', value: { name: 'half', topicId: randomUuid() } } as const
    append(
      logDir,
      [begin, topic].map((record) => encodeMetadataRecord(record, LEVEL)),
      1,
    )
    expect(readMetadataImage(logDir)?.topics.has('half')).toBe(false)
    const store = KraftMetadataStore.open(logDir)
    expect(store.image.topics.has('half')).toBe(false)
    expect(store.image).toEqual(readMetadataImage(logDir))
    store.close()
    expect([...(readMetadataImage(logDir)?.topics.keys() ?? [])]).toEqual(['orders'])
  })

  it('hold more records than a batch may', () => {
    const logDir = newLogDir()
    const store = KraftMetadataStore.open(logDir)
    const topicId = randomUuid()
    store.apply([
      { kind: 'create-topic', name: 'wide', topicId, partitionCount: 25_000, configs: NONE },
    ])
    store.abandon()
    const counts = [...batchesIn(readFileSync(logOf(logDir)))].map(({ count }) => count ?? 0)
    expect(Math.max(...counts)).toBe(10_000)
    expect(counts.filter((count) => count > 1000)).toEqual([10_000, 10_000, 5003])
    expect(readMetadataImage(logDir)?.topics.get('wide')?.partitions.length).toBe(25_000)
  })

  it('give a new leader epoch to more partitions than a batch holds, once for each opening', () => {
    const logDir = newLogDir()
    const first = KraftMetadataStore.open(logDir)
    const topicId = randomUuid()
    first.apply([
      { kind: 'create-topic', name: 'wide', topicId, partitionCount: 10_001, configs: NONE },
    ])
    first.close()
    const known = { log: readMetadataLog(diskFileSystem, logDir) }
    const fs = new OverlayFileSystem(diskFileSystem)
    KraftMetadataStore.open(logDir, { fs, known, isTrial: true }).abandon()
    const store = KraftMetadataStore.open(logDir, { known })
    const partitions = store.image.topics.get('wide')?.partitions ?? []
    expect(new Set(partitions.map(({ leaderEpoch }) => leaderEpoch))).toEqual(new Set([2]))
    expect(store.image).toEqual(readMetadataImage(logDir))
    store.close()
  })
})

describe('snapshots', () => {
  it('the newest one holds what the log no longer does', () => {
    const logDir = copied()
    const image = readMetadataImage(logDir)
    const dir = join(logDir, '__cluster_metadata-0')
    // A snapshot of everything up to the log's end, and an empty log after it, as after Kafka removed old segments.
    const values: Buffer[] = []
    let end = 0n
    for (const batch of batchesIn(readFileSync(logOf(logDir)))) {
      end = batch.lastOffset + 1n
      if (batch.isControl) continue
      for (const { value } of batch.records()) if (value !== null) values.push(Buffer.from(value))
    }
    for (const name of readdirSync(dir)) if (/^\d{20}\./.test(name)) rmSync(join(dir, name))
    const name = `${String(end).padStart(20, '0')}-0000000003.checkpoint`
    const bytes = snapshotBytes({ epoch: 3, timestamp: 1n }, values)
    writeFileSync(join(dir, name), bytes)
    writeFileSync(join(dir, `${String(end).padStart(20, '0')}.log`), '')
    expect(readMetadataImage(logDir)).toEqual(image)
    const store = KraftMetadataStore.open(logDir)
    expect([...store.image.topics.keys()]).toEqual([...(image?.topics.keys() ?? [])])
    expect(readMetadataImage(logDir)).toEqual(store.image)
    store.close()

    const [header, middle] = [...batchesIn(bytes)].map(({ sizeInBytes }) => sizeInBytes)
    writeFileSync(join(dir, name), bytes.subarray(0, (header ?? 0) + (middle ?? 0)))
    expect(refusal(() => KraftMetadataStore.open(logDir)).message).toMatch(/no footer/)
    rmSync(join(dir, name))
    expect(refusal(() => readMetadataImage(logDir)).message).toMatch(/no snapshot holds/)
  })
})

describe('settings of the broker', () => {
  it('the node has its own before the cluster-wide ones', () => {
    const logDir = newLogDir()
    const store = KraftMetadataStore.open(logDir)
    const set = (name: string, value: string | undefined): void => {
      const values = new Map([['log.retention.ms', value]])
      store.apply([{ kind: 'configure', resource: { type: 'broker', name }, values }])
    }
    const retention = (): string | undefined => store.image.brokerConfigs.get('log.retention.ms')
    set('', '1')
    expect(retention()).toBe('1')
    set('1', '2')
    expect(retention()).toBe('2')
    set('1', undefined)
    expect(retention()).toBe('1')
    expect(() => {
      set('7', '3')
    }).toThrow(/no broker 7/)
    store.close()
  })
})

describe('a broker', () => {
  const start = (dir: string, readOnly = false): Promise<Broker> =>
    Broker.start({ dir, port: 0, readOnly })

  function record(logDir: string, name: string, topicId: string | undefined, epoch: number): void {
    const log = Log.open(join(logDir, name), { topicId })
    const builder = new BatchBuilder({ producerId: 4242n, producerEpoch: 0, baseSequence: 0 })
    builder.append(BigInt(Date.now()), { key: null, value: Buffer.from('x') })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0), { leaderEpoch: epoch })
    log.close()
  }

  it('adopts partition directories that no metadata log knows, with their ids', async () => {
    const logDir = newLogDir()
    const topicId = randomUuid()
    record(logDir, 'orders-0', topicId, 4)
    record(logDir, 'orders-1', topicId, 7)
    record(logDir, 'nameless-0', undefined, 0)
    const broker = await start(logDir)
    const { image } = broker.services.metadata
    expect(image.topics.get('orders')).toEqual({
      name: 'orders',
      topicId,
      partitions: [
        { leaderEpoch: 5, partitionEpoch: 0 },
        { leaderEpoch: 8, partitionEpoch: 0 },
      ],
    })
    expect(image.nextProducerId).toBe(5000n)
    const nameless = image.topics.get('nameless')?.topicId ?? ''
    const written = readFileSync(join(logDir, 'nameless-0', 'partition.metadata'), 'utf8')
    expect(written).toContain(nameless)
    await broker.close()
    expect(readMetadataImage(logDir)?.topics.size).toBe(2)
  })

  it('refuses directories of one topic with two ids', async () => {
    const logDir = newLogDir()
    record(logDir, 'orders-0', randomUuid(), 0)
    record(logDir, 'orders-1', randomUuid(), 0)
    await expect(start(logDir)).rejects.toThrow(/other directories of orders/)
  })

  it('puts directories of no topic aside without touching them', async () => {
    const logDir = logDirWithTopic()
    record(logDir, 'stranger-0', randomUuid(), 0)
    const broker = await Broker.start({ dir: logDir, port: 0, acceptLoss: true })
    expect([...broker.services.metadata.image.topics.keys()]).toEqual(['orders'])
    await broker.close()
    const names = readdirSync(logDir)
    const stray = names.filter((name) => /^stranger-0\.[0-9a-f]{32}-stray$/.test(name))
    expect(stray.length).toBe(1)
    expect(readFileSync(join(logDir, stray[0] ?? '', '00000000000000000000.log')).length).toBe(69)
    expect(names).toEqual(expect.arrayContaining(['orders-0', 'orders-1']))
  })

  it('a mount reads the metadata log and writes nothing', async () => {
    const logDir = copied()
    const before = readFileSync(logOf(logDir))
    const names = readdirSync(logDir)
    const broker = await start(logDir, true)
    expect(broker.services.metadata.image.clusterId).toBe('OhBtE3USSg6flJqCxqDQDw')
    expect(broker.services.metadata.image.topics.size).toBe(13)
    await broker.close()
    expect(readFileSync(logOf(logDir))).toEqual(before)
    expect(readdirSync(logDir)).toEqual(names)
  })

  it('leaves the epoch of its registration in the marker of a clean stop', async () => {
    const logDir = newLogDir()
    const broker = await start(logDir)
    const { brokerEpoch } = broker.services.metadata
    await broker.close()
    expect(brokerEpoch).toBeGreaterThan(0n)
    const marker = readFileSync(join(logDir, '.kafka_cleanshutdown'), 'utf8')
    expect(marker).toBe(`{"version":0,"brokerEpoch":${brokerEpoch}}`)
  })
})

it.each([3, 10_000])('%i partitions that are made in steps have the same bytes', async (count) => {
  const first = logDirWithTopic()
  const second = newLogDir()
  cpSync(first, second, { recursive: true })
  const topicId = randomUuid()
  const changes = [
    { kind: 'create-topic', name: 'wide', topicId, partitionCount: count, configs: NONE },
  ] as const
  const written: Buffer[] = []
  for (const logDir of [first, second]) {
    const store = KraftMetadataStore.open(logDir, { now: () => 1n })
    const { length } = readFileSync(logOf(logDir))
    if (logDir === first) store.apply(changes)
    else for (const step of store.applyInSteps(changes)) await step
    store.abandon()
    written.push(readFileSync(logOf(logDir)).subarray(length))
  }
  expect(written[1]).toEqual(written[0])
})
