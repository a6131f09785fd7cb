import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { MetadataObserver } from '../../../src/kafka/client/metadata-observer.ts'
import { metadataBatch } from '../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { fakeController, type FetchAnswer } from '../../support/kafka/fake-controller.ts'
import { FIXTURES } from '../../support/fixtures.ts'

const LEADER = { leaderId: 1, leaderEpoch: 3 }

function topic(baseOffset: bigint, epoch: number, name: string): Buffer {
  const value = { name, topicId: name.padEnd(22, 'x') }
  const record = encodeMetadataRecord({ type: 'TopicRecord', value }, 27)
  return metadataBatch({ baseOffset, epoch, timestamp: 0n }, [record])
}

/** @param giveUpMs short where no controller is to be found; elsewhere a busy machine may take its time */
async function opened(
  ports: readonly number[],
  { giveUpMs = 60_000 } = {},
): Promise<MetadataObserver> {
  const controllers = ports.map((port) => ({ host: '127.0.0.1', port }))
  const observer = await MetadataObserver.open({ controllers, giveUpMs })
  onTestFinished(() => observer.close())
  return observer
}

const namesIn = ({ log }: MetadataObserver): string[] =>
  Array.from(log.state.topics.values(), ({ name }) => name)

const NOTHING_THERE = 1

it('goes to the controller that another one names', async () => {
  const leader = await fakeController({
    fetch: ({ currentLeaderEpoch }) => {
      expect(currentLeaderEpoch).toBe(3)
      return { currentLeader: LEADER, records: topic(0n, 3, 'a'), highWatermark: 1n }
    },
  })
  const other = await fakeController({
    fetch: () => ({
      errorCode: ERROR_CODES.FENCED_LEADER_EPOCH,
      currentLeader: LEADER,
      nodeEndpoints: [{ nodeId: 1, host: '127.0.0.1', port: leader }],
    }),
  })
  const observer = await opened([NOTHING_THERE, other])
  expect([namesIn(observer), observer.clusterId, observer.leaderId]).toEqual([['a'], 'fake', 1])
})

it('reads a snapshot in parts, and the log from where it ends', async () => {
  const dir = join(FIXTURES, 'quorum/changes', METADATA_DIR_NAME)
  const snapshot = readFileSync(join(dir, '00000000000000002035-0000000002.checkpoint'))
  const port = await fakeController({
    snapshot,
    fetch: ({ fetchOffset }) =>
      fetchOffset === 0n
        ? { currentLeader: LEADER, snapshotId: { endOffset: 2035n, epoch: 2 } }
        : { records: topic(fetchOffset, 3, 'new'), highWatermark: fetchOffset + 1n },
  })
  const observer = await opened([port])
  expect(observer.log.committed).toEqual({ offset: 2036n, epoch: 3 })
  expect(namesIn(observer)).toContain('t1')
  expect(namesIn(observer)).toContain('new')
})

it('takes back what the next leader does not have', async () => {
  const asked: string[] = []
  const answers: FetchAnswer[] = [
    { currentLeader: LEADER, records: topic(0n, 3, 'a'), highWatermark: 1n },
    { records: topic(1n, 3, 'b'), highWatermark: 1n },
    { currentLeader: { leaderId: 1, leaderEpoch: 4 }, divergingEpoch: { epoch: 3, endOffset: 1n } },
    { records: topic(1n, 4, 'c'), highWatermark: 2n },
  ]
  const port = await fakeController({
    fetch: ({ fetchOffset, lastFetchedEpoch }) => {
      asked.push(`${fetchOffset} after epoch ${lastFetchedEpoch}`)
      return answers.shift() ?? {}
    },
  })
  const observer = await opened([port])
  for (let i = 0; i < 3; i++) await observer.advance()
  expect(namesIn(observer)).toEqual(['a', 'c'])
  expect(asked).toEqual([
    '0 after epoch 0',
    '1 after epoch 3',
    '2 after epoch 3',
    '1 after epoch 3',
  ])
})

it('does not follow controllers that lost what was committed', async () => {
  const answers: FetchAnswer[] = [
    { currentLeader: LEADER, records: topic(0n, 3, 'a'), highWatermark: 1n },
    { divergingEpoch: { epoch: 1, endOffset: 0n } },
    { snapshotId: { epoch: 1, endOffset: 0n } },
  ]
  const observer = await opened([await fakeController({ fetch: () => answers.shift() ?? {} })])
  while (answers.length > 0)
    await expect(observer.advance()).rejects.toThrow('the controllers lost committed metadata')
  expect(namesIn(observer)).toEqual(['a'])
})

it('ends with the reason if it has no rights, and if nobody leads or answers', async () => {
  const { CLUSTER_AUTHORIZATION_FAILED, NOT_LEADER_OR_FOLLOWER } = ERROR_CODES
  const closed = await fakeController({ fetch: () => ({ topError: CLUSTER_AUTHORIZATION_FAILED }) })
  await expect(opened([closed])).rejects.toMatchObject({
    kafkaError: 'CLUSTER_AUTHORIZATION_FAILED',
  })
  const electing = await fakeController({ fetch: () => ({ errorCode: NOT_LEADER_OR_FOLLOWER }) })
  await expect(opened([electing], { giveUpMs: 300 })).rejects.toThrow(
    'does not lead the controllers',
  )
  await expect(opened([NOTHING_THERE], { giveUpMs: 300 })).rejects.toThrow(
    '127.0.0.1:1 does not answer',
  )
})

it('asks the other controllers after a refusal', async () => {
  const answers: FetchAnswer[] = [
    { currentLeader: LEADER, records: topic(0n, 3, 'a'), highWatermark: 1n },
  ]
  const refusing = await fakeController({
    fetch: () => answers.pop() ?? { errorCode: ERROR_CODES.CLUSTER_AUTHORIZATION_FAILED },
  })
  const next = await fakeController({
    fetch: () => ({
      currentLeader: { leaderId: 2, leaderEpoch: 4 },
      records: topic(1n, 4, 'b'),
      highWatermark: 2n,
    }),
  })
  const observer = await opened([refusing, next])
  await expect(observer.advance()).rejects.toMatchObject({
    kafkaError: 'CLUSTER_AUTHORIZATION_FAILED',
  })
  await observer.advance()
  expect(namesIn(observer)).toEqual(['a', 'b'])
})

it('names both addresses if the leader that a controller names is of another cluster', async () => {
  const leader = await fakeController({
    fetch: () => ({ topError: ERROR_CODES.INCONSISTENT_CLUSTER_ID }),
  })
  const first = await fakeController({
    fetch: () => ({
      errorCode: ERROR_CODES.FENCED_LEADER_EPOCH,
      currentLeader: LEADER,
      nodeEndpoints: [{ nodeId: 1, host: '127.0.0.1', port: leader }],
    }),
  })
  await expect(opened([first])).rejects.toThrow(
    `127.0.0.1:${leader} leads to another cluster than 127.0.0.1:${first}`,
  )
})
