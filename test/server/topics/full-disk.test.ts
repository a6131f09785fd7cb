import { readdirSync } from 'node:fs'
import { expect, it, vi } from 'vitest'
import { ZERO_UUID } from '../../../src/base/bytes/uuid.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { ADD_OFFSETS_TO_TXN_REQUEST } from '../../../src/kafka/protocol/messages/add-offsets-to-txn-request.ts'
import { ADD_OFFSETS_TO_TXN_RESPONSE } from '../../../src/kafka/protocol/messages/add-offsets-to-txn-response.ts'
import { FIND_COORDINATOR_REQUEST } from '../../../src/kafka/protocol/messages/find-coordinator-request.ts'
import { FIND_COORDINATOR_RESPONSE } from '../../../src/kafka/protocol/messages/find-coordinator-response.ts'
import { TXN_OFFSET_COMMIT_REQUEST } from '../../../src/kafka/protocol/messages/txn-offset-commit-request.ts'
import { TXN_OFFSET_COMMIT_RESPONSE } from '../../../src/kafka/protocol/messages/txn-offset-commit-response.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import { LogManager } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { connected, served } from '../../support/server/served.ts'
import { deleteTopic } from '../../support/whole-steps.ts'

const PARTITIONS = 20

/** A broker whose metadata takes no change for so many times. */
async function withFullDisk(refusals: number) {
  const { services, logs } = await served({})
  const { topics, metadata } = services
  const topic = topics.create('orders', PARTITIONS, new Map())
  const change = vi.spyOn(metadata, 'change')
  for (let i = 0; i < refusals; i++) {
    change.mockImplementationOnce(() => {
      throw storageIoError('write to', 'log', Object.assign(new Error('full'), { code: 'ENOSPC' }))
    })
  }
  const dirs = (): string[] => readdirSync(logs.root).filter((name) => name.startsWith('orders'))
  return { topics, metadata, logs, folders: dirs, topic, steps: topics.deleteInSteps(topic) }
}

it.each([1, 5])('a topic is deleted in steps if a full disk refuses it %i times', async (count) => {
  const { metadata, folders: dirs, steps } = await withFullDisk(count)
  let before = dirs()
  for (const step of steps) {
    const now = dirs()
    expect(before.filter((name) => !now.includes(name)).length).toBeLessThan(3)
    before = now
    await step
  }
  expect([dirs(), metadata.image.topics.has('orders')]).toEqual([[], false])
})

it('the deletion fails if the space of all partitions is not enough, and the topic gets logs again', async () => {
  const { topics, folders: dirs, steps } = await withFullDisk(6)
  await expect(async () => {
    for (const step of steps) await step
  }).rejects.toThrow('ENOSPC')
  for (const step of topics.createMissingLogs()) await step
  expect(dirs()).toHaveLength(PARTITIONS)
})

it('a topic that gets the name meanwhile keeps its partitions', async () => {
  const { topics, logs, folders: dirs, topic, steps } = await withFullDisk(5)
  while (logs.logs.has('orders-1')) await steps.next().value
  deleteTopic(topics, topic)
  topics.create('orders', PARTITIONS, new Map())
  for (const step of steps) await step
  expect(dirs().filter((name) => !name.endsWith('-delete'))).toHaveLength(PARTITIONS)
})

it('a deleted directory that cannot be removed does not keep a topic from being deleted', async () => {
  const { metadata, steps } = await withFullDisk(1)
  const removing = vi.spyOn(LogManager.prototype, 'removeAllDeletedInSteps')
  atEndOfTest(() => removing.mockRestore())
  removing.mockImplementation(() => {
    throw storageIoError('remove', 'folder', Object.assign(new Error('busy'), { code: 'EBUSY' }))
  })
  for (const step of steps) await step
  expect(metadata.image.topics.has('orders')).toBe(false)
})

it('there is no coordinator while its topic cannot be created, and the connection stays', async () => {
  const broker = await served({ brokerConfig: { 'offsets.topic.num.partitions': '2' } })
  broker.services.topics.create('orders', 1, new Map())
  const client = await connected(broker)
  const create = vi.spyOn(LogManager.prototype, 'create').mockImplementation(() => {
    throw storageIoError('create', 'folder', Object.assign(new Error('full'), { code: 'ENOSPC' }))
  })
  atEndOfTest(() => create.mockRestore())
  const find = async () => {
    const messages = { request: FIND_COORDINATOR_REQUEST, response: FIND_COORDINATOR_RESPONSE }
    const request = { key: '', keyType: 0, coordinatorKeys: ['g', 'h'] }
    return (await client.call(messages, 6, request)).coordinators
  }
  const refusal = { errorCode: ERROR_CODES.COORDINATOR_NOT_AVAILABLE }
  const told = { ...refusal, errorMessage: expect.stringContaining('ENOSPC') as unknown }
  expect(await find()).toMatchObject([told, told])
  expect(create).toHaveBeenCalledOnce()

  const producer = { transactionalId: 't', producerId: 0n, producerEpoch: 0, groupId: 'g' }
  const add = { request: ADD_OFFSETS_TO_TXN_REQUEST, response: ADD_OFFSETS_TO_TXN_RESPONSE }
  expect(await client.call(add, 3, producer)).toMatchObject(refusal)
  const commit = { request: TXN_OFFSET_COMMIT_REQUEST, response: TXN_OFFSET_COMMIT_RESPONSE }
  const offset = {
    partitionIndex: 0,
    committedOffset: 1n,
    committedLeaderEpoch: -1,
    committedMetadata: '',
  }
  const { topics } = await client.call(commit, 3, {
    ...producer,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    topics: [{ name: 'orders', topicId: ZERO_UUID, partitions: [offset] }],
  })
  expect(topics[0]?.partitions).toMatchObject([refusal])

  create.mockRestore()
  expect(await find()).toMatchObject([{ errorCode: 0 }, { errorCode: 0 }])
})
