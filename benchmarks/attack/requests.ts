import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { crc32c } from '../../src/bytes/checksum.ts'
import { writeRequest } from '../../src/protocol/frame.ts'
import { ALTER_PARTITION_REASSIGNMENTS_REQUEST } from '../../src/protocol/messages/alter-partition-reassignments-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../src/protocol/messages/describe-topic-partitions-request.ts'
import { ELECT_LEADERS_REQUEST } from '../../src/protocol/messages/elect-leaders-request.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  LOG_OVERHEAD_BYTES,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../src/records/layout.ts'
import {
  answeredOf,
  type Attack,
  batch,
  COMPACTED_AT_ONCE,
  connectAll,
  createTopics,
  createWide,
  fetchOf,
  produceTo,
  range,
} from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import { connectToCoordinators } from './coordinators.ts'
import {
  ALTER_CLIENT_QUOTAS,
  API_VERSIONS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  LIST_GROUPS,
  LIST_OFFSETS,
  METADATA,
  OFFSET_FETCH,
  PRODUCE,
} from './exchanges.ts'

/** Each client sends one request. */
async function ask(
  port: number,
  count: number,
  frameFor: (i: number) => Buffer,
  mostMs = 10_000,
): Promise<string> {
  let answered = 0
  const all = (await connectAll(port, count)).map(async (client, i) => {
    client.socket.write(frameFor(i))
    if ((await client.receive()) !== undefined) answered++
  })
  await Promise.race([Promise.all(all), sleep(mostMs)])
  return `${answered} answered`
}

/** Puts bytes that are no UTF-8 in the place of tildes. */
function spoiled(frame: Buffer): Buffer {
  const tildes = Buffer.from('~~~~').readInt32BE()
  for (let i = 0; i + 4 <= frame.length; i++) {
    if (frame.readInt32BE(i) !== tildes) continue
    frame[i] = Math.random() < 0.5 ? 0xe2 : Math.random() < 0.5 ? 0x41 : 0x80
  }
  return frame
}

/** Attacks with the costliest form of a request. */
export const ATTACKS_BY_REQUESTS: readonly Attack[] = [
  {
    name: '2000 clients that ask for 9000 partitions and 20 new topics each',
    run: async (port) => {
      await createWide(port, 9000)
      return ask(port, 2000, (i) => {
        const names = ['wide', ...range(20).map((j) => `new-${i}-${j}`)]
        return frameOf(METADATA.request, 12, {
          topics: names.map((name) => ({ name, topicId: ZERO_UUID })),
          allowAutoTopicCreation: true,
          ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
        })
      })
    },
  },
  {
    name: 'DescribeTopicPartitions of 24,900 long names that differ at their ends',
    run: (port) => {
      const topics = range(24_900).map((i) => ({
        name: `${'x'.repeat(320)}${(i * 7919) % 24_907}${i % 2 === 0 ? '€' : ''}`,
      }))
      const request = { topics, responsePartitionLimit: 2000, cursor: null }
      return ask(port, 1, () => frameOf(DESCRIBE_TOPIC_PARTITIONS_REQUEST, 0, request))
    },
  },
  {
    name: '5 MB of strings that are not UTF-8, in arrays of 15 elements',
    run: (port) => {
      const text = '~'.repeat(7990)
      const entries = range(15).map(() => ({
        entity: range(15).map(() => ({ entityType: text, entityName: text })),
        ops: range(15).map(() => ({ key: text, value: 1, remove: false })),
      }))
      const frame = frameOf(ALTER_CLIENT_QUOTAS.request, 1, { entries, validateOnly: true })
      return ask(port, 1, () => spoiled(frame))
    },
  },
  {
    name: '9000 clients whose software has a name and a version of 32 KB',
    run: (port) => {
      const text = 'a'.repeat(32_000)
      const frame = frameOf(API_VERSIONS.request, 3, {
        ...{ clientSoftwareName: text, clientSoftwareVersion: text, clusterId: null, nodeId: -1 },
      })
      return ask(port, 9000, () => frame)
    },
  },
  {
    name: '9000 waiting consumers with a client id and a rack of 32 KB',
    run: async (port) => {
      await createTopics(port, ['awaited'])
      const text = '€'.padEnd(32_000, 'a')
      const header = { apiVersion: 12, correlationId: 1, clientId: text }
      const fetch = { ...fetchOf('awaited', [0], { maxWaitMs: 60_000 }), rackId: text }
      const frame = writeRequest(FETCH.request, header, fetch)
      return ask(port, 9000, () => frame, 6000)
    },
  },
  {
    name: 'AlterClientQuotas of an entity with 9900 parts',
    run: (port) => {
      const entity = range(9900).map((i) => ({
        entityType: `${i}`.padStart(400, 'x'),
        entityName: 'y'.repeat(400),
      }))
      const request = { entries: [{ entity, ops: [] }], validateOnly: true }
      return ask(port, 1, () => frameOf(ALTER_CLIENT_QUOTAS.request, 1, request))
    },
  },
  {
    name: 'ListGroups with 8 MB of Greek and Turkish capitals as its filter',
    run: (port) => {
      const statesFilter = range(1000).map((i) => `${'İΣ'.repeat(1990)}${i}`)
      return ask(port, 1, () => frameOf(LIST_GROUPS.request, 5, { statesFilter, typesFilter: [] }))
    },
  },
  {
    name: 'Metadata, OffsetFetch and IncrementalAlterConfigs with 8 MB of names that are not ASCII',
    run: async (port) => {
      const names = (count: number): string[] =>
        range(count).map((i) => `€${String(i).padStart(8e6 / count - 4, 'x')}`)
      const altering = (configOperation: number): Buffer => {
        const configs = names(9900).map((name) => ({ name, configOperation, value: '' }))
        const resources = [{ resourceType: 4, resourceName: '', configs }]
        return frameOf(INCREMENTAL_ALTER_CONFIGS.request, 1, { resources, validateOnly: false })
      }
      const frames = [
        frameOf(METADATA.request, 12, {
          topics: names(24_900).map((name) => ({ name, topicId: ZERO_UUID })),
          allowAutoTopicCreation: true,
          ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false },
        }),
        frameOf(OFFSET_FETCH.request, 7, {
          ...{ groupId: 'g', groups: [], requireStable: false },
          topics: names(12_400).map((name) => ({ name, partitionIndexes: [0] })),
        }),
        ...[0, 1].map(altering),
      ]
      const client = await connectToCoordinators(port)
      let answered = 0
      for (const frame of frames) {
        client.socket.write(frame)
        if ((await client.receive()) !== undefined) answered++
      }
      return `${answered} of ${frames.length} answered`
    },
  },
  {
    name: '60 clients that elect leaders of 24,000 unknown partitions, and reassign them',
    run: async (port) => {
      const topic = 't'.repeat(249)
      await createTopics(port, [topic])
      const electing = frameOf(ELECT_LEADERS_REQUEST, 2, {
        ...{ electionType: 0, timeoutMs: 1 },
        topicPartitions: [{ topic, partitions: range(24_000) }],
      })
      const partitions = range(24_000).map((partitionIndex) => ({ partitionIndex, replicas: null }))
      const reassigning = frameOf(ALTER_PARTITION_REASSIGNMENTS_REQUEST, 0, {
        ...{ timeoutMs: 1, allowReplicationFactorChange: true },
        topics: [{ name: topic, partitions }],
      })
      return `${await answeredOf(port, 60, electing)}, ${await answeredOf(port, 60, reassigning)}`
    },
  },
]

const KEY = Buffer.from('k')
const hex = (text: string): Buffer => Buffer.from(text, 'hex')
/** Four, each with Huffman tables of its own. */
const DEFLATE_BLOCKS =
  '04c081000000000090ff6b100007020000000040feaf41001c080000000000f9bf060170200000000000e4ff1a'
/** What holds nothing, and where it goes in a stream: a negative place counts from the end. */
const EMPTY = {
  'zstd frames': ['zstd', hex('28b52ffd2000010000'), 0],
  'lz4 blocks': ['lz4', hex('0100000000'), -4],
  'snappy chunks': ['snappy', hex('0000000100'), 16],
  'gzip members': ['gzip', gzipSync(''), 0],
  'deflate blocks': ['gzip', hex(DEFLATE_BLOCKS), 10],
  'skipped zstd frames': ['zstd', hex('502a4d1800000000'), 0],
} as const
type Piece = keyof typeof EMPTY

/** A batch of one record, filled up with pieces that hold nothing. */
function padded(kind: Piece, bytes: number): Buffer {
  const [compressionType, piece, place] = EMPTY[kind]
  const builder = new BatchBuilder({ compressionType })
  builder.append(BigInt(Date.now()), { key: KEY, value: KEY })
  const one = builder.build() ?? Buffer.alloc(RECORD_BATCH_OVERHEAD)
  const at = place + (place < 0 ? one.length : RECORD_BATCH_OVERHEAD)
  const padding = Buffer.alloc(bytes - (bytes % piece.length), piece)
  const records = Buffer.concat([one.subarray(0, at), padding, one.subarray(at)])
  records.writeInt32BE(records.length - LOG_OVERHEAD_BYTES, SIZE_POSITION)
  records.writeUInt32BE(crc32c(records.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
  return records
}

function sending(kind: Piece, bytes: number, options: { readonly isRead: boolean }): Attack['run'] {
  return async (port) => {
    const configs = options.isRead ? COMPACTED_AT_ONCE : {}
    await createTopics(port, ['t'], 1, { ...configs, 'max.message.bytes': '20000000' })
    const client = await AttackClient.connect(port)
    const produce = async (records: Buffer): Promise<number | undefined> => {
      const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
      return answer?.responses[0]?.partitionResponses[0]?.errorCode
    }
    const outcome = `error code ${await produce(padded(kind, bytes))}`
    if (!options.isRead) return outcome
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 0n }]
    const found = await client.call(LIST_OFFSETS, 7, {
      ...{ replicaId: -1, isolationLevel: 0, timeoutMs: 30_000 },
      topics: [{ name: 't', partitions }],
    })
    await sleep(10)
    await produce(batch(1, 'none', Buffer.from('other')))
    await sleep(2000)
    return `${outcome}, offset ${found?.topics[0]?.partitions[0]?.offset}`
  }
}

const CALLS = ['zstd frames', 'lz4 blocks', 'snappy chunks'] as const

/** Attacks with batches that hold little, in very many pieces. */
export const ATTACKS_BY_PIECES: readonly Attack[] = [
  ...[...CALLS, 'deflate blocks' as const].map((kind) => ({
    name: `a padded batch of 64 KB of empty ${kind}`,
    run: sending(kind, 65_000, { isRead: false }),
  })),
  ...[...CALLS, 'gzip members' as const, 'deflate blocks' as const].map((kind) => ({
    name: `a padded batch of 1 MB of empty ${kind}, searched and compacted`,
    run: sending(kind, 1_000_000, { isRead: true }),
  })),
  ...(['deflate blocks', 'skipped zstd frames'] as const).map((kind) => ({
    name: `a padded batch of 19 MB of empty ${kind}, searched and compacted`,
    run: sending(kind, 19_000_000, { isRead: true }),
  })),
  {
    name: 'batches of 4 MB with a million headers, one of them refused at its last record',
    run: async (port) => {
      await createTopics(port, ['t'], 1, { 'max.message.bytes': '20000000' })
      const client = await AttackClient.connect(port)
      const headers = range(10_000).map(() => ({ key: Buffer.from('ab'), value: null }))
      const now = BigInt(Date.now())
      const codes = []
      for (const last of [2n ** 62n, now]) {
        const builder = new BatchBuilder()
        for (const i of range(103)) {
          builder.append(i < 102 ? now : last, { key: null, value: null, headers })
        }
        const records = builder.build() ?? null
        const answer = await client.call(PRODUCE, 9, produceTo([{ name: 't', records }]))
        codes.push(answer?.responses[0]?.partitionResponses[0]?.errorCode)
      }
      return `error codes ${codes.join(', ')}`
    },
  },
]
