import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { KafkatsError } from '../../../src/base/errors.ts'
import { ProtocolWriter } from '../../../src/kafka/protocol/writer.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { Broker } from '../../../src/server/broker.ts'
import { metadataBatch } from '../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { planMetadata } from '../../../src/server/metadata/metadata-plan.ts'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import { diskFileSystem, writePartitionMetadata } from '../../../src/storage/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

function newLogDir(): string {
  const logDir = join(temporaryDir(), 'data')
  mkdirSync(logDir)
  return logDir
}

/** Of the roots of releases. */
/** These fixtures have one partition of those that their metadata logs list. */
const ABSENT_NOTES: unknown[] = [
  expect.stringMatching(/^according to the metadata log, .* are missing here$/),
  expect.stringContaining('the partitions that are not here have no leader'),
]
const ACL_NOTE =
  'the metadata has 2 access control entries, but without authorizer.class.name every client that can connect may do everything'

/** A root of Kafka 4.4.0, stopped cleanly, with a deleted file that a start removes. */
function kafkaLogDir(): string {
  const logDir = newLogDir()
  cpSync(join(FIXTURES, 'releases/4.4.0'), logDir, { recursive: true })
  writeFileSync(join(logDir, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":18}')
  writeFileSync(join(logDir, 't-none-0/00000000000000000000.log.deleted'), 'x')
  return logDir
}

/** Appends records as the only controller would. */
function append(logDir: string, values: readonly Buffer[]): void {
  const path = join(logDir, '__cluster_metadata-0/00000000000000000000.log')
  const bytes = readFileSync(path)
  const last = [...batchesIn(bytes)].at(-1)
  const place = { baseOffset: (last?.lastOffset ?? -1n) + 1n, epoch: 1, timestamp: 1n }
  writeFileSync(path, Buffer.concat([bytes, metadataBatch(place, values)]))
}

/** A metadata record of any type and version: the frame, then `body`. */
function rawRecord(type: number, version: number, body: Buffer): Buffer {
  const frame = new ProtocolWriter().unsignedVarint(1).unsignedVarint(type).unsignedVarint(version)
  return Buffer.concat([frame.view(), body])
}

/** A partition directory without a record. */
function partition(logDir: string, name: string, topicId: string): void {
  mkdirSync(join(logDir, name))
  writePartitionMetadata(diskFileSystem, join(logDir, name, 'partition.metadata'), {
    version: 0,
    topicId,
  })
  writeFileSync(join(logDir, name, '00000000000000000000.log'), '')
}

/** Every file below a directory, with its bytes. */
function bytesOf(logDir: string): ReadonlyMap<string, string> {
  const files = readdirSync(logDir, { recursive: true, encoding: 'utf8' }).sort()
  return new Map(
    files.map((name) => {
      const path = join(logDir, name)
      return [name, statSync(path).isDirectory() ? '' : readFileSync(path).toString('hex')]
    }),
  )
}

/** The body of TopicRecord 1, which would add a field to version 0: name, id, the new field, no tags. */
function topicOfTomorrow(addition: Buffer): Buffer {
  const writer = new ProtocolWriter()
  const name = Buffer.from('tomorrow')
  writer.unsignedVarint(name.length + 1)
  return Buffer.concat([writer.view(), name, Buffer.alloc(16, 7), addition])
}

const TOPIC_RECORD = 2
const NO_TAGS = Buffer.from([0])
/** One tag, 9, with the byte 1. */
const A_TAG = Buffer.from([1, 9, 1, 1])

describe('a directory that is refused keeps every byte', () => {
  const CASES: readonly (readonly [
    what: string,
    message: RegExp,
    hint: RegExp,
    make: () => string,
  ])[] = [
    [
      'a newer metadata.version',
      /metadata\.version of a newer Kafka has version 34/,
      /metadata versions 7 \(3\.3-IV3\) to 33 \(4\.4-IV2\).*readOnly: true/,
      () => {
        const logDir = kafkaLogDir()
        const value = { name: 'metadata.version', featureLevel: 34 }
        append(logDir, [
          encodeMetadataRecord({ type: 'FeatureLevelRecord', value }, 33),
          rawRecord(99, 0, NO_TAGS),
        ])
        return logDir
      },
    ],
    [
      'records of a newer Kafka',
      /metadata record of type 99 has version 0/,
      /2 of the unknown type 99, 1 TopicRecord of version 1 \(known: up to 0\).*readOnly: true/,
      () => {
        const logDir = kafkaLogDir()
        append(logDir, [
          rawRecord(99, 0, NO_TAGS),
          rawRecord(TOPIC_RECORD, 1, topicOfTomorrow(A_TAG)),
          rawRecord(99, 0, NO_TAGS),
        ])
        return logDir
      },
    ],
    [
      'a metadata.version before 3.3-IV3',
      /metadata\.version of an older Kafka has version 6/,
      /readOnly: true/,
      () => {
        const logDir = kafkaLogDir()
        const value = { name: 'metadata.version', featureLevel: 6 }
        append(logDir, [encodeMetadataRecord({ type: 'FeatureLevelRecord', value }, 33)])
        return logDir
      },
    ],
    [
      'a metadata log of Kafka 3.2, which names no metadata.version',
      /metadata\.version of an older Kafka has version 1/,
      /readOnly: true.*--adopt/,
      () => {
        const logDir = kafkaLogDir()
        const dir = join(logDir, '__cluster_metadata-0')
        for (const name of readdirSync(dir)) {
          if (name.endsWith('.checkpoint')) rmSync(join(dir, name))
        }
        const value = { name: 'orders', topicId: randomUuid() }
        const record = encodeMetadataRecord({ type: 'TopicRecord', value }, 7)
        const batch = metadataBatch({ baseOffset: 0n, epoch: 1, timestamp: 1n }, [record])
        writeFileSync(join(dir, '00000000000000000000.log'), batch)
        return logDir
      },
    ],
    [
      'a cluster with ZooKeeper',
      /meta\.properties has version 0/,
      /ZooKeeper; readOnly: true/,
      () => {
        const logDir = newLogDir()
        writeFileSync(join(logDir, 'meta.properties'), 'version=0\nbroker.id=3\n')
        partition(logDir, 'orders-0', randomUuid())
        return logDir
      },
    ],
    [
      'another node of the cluster',
      /controllers 1, but this is node 2/,
      /readOnly: true/,
      () => {
        const logDir = kafkaLogDir()
        const path = join(logDir, 'meta.properties')
        writeFileSync(path, readFileSync(path, 'latin1').replace('node.id=1', 'node.id=2'))
        return logDir
      },
    ],
    [
      'a metadata log without meta.properties',
      /no meta\.properties/,
      /restore it/,
      () => {
        const logDir = kafkaLogDir()
        rmSync(join(logDir, 'meta.properties'))
        return logDir
      },
    ],
    [
      'one topic with two ids',
      /other directories of orders/,
      /keep the directories of one/,
      () => {
        const logDir = newLogDir()
        partition(logDir, 'orders-0', randomUuid())
        partition(logDir, 'orders-1', randomUuid())
        return logDir
      },
    ],
    [
      'a copied partition directory: two topics with one id',
      /topics orders and orders_copy have the same id/,
      /remove partition\.metadata/,
      () => {
        const logDir = newLogDir()
        const id = randomUuid()
        partition(logDir, 'orders-0', id)
        partition(logDir, 'orders_copy-0', id)
        return logDir
      },
    ],
    [
      'a directory with the number of no partition',
      /more than 99999 partitions/,
      /move the directory/,
      () => {
        const logDir = newLogDir()
        partition(logDir, 'backup-2024010100', randomUuid())
        return logDir
      },
    ],
    [
      'a damaged bootstrap.checkpoint',
      /bootstrap\.checkpoint/,
      /remove the file/,
      () => {
        const logDir = newLogDir()
        writeFileSync(join(logDir, 'bootstrap.checkpoint'), 'x'.repeat(100))
        return logDir
      },
    ],
  ]

  it.each(CASES)('%s', async (_, message, hint, make) => {
    const logDir = make()
    const before = bytesOf(logDir)
    const error: unknown = await Broker.start({ dir: logDir, port: 0 }).catch(
      (reason: unknown) => reason,
    )
    if (!(error instanceof KafkatsError)) throw new Error('it was not refused', { cause: error })
    expect(error.message).toMatch(message)
    expect(error.hint).toMatch(hint)
    expect(error.file).toContain(logDir)
    expect(bytesOf(logDir)).toEqual(before)
  })

  it('another release than the one that it has', async () => {
    const logDir = kafkaLogDir()
    const before = bytesOf(logDir)
    const start = Broker.start({ dir: logDir, port: 0, releaseVersion: '4.1' })
    await expect(start).rejects.toThrow(/metadata\.version 33 already, not 27/)
    expect(bytesOf(logDir)).toEqual(before)
  })

  it('an unknown release', async () => {
    const logDir = newLogDir()
    const start = Broker.start({ dir: logDir, port: 0, releaseVersion: '4.9' })
    await expect(start).rejects.toThrow(/"4\.9" is not a known release/)
    expect(readdirSync(logDir)).toEqual([])
  })
})

it('the advice for a copied partition directory works', async () => {
  const logDir = newLogDir()
  const id = randomUuid()
  partition(logDir, 'orders-0', id)
  partition(logDir, 'orders_copy-0', id)
  rmSync(join(logDir, 'orders_copy-0/partition.metadata'))
  const broker = await Broker.start({ dir: logDir, port: 0 })
  const { topics } = broker.services.metadata.image
  expect(topics.get('orders')?.topicId).toBe(id)
  expect(topics.get('orders_copy')?.topicId).not.toBe(id)
  await broker.close()
})

it.each([true, false])('ACLs, which have no effect, are noted (readOnly: %s)', async (readOnly) => {
  const logDir = kafkaLogDir()
  for (let start = 1; start <= 2; start++) {
    const broker = await Broker.start({ dir: logDir, port: 0, readOnly, acceptLoss: true })
    expect(broker.notes, `start ${start}`).toEqual([ACL_NOTE, ...(readOnly ? ABSENT_NOTES : [])])
    await broker.close()
  }
})

describe('a mount of a directory of a newer Kafka', () => {
  it('leaves out unknown records and unknown tagged fields, and reports it', async () => {
    const logDir = kafkaLogDir()
    append(logDir, [rawRecord(99, 0, NO_TAGS), rawRecord(TOPIC_RECORD, 1, topicOfTomorrow(A_TAG))])
    const before = bytesOf(logDir)
    const broker = await Broker.start({ dir: logDir, port: 0, readOnly: true })
    expect(broker.services.metadata.image.topics.has('tomorrow')).toBe(true)
    expect(broker.notes).toEqual([
      'a newer Kafka wrote metadata records that are left out: 1 of the unknown type 99, 1 TopicRecord of version 1 (known: up to 0)',
      ACL_NOTE,
      ...ABSENT_NOTES,
    ])
    await broker.close()
    expect(bytesOf(logDir)).toEqual(before)
  })

  it.each([
    ['a number', Buffer.from([0, 0, 0, 5, 0])],
    ['a boolean', Buffer.from([0, 0])],
    ['a true boolean', Buffer.from([1, 0])],
  ])(
    'takes the topics from the directories if a version added %s without a tag',
    async (_, addition) => {
      const logDir = kafkaLogDir()
      append(logDir, [rawRecord(TOPIC_RECORD, 1, topicOfTomorrow(addition))])
      await using broker = await Broker.start({ dir: logDir, port: 0, readOnly: true })
      expect(broker.notes.join()).toMatch(
        /topics come from the directory names.*TopicRecord has version 1/,
      )
      expect([...broker.services.metadata.image.topics.keys()]).toEqual(['t-none'])
    },
  )
})

it('a mount of a directory of ZooKeeper notes what it cannot know', async () => {
  const logDir = newLogDir()
  writeFileSync(join(logDir, 'meta.properties'), 'version=0\nbroker.id=3\n')
  partition(logDir, 'orders-0', randomUuid())
  const before = bytesOf(logDir)
  const broker = await Broker.start({ dir: logDir, port: 0, readOnly: true })
  expect(broker.services.metadata.image.topics.has('orders')).toBe(true)
  expect(broker.notes).toEqual([expect.stringMatching(/ZooKeeper.*configs.*defaults/)])
  await broker.close()
  expect(bytesOf(logDir)).toEqual(before)
})

describe('the directories of Kafka releases', () => {
  it.each([
    ['4.2.1', 29],
    ['4.3.1', 30],
    ['4.4.0', 33],
  ])('%s is mounted, taken over at its level, and opened again', async (release, level) => {
    const logDir = newLogDir()
    cpSync(join(FIXTURES, 'releases', release), logDir, { recursive: true })
    const mount = await Broker.start({ dir: logDir, port: 0, readOnly: true })
    expect(mount.notes).toEqual([ACL_NOTE, ...ABSENT_NOTES])
    expect(mount.services.metadata.image.features.get('metadata.version')).toBe(level)
    const topics = [...mount.services.metadata.image.topics.keys()]
    expect(topics).toContain('t-none')
    expect(mount.logs.logs.get('t-none-0')?.log.logEndOffset).toBe(400n)
    await mount.close()

    expect(planMetadata(logDir).level).toBe(level)
    const writer = await Broker.start({ dir: logDir, port: 0, acceptLoss: true })
    expect(writer.services.metadata.image.features.get('metadata.version')).toBe(level)
    await writer.close()
    const again = await Broker.start({ dir: logDir, port: 0 })
    expect([...again.services.metadata.image.topics.keys()]).toEqual(topics)
    await again.close()
  })
})
