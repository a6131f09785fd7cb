import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import { newTopic } from '../../../src/server/topics/topic-manager.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import type { Steps } from '../../../src/base/concurrency/steps.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'
import { deleteTopic, fetchOffsets } from '../../support/whole-steps.ts'

const FOUR = { 'offsets.topic.num.partitions': '4' }

/** Does steps until there are no more, or it `isFarEnough`. */
async function run<Result>(
  steps: Steps<Result>,
  isFarEnough = () => false,
): Promise<Result | undefined> {
  while (!isFarEnough()) {
    const step = steps.next()
    if (step.done === true) return step.value
    await step.value
  }
  return undefined
}

it('makes a partition at a time, and no more once the topic is deleted', async () => {
  const { topics, metadata, logs } = (await served()).services
  const steps = topics.createInSteps(newTopic('orders', 5))
  await run(steps, () => logs.logs.size > 0)
  steps.next()
  expect([...logs.logs.keys()]).toEqual(['orders-0', 'orders-1'])
  const orders = metadata.image.topics.get('orders')
  expect(orders?.partitions).toHaveLength(5)
  if (orders !== undefined) deleteTopic(topics, orders)
  expect(steps.next().done).toBe(true)
  expect(logs.logs.size).toBe(0)
  expect(topics.create('orders', 2, new Map()).topicId).not.toBe(orders?.topicId)
  expect(logs.logs.size).toBe(2)
})

it('makes a topic of a coordinator once, and all who need it wait for its end', async () => {
  const { topics, logs } = (await served({ brokerConfig: FOUR })).services
  const create = vi.spyOn(logs, 'create')
  const first = topics.ensureInternal('__consumer_offsets')
  await run(first, () => logs.logs.size > 0)
  expect(logs.logs.size).toBe(1)
  const second = run(topics.ensureInternal('__consumer_offsets')).then(() => logs.logs.size)
  await run(first)
  expect(await second).toBe(4)
  expect(topics.ensureInternal('__consumer_offsets').next().done).toBe(true)
  expect(create).toHaveBeenCalledTimes(4)
})

it('lets the first of several requests at once create, widen or delete a topic', async () => {
  const { topics, metadata, logs } = (await served()).services
  const twice = <Result>(steps: () => Steps<Result>) => Promise.all([run(steps()), run(steps())])
  const [orders = expect.fail('no topic'), other] = await twice(() =>
    topics.createInSteps(newTopic('orders', 2)),
  )
  expect(other).toBeUndefined()
  const widened = twice(() => topics.addPartitionsInSteps(orders, 3))
  const deleted = twice(() => topics.deleteInSteps(orders))
  expect([await widened, await deleted]).toEqual([
    [true, false],
    [true, false],
  ])
  expect([metadata.image.topics.size, logs.logs.size]).toEqual([0, 0])
})

it('makes a topic of a coordinator for the next who needs it, if that failed', async () => {
  const { topics, metadata, logs } = (await served({ brokerConfig: FOUR })).services
  const first = topics.ensureInternal('__consumer_offsets')
  const second = topics.ensureInternal('__consumer_offsets')
  const create = vi.spyOn(logs, 'create').mockImplementationOnce(() => {
    throw new Error('no space')
  })
  await expect(run(first)).rejects.toThrow('no space')
  expect(metadata.image.topics.size).toBe(0)
  await run(second)
  expect(create).toHaveBeenCalledTimes(5)
  expect(logs.logs.size).toBe(4)
})

it('deletes one partition at a time, and all before a new topic gets the name', async () => {
  const { topics, metadata, logs } = (await served()).services
  const steps = topics.deleteInSteps(topics.create('orders', 120, new Map()))
  await run(steps, () => !metadata.image.topics.has('orders'))
  expect(logs.logs.size).toBe(119)
  topics.create('orders', 2, new Map())
  expect([...logs.logs.keys()]).toEqual(['orders-0', 'orders-1'])
  expect(steps.next().done).toBe(true)
  expect(logs.logs.size).toBe(2)
})

it('a crash before a new topic has its directories does not make a loss of the records of its deleted namesake', async () => {
  const [dir, crashed] = [temporaryDir(), temporaryDir()]
  const { topics, metadata, logs } = (await served({ dir })).services
  const old = topics.create('orders', 1, new Map())
  const builder = new BatchBuilder()
  builder.append(0n, { key: null, value: null })
  logs.logs.get('orders-0')?.log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  logs.logs.get('orders-0')?.log.flush()
  await logs.checkpointAsync()
  deleteTopic(topics, old)
  const steps = topics.createInSteps(newTopic('orders', 1))
  const copy = (): void =>
    cpSync(dir, crashed, { recursive: true, filter: (path) => !path.endsWith('lock') })
  const apply = metadata.change.bind(metadata)
  vi.spyOn(metadata, 'change').mockImplementation(function* (decide) {
    const isChanged = yield* apply(decide)
    copy()
    return isChanged
  })
  await run(steps)
  const again = await served({ dir: crashed })
  expect([again.logs.logs.has('orders-0'), again.losses]).toEqual([true, []])
})

it('a stop finishes the deletion of a topic', async () => {
  const dir = temporaryDir()
  const broker = await served({ dir })
  const { topics, logs } = broker.services
  await run(
    topics.deleteInSteps(topics.create('orders', 120, new Map())),
    () => logs.logs.size < 120,
  )
  await broker.close()
  expect(readdirSync(dir).filter((name) => /^orders-\d+$/.test(name))).toEqual([])
})

it('makes a topic, also in the place of a deleted one, while other threads wait for the disk', async () => {
  const { topics, logs } = (await served()).services
  const old = topics.create('orders', 2, new Map())
  await logs.checkpointAsync()
  const onLoop = vi.spyOn(diskFileSystem, 'syncDirectory')
  atEndOfTest(() => onLoop.mockRestore())
  deleteTopic(topics, old)
  for (const step of topics.createInSteps(newTopic('orders', 70))) await step
  expect(onLoop).not.toHaveBeenCalled()
  expect(readFileSync(`${logs.root}/recovery-point-offset-checkpoint`, 'utf8')).toBe('0\n0\n')
  expect(logs.logs.size).toBe(70)
  for (const { log } of logs.logs.values())
    expect(readdirSync(log.dir)).toContain('partition.metadata')
})

it('takes a topic back that another thread could not bring to the disk', async () => {
  const { topics, metadata, logs } = (await served()).services
  const aside = vi
    .spyOn(diskFileSystem, 'syncDirectoryInBackground')
    .mockRejectedValueOnce(new Error('EIO'))
  atEndOfTest(() => aside.mockRestore())
  const create = async (): Promise<void> => {
    for (const step of topics.createInSteps(newTopic('orders', 3))) await step
  }
  await expect(create()).rejects.toThrow('could not be written')
  expect([metadata.image.topics.size, logs.logs.size]).toEqual([0, 0])
})

it('a stop finishes a deletion that still waits for the disk', async () => {
  const dir = temporaryDir()
  const broker = await served({ dir })
  const { topics, metadata } = broker.services
  const steps = topics.deleteInSteps(topics.create('orders', 120, new Map()))
  let waiting = steps.next().value
  while (waiting === undefined) waiting = steps.next().value
  expect(metadata.image.topics.has('orders')).toBe(true)
  const closed = broker.close()
  await waiting
  await setTimeout(50)
  await run(steps, () => !metadata.image.topics.has('orders'))
  await closed
  expect(readdirSync(dir).filter((name) => /^orders-\d+$/.test(name))).toEqual([])
})

it('and takes the offsets of that topic away', async () => {
  const dir = temporaryDir()
  const options = { dir, topics: { orders: {} }, brokerConfig: FOUR }
  const broker = await served(options)
  const { topics, metadata, groups } = broker.services
  await run(topics.ensureInternal('__consumer_offsets'))
  const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: '' }]
  const commit = { groupId: 'readers', topics: [{ name: 'orders', partitions }] }
  await callJson(await connected(broker), 'OffsetCommit', 8, commit)
  expect(fetchOffsets(groups, 'readers', undefined, false)).toHaveLength(1)
  const steps = topics.deleteInSteps(metadata.image.topics.get('orders') ?? expect.fail('no topic'))
  steps.next()
  const closed = broker.close()
  expect(await run(steps)).toBe(true)
  await closed
  const next = await served(options)
  expect(fetchOffsets(next.services.groups, 'readers', undefined, false)).toEqual([])
})
