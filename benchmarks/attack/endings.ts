import { strict as assert } from 'node:assert'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { writeGroupRecord } from '../../src/protocol/coordinator-record.ts'
import { ZERO_UUID } from '../../src/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { type Attack, createTopics, createWide, fetchOf, produceTo, range } from './attacks.ts'
import { AttackClient } from './client.ts'
import { connectToCoordinators, NEW_PRODUCER, offsetsOf, OUTSIDER } from './coordinators.ts'
import {
  ADD_PARTITIONS_TO_TXN,
  END_TXN,
  FETCH,
  INIT_PRODUCER_ID,
  JOIN_GROUP,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  PRODUCE,
} from './exchanges.ts'
import { deleteTopic, fillDisk } from './full-disk.ts'
import { heartbeat, staticJoin, subscribedTo } from './groups.ts'

interface Producer {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** @returns whether it became true in time */
async function within(seconds: number, isSo: () => boolean | Promise<boolean>): Promise<boolean> {
  for (const end = performance.now() + 1000 * seconds; performance.now() < end; await sleep(20)) {
    if (await isSo()) return true
  }
  return false
}

export async function begin(
  client: AttackClient,
  transactionTimeoutMs: number,
  transactionalId = 'id',
): Promise<Producer & { readonly errorCode: number }> {
  const request = { ...NEW_PRODUCER, transactionalId, transactionTimeoutMs }
  const {
    producerId = -1n,
    producerEpoch = -1,
    errorCode = -1,
  } = (await client.call(INIT_PRODUCER_ID, 4, request)) ?? {}
  return { transactionalId, producerId, producerEpoch, errorCode }
}

/** Appends a record of a transaction to `wide`. @returns the error code */
export async function send(
  client: AttackClient,
  { transactionalId, producerId, producerEpoch }: Producer,
  baseSequence = 0,
  apiVersion = 12,
): Promise<number | undefined> {
  const builder = new BatchBuilder({
    producerId,
    producerEpoch,
    baseSequence,
    isTransactional: true,
  })
  builder.append(BigInt(Date.now()), { key: null, value: null })
  const request = produceTo([{ name: 'wide', records: builder.build() ?? null }])
  const answer = await client.call(PRODUCE, apiVersion, { ...request, transactionalId })
  return answer?.responses[0]?.partitionResponses[0]?.errorCode
}

/** Whether `wide` has no open transaction. */
async function isStable(client: AttackClient): Promise<boolean> {
  const answer = await client.call(FETCH, 12, { ...fetchOf('wide', [0]), isolationLevel: 1 })
  const partition = answer?.responses[0]?.partitions[0]
  return partition?.errorCode === 0 && partition.lastStableOffset === partition.highWatermark
}

/** Commits offsets of `wide` for the group `g`. @returns the error code */
async function commit(client: AttackClient, count = 1): Promise<number | undefined> {
  const request = {
    ...OUTSIDER,
    groupId: 'g',
    retentionTimeMs: -1n,
    topics: offsetsOf(range(count)),
  }
  return (await client.call(OFFSET_COMMIT, 8, request))?.topics[0]?.partitions[0]?.errorCode
}

/** Creates `wide` again, of which `g` has read nothing then. */
async function assertUnread(port: number): Promise<string> {
  await createWide(port, 1)
  const client = await AttackClient.connect(port)
  const topics = [{ name: 'wide', partitionIndexes: [0] }]
  let offset: bigint | undefined
  await within(20, async () => {
    const answer = await client.call(OFFSET_FETCH, 7, {
      groupId: 'g',
      groups: [],
      topics,
      requireStable: false,
    })
    offset = answer?.topics[0]?.partitions[0]?.committedOffset
    return answer?.errorCode === 0
  })
  assert(offset === -1n, `the new topic has the committed offset ${offset}`)
  return 'the new topic has no offset'
}

/** Attacks on what has to come to an end: a membership, a transaction, a topic's offsets, the broker. */
export const ATTACKS_ON_ENDINGS: readonly Attack[] = [
  {
    name: 'the end of the last new member beside 100 classic ones with 300 topics each',
    run: async (port) => {
      await createWide(port, 10)
      const client = await connectToCoordinators(port)
      await heartbeat(client, { subscribedTopicNames: ['wide'] })
      const protocols = subscribedTo(['wide', ...range(299).map((i) => `${i}`.padStart(40, 't'))])
      for (const i of range(100)) {
        const joined = await client.call(JOIN_GROUP, 9, { ...staticJoin(i), protocols })
        assert.equal(joined?.errorCode, 0)
      }
      const leave = async (): Promise<number | undefined> =>
        (await heartbeat(client, { memberEpoch: -1 }))?.errorCode
      const errorCode = await leave()
      if (errorCode === 0) return 'it has left'
      await sleep(50_000)
      throw new Error(`error code ${errorCode}, and ${await leave()} when its session is over`)
    },
  },
  {
    name: 'the end of a transaction that has taken as many partitions as its record holds',
    run: async (port) => {
      const names = range(4079).map((i) => `${i}`.padStart(249, 't'))
      await createTopics(port, names)
      await createWide(port, 200)
      const client = await connectToCoordinators(port)
      const producer = await begin(client, 10_000)
      const add = async (topics: readonly string[], partition: number): Promise<boolean> => {
        const answer = await client.call(ADD_PARTITIONS_TO_TXN, 3, {
          transactions: [],
          v3AndBelowTransactionalId: producer.transactionalId,
          v3AndBelowProducerId: producer.producerId,
          v3AndBelowProducerEpoch: producer.producerEpoch,
          v3AndBelowTopics: topics.map((name) => ({ name, partitions: [partition] })),
        })
        return answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode === 0
      }
      assert(await add(['wide', ...names], 0))
      assert.equal(await send(client, producer, 0, 9), 0)
      for (let partition = 1; await add(['wide'], partition); partition++);
      if (await within(35, () => isStable(client))) return 'aborted'
      const { errorCode } = await begin(client, 10_000)
      throw new Error(`open 25 s after its timeout; error code ${errorCode} for the next producer`)
    },
  },
  {
    name: 'the end of two transactions by their timeout in the last epochs of a producer',
    run: async (port) => {
      await createWide(port, 1)
      const client = await connectToCoordinators(port)
      for (let i = 0; i < 32_766; i++) await begin(client, 1000)
      let producer: Producer = await begin(client, 1000)
      assert.equal(await send(client, producer), 0)
      assert(await within(15, () => isStable(client)))
      const aborted = await client.call(END_TXN, 5, { ...producer, committed: false })
      if (aborted?.errorCode !== 0) return 'fenced'
      producer = {
        ...producer,
        producerId: aborted.producerId ?? -1n,
        producerEpoch: aborted.producerEpoch ?? -1,
      }
      assert.equal(await send(client, producer), 0)
      assert(await within(15, () => isStable(client)))
      const errorCode = await send(client, producer, 1)
      const ended = await client.call(END_TXN, 5, { ...producer, committed: true })
      assert(
        errorCode !== 0 || ended?.errorCode !== 0,
        `committed without its first record, in epoch ${producer.producerEpoch}`,
      )
      return 'fenced'
    },
  },
  {
    name: 'the end of the offsets of a topic that is deleted on a full disk',
    diskMb: 50,
    run: async (port, root) => {
      await createWide(port, 300)
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client, 300), 0)
      const free = fillDisk(root)
      assert.equal(await deleteTopic(client, 'wide'), 0)
      free()
      await sleep(10_000)
      return assertUnread(port)
    },
  },
  {
    name: 'the end of the offsets of a topic whose deletion a kill interrupts',
    beforeKill: async (port, root) => {
      await createWide(port, 1000)
      const client = await connectToCoordinators(port)
      assert.equal(await commit(client), 0)
      void deleteTopic(client, 'wide')
      assert(await within(10, () => !existsSync(join(root, 'wide-0'))))
    },
    run: assertUnread,
  },
  {
    name: 'the end of the broker by SIGTERM while DeleteTopics waits for a batch of offsets to be unpacked',
    // The broker of `run` has to outlive its attack.
    beforeKill: async (port, root) => {
      await createTopics(port, ['__consumer_offsets', 'wide'])
      const client = await connectToCoordinators(port)
      const builder = new BatchBuilder({ compressionType: 'gzip' })
      const key = { group: 'g', topic: 'wide', partition: 0 }
      const value = {
        ...{ offset: 7n, leaderEpoch: -1, metadata: 'x'.repeat(900), topicId: ZERO_UUID },
        ...{ commitTimestamp: BigInt(Date.now()), expireTimestamp: -1n },
      }
      const record = writeGroupRecord({ type: 'OffsetCommit', key, value }, 3)
      for (let i = 0; i < 50_000; i++) builder.append(value.commitTimestamp, record)
      // A folder that comes back is read anew, as at a start.
      const [dir, away] = [join(root, '__consumer_offsets-0'), join(root, '../away')]
      renameSync(dir, away)
      await commit(client)
      writeFileSync(join(away, '00000000000000000000.log'), builder.build() ?? '')
      renameSync(away, dir)
      assert(
        await within(
          20,
          async () => (await commit(client)) === ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
        ),
      )
      const { pid } = JSON.parse(readFileSync(join(root, '.lock'), 'utf8')) as { pid: number }
      void deleteTopic(client, 'wide')
      assert(await within(10, () => !existsSync(join(root, 'wide-0'))))
      process.kill(pid, 'SIGTERM')
      const hasStopped = (): boolean => existsSync(join(root, '.kafka_cleanshutdown'))
      assert(await within(10, hasStopped), 'serve hangs after SIGTERM')
    },
    run: assertUnread,
  },
]
