import { expect, test } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { FETCH, FETCH_BY_ID } from '../../../src/kafka/client/exchanges.ts'
import { ERROR_CODES, errorName } from '../../../src/base/error-codes.ts'
import type { PartitionData } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { NO_BYTES } from '../../../src/kafka/protocol/reader.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { type FetchAnswer, fakeController } from '../../support/kafka/fake-controller.ts'
import { FAST, NODE, recordAt, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'

/** Broker 3 leads a topic of three records, which broker 2 follows. */
async function following() {
  const leader: { highWatermark: bigint; instead?: (fetchOffset: bigint) => FetchAnswer } = {
    highWatermark: 2n,
  }
  const port = await fakeController({
    fetch: ({ fetchOffset }) => ({
      records: fetchOffset < 3n ? recordAt(fetchOffset) : NO_BYTES,
      highWatermark: leader.highWatermark,
      logStartOffset: 0n,
      ...leader.instead?.(fetchOffset),
    }),
  })
  const failures: unknown[] = []
  const controller = await MiniController.start()
  const broker = await started(controller, { onFatal: (error) => void failures.push(error) })
  controller.addBroker(3, port)
  const topicId = controller.createTopic('orders', [3, NODE])
  const bootstrap = `127.0.0.1:${broker.address.port}`
  const cluster = await Cluster.connect({ bootstrap })
  atEndOfTest(() => cluster.close())
  const ask = async (
    fetchOffset: bigint,
    options: { version?: number; maxWaitMs?: number; currentLeaderEpoch?: number } = {},
  ): Promise<{ error: string; offsets: bigint[]; highWatermark: bigint; leader: unknown }> => {
    const { version = 18, maxWaitMs = 0, currentLeaderEpoch = 0 } = options
    const exchange = version < 13 ? { ...FETCH, lastVersion: version } : FETCH_BY_ID
    const answer = await cluster.send(NODE, exchange, {
      ...{ clusterId: null, replicaId: -1, replicaState: { replicaId: -1, replicaEpoch: -1n } },
      ...{ maxWaitMs, minBytes: 1, maxBytes: 1_000_000, isolationLevel: 0 },
      ...{ sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [], rackId: '' },
      topics: [
        {
          topic: 'orders',
          topicId,
          partitions: [
            {
              ...{ partition: 0, currentLeaderEpoch, fetchOffset, lastFetchedEpoch: -1 },
              ...{ logStartOffset: -1n, partitionMaxBytes: 1_000_000 },
              ...{ replicaDirectoryId: topicId, highWatermark: -1n },
            },
          ],
        },
      ],
    })
    const data = answer.responses[0]?.partitions[0] as PartitionData
    const { records } = data
    const found = Buffer.isBuffer(records) ? [...batchesIn(records)] : []
    const offsets = found.map(({ baseOffset }) => baseOffset)
    const { errorCode, highWatermark, currentLeader } = data
    const leader = [currentLeader?.leaderEpoch, answer.nodeEndpoints?.map(({ port: at }) => at)]
    return { error: errorName(errorCode), offsets, highWatermark, leader }
  }
  await expect.poll(() => broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(3n)
  await expect.poll(() => broker.logs.logs.get('orders-0')?.log.highWatermark).toBe(2n)
  return { ask, leader, port, broker, controller, topicId, failures }
}

test('a follower serves consumers up to its high watermark', async () => {
  const { ask } = await following()
  expect(await ask(0n)).toMatchObject({ error: 'NONE', offsets: [0n, 1n], highWatermark: 2n })
  expect(await ask(2n)).toMatchObject({ error: 'NONE', offsets: [] })
  expect(await ask(3n)).toMatchObject({ error: 'NONE', offsets: [] })
  expect(await ask(4n)).toMatchObject({ error: 'OFFSET_OUT_OF_RANGE' })
  expect(await ask(0n, { currentLeaderEpoch: 1 })).toMatchObject({ error: 'UNKNOWN_LEADER_EPOCH' })
  // Older consumers know leaders only.
  expect(await ask(0n, { version: 10 })).toMatchObject({ error: 'NOT_LEADER_OR_FOLLOWER' })
})

test('a consumer that waits at a follower hears of what all replicas have', async () => {
  const { ask, leader } = await following()
  const waiting = ask(2n, { maxWaitMs: 30_000 })
  leader.highWatermark = 3n
  expect(await waiting).toMatchObject({ error: 'NONE', offsets: [2n], highWatermark: 3n })
})

test('a follower shows nobody what is left of another leader', async () => {
  const { ask, broker, leader } = await following()
  leader.highWatermark = 1n
  const log = broker.logs.logs.get('orders-0')?.log
  await expect.poll(() => log?.highWatermark).toBe(1n)
  // The leader goes on in a later epoch. What it says of epoch 0 is not all that the follower has to cut.
  leader.instead = (fetchOffset) =>
    fetchOffset === 3n
      ? { highWatermark: 9n, divergingEpoch: { epoch: 0, endOffset: 2n }, records: NO_BYTES }
      : { errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER, records: NO_BYTES }
  await expect.poll(() => log?.logEndOffset).toBe(2n)
  expect(await ask(0n)).toMatchObject({ offsets: [0n], highWatermark: 1n })
})

test('a leader that sends the wrong records costs its follower no log directory', async () => {
  const { broker, leader, failures } = await following()
  let asked = 0
  leader.instead = () => ({ records: recordAt(BigInt(asked++ && 1)) })
  await expect.poll(() => asked).toBeGreaterThan(1)
  leader.instead = () => ({ highWatermark: 3n })
  await expect.poll(() => broker.logs.logs.get('orders-0')?.log.highWatermark).toBe(3n)
  expect(failures).toEqual([])
})

test('a client that does not know of an election hears who leads', async () => {
  const { ask, port, controller, topicId } = await following()
  controller.moveLeader(topicId, 3)
  await expect
    .poll(() => ask(0n))
    .toMatchObject({ error: 'FENCED_LEADER_EPOCH', leader: [1, [port]] })
})

test('nothing is written to a partition that is followed', async () => {
  const { broker } = await following()
  const { replicas } = broker.services
  const partition = replicas.readable('orders', 0)
  if (typeof partition === 'string') throw new Error(partition)
  expect(errorName(replicas.append(partition, recordAt(0n)).errorCode)).toBe(
    'NOT_LEADER_OR_FOLLOWER',
  )
  expect(replicas.partition('orders', 0)).toBe('NOT_LEADER_OR_FOLLOWER')
})

test('a selector that is not known is refused', async () => {
  const controller = await MiniController.start()
  const brokerConfig = { ...FAST, 'replica.selector.class': 'com.example.Nearest' }
  await expect(started(controller, { brokerConfig })).rejects.toThrow(/com\.example\.Nearest/)
  expect(controller.registrations).toEqual([])
})
