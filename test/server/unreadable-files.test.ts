import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { ERROR_CODES } from '../../src/base/error-codes.ts'
import { CorruptBatchError } from '../../src/base/errors.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../src/records/batch-builder.ts'
import { Log } from '../../src/storage/index.ts'
import { type Broker, startBroker } from '../../src/server/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { callJson, type JsonObject } from '../support/protocol/json-requests.ts'
import { connected, served } from '../support/server/served.ts'

const TOPICS = ['bad', 'good']
const FILES = ['.log', '.index', '.timeindex', '.txnindex', '.snapshot', '-checkpoint', '.metadata']

/** Each topic has an aborted transaction and an open one. */
async function closedLogDir(): Promise<string> {
  const dir = temporaryDir()
  const topics = Object.fromEntries(TOPICS.map((name) => [name, { partitions: 1 }]))
  const broker = await startBroker({ dir, port: 0, topics })
  for (const { log } of broker.logs.logs.values()) {
    for (const producerId of [1n, 2n]) {
      const producer = { producerId, producerEpoch: 0 }
      const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
      builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(5000) })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
      if (producerId === 2n) continue
      const end = { type: 'ABORT', coordinatorEpoch: 0 } as const
      const marker = buildEndTransactionMarker(end, { ...producer, timestamp: BigInt(Date.now()) })
      log.appendAsLeader(marker, { origin: 'coordinator' })
    }
  }
  await broker.close()
  return dir
}

function spoil(dir: string, ending: string): void {
  const directory = join(dir, 'bad-0')
  const names = readdirSync(directory).filter((name) => name.endsWith(ending))
  expect(names).not.toEqual([])
  for (const name of names) {
    rmSync(join(directory, name))
    mkdirSync(join(directory, name))
  }
}

const topicsWith = (partition: JsonObject, nameField = 'name'): JsonObject[] =>
  TOPICS.map((name) => ({ [nameField]: name, partitions: [partition] }))
const GOOD = { partitions: [{ errorCode: 0 }] }

function fetchFrom(fetchOffset: number, isolationLevel: number): JsonObject {
  const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 }
  const from = { partition: 0, fetchOffset, partitionMaxBytes: 100_000, ...epochs }
  return {
    ...{ replicaId: -1, isolationLevel, maxWaitMs: 1, minBytes: 1, maxBytes: 100_000, rackId: '' },
    ...{
      sessionId: 0,
      sessionEpoch: -1,
      forgottenTopicsData: [],
      topics: topicsWith(from, 'topic'),
    },
  }
}

function* requests(): Generator<[api: string, version: number, request: JsonObject]> {
  for (const isolationLevel of [1, 0]) {
    for (const offset of [0, 2, 3]) yield ['Fetch', 12, fetchFrom(offset, isolationLevel)]
    for (const timestamp of [-1, -2, -3, 1]) {
      const topics = topicsWith({ partitionIndex: 0, currentLeaderEpoch: -1, timestamp })
      yield ['ListOffsets', 7, { replicaId: -1, isolationLevel, topics }]
    }
  }
  yield [
    'DescribeProducers',
    0,
    { topics: TOPICS.map((name) => ({ name, partitionIndexes: [0] })) },
  ]
  const epochs = topicsWith({ partition: 0, currentLeaderEpoch: -1, leaderEpoch: 0 }, 'topic')
  yield ['OffsetForLeaderEpoch', 4, { replicaId: -1, topics: epochs }]
}

async function expectAnswers(broker: Broker, first = 'Fetch'): Promise<void> {
  const client = await connected(broker)
  const all = [...requests()]
  for (const [api, version, request] of [...all.filter(([api]) => api === first), ...all]) {
    const answer = await callJson(client, api, version, request)
    expect(answer['responses'] ?? answer['topics'], api).toMatchObject([{}, GOOD])
  }
  const logDirs = await callJson(client, 'DescribeLogDirs', 4, { topics: null })
  expect(JSON.stringify(logDirs)).toContain('"good"')
}

describe.each([true, false])(
  'a file that cannot be read costs no other partition, read-only: %s',
  (readOnly) => {
    it.each(FILES)('%s, before the start', async (ending) => {
      const dir = await closedLogDir()
      spoil(dir, ending)
      await expectAnswers(await served({ dir, readOnly }))
    })

    it.each(FILES)('%s, after the start', async (ending) => {
      const dir = await closedLogDir()
      const broker = await served({ dir, readOnly })
      spoil(dir, ending)
      await expectAnswers(broker)
    })
  },
)

describe('a mount', () => {
  it.each(['Fetch', 'ListOffsets', 'DescribeProducers'])(
    'answers %s for the others if the replay of a partition fails',
    async (api) => {
      const dir = await closedLogDir()
      const broker = await served({ dir, readOnly: true })
      const [segment] = broker.logs.logs.get('bad-0')?.log.segments ?? []
      spoil(dir, '.snapshot')
      const scanner = vi.spyOn(segment ?? expect.fail('no segment'), 'scanner')
      scanner.mockImplementation(() => {
        throw new CorruptBatchError('damaged')
      })
      await expectAnswers(broker, api)
      expect(scanner).toHaveBeenCalled()
    },
  )

  it('finds an open transaction in the log if it cannot read the snapshot', async () => {
    const dir = await closedLogDir()
    spoil(dir, '.snapshot')
    const client = await connected(await served({ dir, readOnly: true }))
    const topic = { partitions: [{ errorCode: 0, lastStableOffset: 2, highWatermark: 3 }] }
    const answer = await callJson(client, 'Fetch', 12, fetchFrom(0, 1))
    expect(answer).toMatchObject({ responses: [topic, topic] })
  })

  it('replays a long log in the background if its snapshot is damaged', async () => {
    const dir = await closedLogDir()
    const log = Log.open(join(dir, 'bad-0'))
    const builder = new BatchBuilder()
    builder.append(BigInt(Date.now()), { key: null, value: null })
    const one = builder.build() ?? expect.fail('no batch')
    for (let i = 3; i < 30_000; i++) log.appendAsLeader(Buffer.from(one))
    log.close()
    writeFileSync(join(dir, 'bad-0', '00000000000000030000.snapshot'), 'damaged')
    const client = await connected(await served({ dir, readOnly: true }))
    const fetched = (): Promise<JsonObject> => callJson(client, 'Fetch', 12, fetchFrom(0, 0))
    const withBad = (partition: object): object => ({
      responses: [{ partitions: [partition] }, GOOD],
    })
    expect(await fetched()).toMatchObject(
      withBad({ errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER }),
    )
    await expect.poll(fetched).toMatchObject(withBad({ errorCode: 0, lastStableOffset: 2 }))
  })
})
