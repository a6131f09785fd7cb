import { appendFileSync, cpSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import type { MetadataChange } from '../../../src/kafka/internal-topics/metadata/image.ts'
import { metadataBatch } from '../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import {
  METADATA_DIR_NAME,
  readMetadataLog,
} from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import {
  ELR_FEATURE,
  levelOfRelease,
} from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { Broker } from '../../../src/server/broker.ts'
import { registrationChange } from '../../../src/server/metadata/change-records.ts'
import { KraftMetadataStore } from '../../../src/server/metadata/kraft-metadata-store.ts'
import { diskFileSystem, logFileName, segmentBases } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { readMetadataRecord } from '../../support/one-record.ts'

const TOPIC_ID = randomUuid()
const LED = { leader: 1, isr: [1], eligibleLeaderReplicas: [], lastKnownElr: [] }
const GIVEN_UP = { ...LED, leader: -1 }
const GIVEN_UP_WITH_ELR = { leader: -1, isr: [], eligibleLeaderReplicas: [1], lastKnownElr: [1] }

function creation(partitionCount: number): MetadataChange {
  const configs = new Map<string, string>()
  return { kind: 'create-topic', name: 'orders', topicId: TOPIC_ID, partitionCount, configs }
}

function openWithTopic(logDir: string, release: string, partitionCount = 1): KraftMetadataStore {
  const store = KraftMetadataStore.open(logDir, { level: levelOfRelease(release) })
  store.apply([creation(partitionCount)])
  return store
}

function partitionsIn(logDir: string) {
  const topics = readMetadataLog(diskFileSystem, logDir)?.state.topics.values() ?? []
  return [...topics].flatMap(({ partitions }) => [...partitions.values()])
}

/** The batches about brokers and leaders, without what differs between two runs: broker epochs and the order of partitions. */
function leadershipBatches(logDir: string): string[][] {
  const dir = join(logDir, METADATA_DIR_NAME)
  const segments = segmentBases(diskFileSystem, dir).map((base) =>
    readFileSync(join(dir, logFileName(base))),
  )
  const batches = Array.from(batchesIn(Buffer.concat(segments)), (batch) => {
    const others: string[] = []
    const partitions: string[] = []
    for (const { value } of batch.isControl ? [] : batch.records()) {
      if (value === null) continue
      const record = readMetadataRecord(value)
      if (record.type === 'PartitionChangeRecord') partitions.push(value.toString('hex'))
      else if (record.type === 'BrokerRegistrationChangeRecord') {
        const fields = JSON.stringify({ ...record.value, brokerEpoch: undefined })
        others.push(`after ${partitions.length}: version ${record.version} ${fields}`)
      } else if (/Transaction|RegisterBroker/.test(record.type))
        others.push(`after ${partitions.length}: ${record.type}`)
    }
    return [...others, ...partitions.sort()]
  })
  return batches.filter(({ length }) => length > 0)
}

describe('a stop', () => {
  it.each([
    ['broker-4.1.0', 4],
    ['releases/4.2.1', 2],
    ['releases/4.3.1', 2],
    ['releases/4.4.0', 2],
  ])('writes the batches that Kafka wrote last in %s', async (fixture, count) => {
    const dir = join(temporaryDir(), 'data')
    cpSync(join(FIXTURES, fixture), dir, { recursive: true })
    const kafkas = leadershipBatches(dir)
    await (await Broker.start({ dir, port: 0, acceptLoss: true })).close()
    const ours = leadershipBatches(dir).slice(kafkas.length)
    expect(ours).toHaveLength(4)
    // Only the first of these brokers was started with partitions, so that its start can be compared too.
    expect(ours.slice(-count)).toEqual(kafkas.slice(-count))
  })

  it.each([
    ['3.3', GIVEN_UP],
    ['3.9', GIVEN_UP],
    ['4.0', GIVEN_UP],
    ['4.1', GIVEN_UP_WITH_ELR],
    ['4.4', GIVEN_UP_WITH_ELR],
  ])('gives up the partitions of release %s, and a start leads them again', (release, givenUp) => {
    const logDir = temporaryDir()
    openWithTopic(logDir, release).close()
    expect(partitionsIn(logDir)).toMatchObject([{ ...givenUp, leaderEpoch: 1, partitionEpoch: 1 }])
    KraftMetadataStore.open(logDir).abandon()
    expect(partitionsIn(logDir)).toMatchObject([{ ...LED, leaderEpoch: 2, partitionEpoch: 2 }])
  })

  it.each([
    ['4.0', 1, GIVEN_UP_WITH_ELR],
    ['4.1', 0, GIVEN_UP],
  ])('follows a change of the feature: release %s with ELR at %i', (release, level, givenUp) => {
    const logDir = temporaryDir()
    const store = openWithTopic(logDir, release)
    store.apply([{ kind: 'set-feature', name: ELR_FEATURE, level }])
    store.close()
    expect(partitionsIn(logDir)).toMatchObject([givenUp])
  })

  it('only fences a node without partitions', () => {
    const logDir = temporaryDir()
    KraftMetadataStore.open(logDir).close()
    const broker = readMetadataLog(diskFileSystem, logDir)?.state.brokers.get(1)
    expect(broker).toMatchObject({ fenced: true, inControlledShutdown: false })
  })

  it('fills several batches, which are no transaction', () => {
    const logDir = temporaryDir()
    openWithTopic(logDir, '4.4', 10_001).close()
    const sizes = leadershipBatches(logDir).map(({ length }) => length)
    expect(sizes.slice(-3)).toEqual([10_000, 2, 1])
    expect(partitionsIn(logDir).filter(({ leader }) => leader === -1)).toHaveLength(10_001)
  })

  it.each<[string, MetadataChange, number]>([
    ['a deletion', { kind: 'delete-topic', topicId: TOPIC_ID }, 0],
    ['new partitions', { kind: 'create-partitions', topicId: TOPIC_ID, partitionCount: 3 }, 3],
  ])('knows of %s whose sync is under way', (_, change, count) => {
    const logDir = temporaryDir()
    const store = openWithTopic(logDir, '4.4')
    const end = store.log.logEndOffset
    const steps = store.applyInSteps([change])
    while (store.log.logEndOffset === end) steps.next()
    store.close()
    expect(partitionsIn(logDir)).toMatchObject(
      Array.from({ length: count }, () => GIVEN_UP_WITH_ELR),
    )
  })
})

describe('a start', () => {
  it.each([
    ['was killed', false],
    ['was only fenced, as by kafkats 0.6', true],
  ])('first takes the partitions from a node that %s', (_, isFenced) => {
    const logDir = temporaryDir()
    const killed = openWithTopic(logDir, '4.4')
    const place = { baseOffset: killed.log.logEndOffset, epoch: killed.leaderEpoch, timestamp: 1n }
    killed.abandon()
    if (isFenced) {
      const fence = registrationChange(
        { brokerId: 1, brokerEpoch: killed.brokerEpoch },
        { fenced: 1 },
      )
      const value = encodeMetadataRecord(fence, levelOfRelease('4.4'))
      appendFileSync(
        join(logDir, METADATA_DIR_NAME, logFileName(0n)),
        metadataBatch(place, [value]),
      )
    }
    KraftMetadataStore.open(logDir).abandon()
    expect(leadershipBatches(logDir).at(-2)?.[0]).toBe('after 1: RegisterBrokerRecord')
    expect(partitionsIn(logDir)).toMatchObject([{ ...LED, leaderEpoch: 2, partitionEpoch: 2 }])
  })
})
