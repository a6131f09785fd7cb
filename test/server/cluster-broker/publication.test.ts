import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import { MetadataObserver } from '../../../src/kafka/client/metadata-observer.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BrokerConnections } from '../../../src/server/cluster-broker/broker-connections.ts'
import { Roles } from '../../../src/server/cluster-broker/roles.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { whenReplicated } from '../../../src/server/replicas/delayed-produce.ts'
import type { Partition } from '../../../src/server/replicas/partition.ts'
import { Checkpoints } from '../../../src/storage/log-dir/checkpoints.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { clientOf, NODE, recordAt, started } from '../../support/kafka/mini-cluster.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson, errorsOf } from '../../support/protocol/json-requests.ts'
import { connected } from '../../support/server/served.ts'
import { fetchOffsets } from '../../support/whole-steps.ts'

test('lets clients have a turn while it takes over many partitions, and their deletion', async () => {
  const controller = await MiniController.start()
  const { logs } = await started(controller)
  const ids = Array.from({ length: 300 }, (_, i) => controller.createTopic(`topic-${i}`, [NODE]))
  const sizes = new Set<number>()
  const until = async (size: number): Promise<void> => {
    for (; logs.logs.size !== size; await nextTurn()) sizes.add(logs.logs.size)
  }
  await until(ids.length)
  expect(sizes.size).toBeGreaterThan(2)
  sizes.clear()
  controller.write(
    ...ids.map((topicId) => ({ type: 'RemoveTopicRecord', value: { topicId } }) as const),
  )
  await until(0)
  expect(sizes.size).toBeGreaterThan(2)
})

test('forgets what groups have committed for a topic that is deleted', async () => {
  const controller = await MiniController.start()
  const broker = await started(controller)
  controller.createTopic('__consumer_offsets', [NODE])
  const topicId = controller.createTopic('orders', [NODE])
  const { admin, producer } = await clientOf(broker)
  await producer.send({ topic: 'orders', messages: [{ value: 'a' }] })
  await admin.setOffsets({
    groupId: 'readers',
    topic: 'orders',
    partitions: [{ partition: 0, offset: '1' }],
  })
  const committed = (): unknown => fetchOffsets(broker.services.groups, 'readers', undefined, false)
  expect(committed()).toMatchObject([{ topic: 'orders', offset: 1n }])
  controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
  controller.createTopic('orders', [NODE])
  await expect.poll(committed).toEqual([])
})

test('looks for deleted topics before it publishes, and hides them together when it does', async () => {
  const controller = await MiniController.start()
  const names = Array.from({ length: 499 }, (_, i) => `topic-${i}`)
  controller.addBroker(3, 1)
  const ids = names.map((name) => controller.createTopic(name, [3]))
  const { metadata, groups, logs } = (await started(controller)).services
  // Its log shows that the changes before it are taken over.
  ids.push(controller.createTopic('last', [NODE]))
  await expect.poll(() => logs.logs.size).toBe(1)
  const { topics } = metadata.image
  const all = topics.values.bind(topics)
  const events: string[] = []
  vi.spyOn(topics, 'values').mockImplementation(() => {
    events.push(`looks while ${metadata.image.topics.size} are seen`)
    return all()
  })
  vi.spyOn(groups, 'topicsDeleted').mockImplementation(({ length }) => {
    if (length > 0) events.push(`hides ${length} while ${metadata.image.topics.size} are seen`)
    return []
  })
  controller.write(
    ...ids.map((topicId) => ({ type: 'RemoveTopicRecord', value: { topicId } }) as const),
  )
  await expect
    .poll(() => events)
    .toEqual(['looks while 500 are seen', 'hides 500 while 0 are seen'])
})

test('topics follow their settings and those of the broker when these change', async () => {
  const controller = await MiniController.start()
  const { logs } = await started(controller)
  controller.createTopic('orders', [NODE])
  const retention = (): unknown => logs.logs.get('orders-0')?.log.config.retentionMs
  const set = (
    resourceType: number,
    resourceName: string,
    name: string,
    value: string | null,
  ): void =>
    void controller.write({
      type: 'ConfigRecord',
      value: { resourceType, resourceName, name, value },
    })
  set(4, '', 'log.retention.ms', '1000')
  await expect.poll(retention).toBe(1000n)
  set(2, 'orders', 'retention.ms', '2000')
  await expect.poll(retention).toBe(2000n)
  set(2, 'orders', 'retention.ms', null)
  await expect.poll(retention).toBe(1000n)
})

test('what was asked of a leader counts for nothing in a topic that has got its name', async () => {
  const controller = await MiniController.start()
  const { replicas } = (await started(controller)).services
  controller.addBroker(3, 1)
  const ledIn = (topicId: string): Promise<Partition> =>
    vi.waitUntil(() => {
      const led = replicas.partition('orders', 0)
      return typeof led !== 'string' && led.topicId === topicId && led
    }, 60_000)
  const old = await ledIn(controller.createTopic('orders', [NODE, 3]))
  controller.write({ type: 'RemoveTopicRecord', value: { topicId: old.topicId } })
  replicas.append(await ledIn(controller.createTopic('orders', [NODE])), recordAt(0n))
  const errors = await whenReplicated(replicas, [{ partition: old, endOffset: 1n }], 60_000)
  expect(errors).toEqual(['NOT_LEADER_OR_FOLLOWER'])
  const position = { brokerId: 3, brokerEpoch: -1n, fetchOffset: 0n, logStartOffset: 0n }
  expect(old.followers?.fetched(position)).toBe('NOT_LEADER_OR_FOLLOWER')
})

describe('between a change of the metadata and the new role of a partition', () => {
  /** Lets the controllers change something, and holds the broker before its first step. @returns what lets it go on */
  async function heldAfter(change: () => void): Promise<() => void> {
    let goOn = (): void => undefined
    const held = new Promise<void>((resolve) => (goOn = resolve))
    const apply = vi.spyOn(Roles.prototype, 'apply')
    apply.mockImplementationOnce(function* (this: Roles, now, isFirst) {
      yield held
      yield* this.apply(now, isFirst)
    })
    atEndOfTest(() => {
      goOn()
      apply.mockRestore()
    })
    change()
    await expect.poll(() => apply.mock.calls).not.toEqual([])
    return goOn
  }

  /** The leader epoch of a record that is appended now, or why none is. */
  function epochOfNewRecord({ services: { replicas } }: Broker): number | string | undefined {
    const partition = replicas.partition('orders', 0)
    if (typeof partition === 'string') return partition
    expect(replicas.append(partition, recordAt(0n)).errorCode).toBe(0)
    return partition.log.leaderEpochs.latestEpoch
  }

  test("a leader does not write in its successor's epoch, where no follower would cut it off", async () => {
    const controller = await MiniController.start()
    const broker = await started(controller)
    controller.addBroker(3, 1)
    const topicId = controller.createTopic('orders', [NODE, 3])
    await expect.poll(() => epochOfNewRecord(broker)).toBe(0)
    const goOn = await heldAfter(() => controller.moveLeader(topicId, 3))
    expect(broker.services.nodes.leaderOf('orders', 0)).toEqual({ leaderId: 3, leaderEpoch: 1 })
    expect(epochOfNewRecord(broker)).toBe(0)
    goOn()
    await expect.poll(() => epochOfNewRecord(broker)).toBe('NOT_LEADER_OR_FOLLOWER')
  })

  test('a topic that was created again is not served from the log of the deleted one', async () => {
    const controller = await MiniController.start()
    const broker = await started(controller)
    const topicId = controller.createTopic('orders', [NODE])
    await expect.poll(() => epochOfNewRecord(broker)).toBe(0)
    let newId = ''
    const goOn = await heldAfter(() => {
      controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      newId = controller.createTopic('orders', [NODE])
    })
    expect(broker.services.metadata.image.topics.get('orders')?.topicId).toBe(newId)
    expect(broker.services.replicas.readable('orders', 0)).toBe('NOT_LEADER_OR_FOLLOWER')
    goOn()
    await expect.poll(() => epochOfNewRecord(broker)).toBe(0)
    expect(broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(1n)
  })

  test('a topic that was created again has no offsets, and takes none before the old ones are gone', async () => {
    const controller = await MiniController.start()
    const broker = await started(controller)
    controller.createTopic('__consumer_offsets', [NODE])
    const topicId = controller.createTopic('orders', [NODE])
    await expect.poll(() => epochOfNewRecord(broker)).toBe(0)
    const client = await connected(broker)
    const commit = async (committedOffset: number): Promise<number | undefined> => {
      const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: '' }]
      const request = { groupId: 'readers', topics: [{ name: 'orders', partitions }] }
      return errorsOf(await callJson(client, 'OffsetCommit', 8, request)).get('orders-0')
    }
    expect(await commit(1000)).toBe(0)
    const goOn = await heldAfter(() => {
      controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
      controller.createTopic('orders', [NODE])
    })
    const committed = (): unknown =>
      fetchOffsets(broker.services.groups, 'readers', undefined, false)
    expect(committed()).toEqual([])
    expect(await commit(5)).toBe(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS)
    goOn()
    await expect.poll(() => commit(5)).toBe(0)
    expect(committed()).toMatchObject([{ offset: 5n }])
  })

  test('after any two changes and any step, it leads only in its own epochs and logs', async () => {
    const controller = await MiniController.start()
    const { replicas, metadata } = (await started(controller)).services
    controller.addBroker(3, 1)
    const changes = [NODE, 3, 'created again'] as const
    const topics = [NODE, 3].flatMap((first) =>
      changes.flatMap((one) => changes.map((other) => ({ first, then: [one, other] }))),
    )
    /** Of each epoch, by topic id. */
    const leaders = new Map<string, number[]>()
    const create = (i: number, first: number): string => {
      const topicId = controller.createTopic(`topic-${i}`, first === 3 ? [3, NODE] : [NODE, 3])
      leaders.set(topicId, [first])
      return topicId
    }
    const wrong = new Set<string>()
    const look = (): void => {
      for (const { name, topicId } of metadata.image.topics.values()) {
        const led = replicas.partition(name, 0)
        if (typeof led === 'string') continue
        if (led.log.topicId !== topicId) wrong.add(`${name}: another topic's log`)
        if (leaders.get(topicId)?.[led.leaderEpoch] !== NODE) wrong.add(`${name}: another's epoch`)
      }
    }
    const ids = topics.map(({ first }, i) => create(i, first))
    await expect.poll(() => replicas.readable(`topic-${ids.length - 1}`, 0)).toHaveProperty('log')
    const apply = vi.spyOn(Roles.prototype, 'apply')
    atEndOfTest(() => apply.mockRestore())
    let steps = 0
    apply.mockImplementationOnce(function* (this: Roles, now, isFirst) {
      look()
      for (const step of this.apply(now, isFirst)) {
        if (step === undefined) steps++
        look()
        yield step
      }
    })
    for (const [i, { first, then }] of topics.entries()) {
      let topicId = ids[i] ?? ''
      for (const change of then) {
        if (change === 'created again') {
          controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
          topicId = create(i, first)
        } else {
          controller.moveLeader(topicId, change)
          leaders.get(topicId)?.push(change)
        }
      }
    }
    // One for each partition, and one for each of the ten logs that go.
    await expect.poll(() => steps).toBe(topics.length + 10)
    expect([...wrong]).toEqual([])
  })
})

test('logs follow new settings before other logs are created', async () => {
  const controller = await MiniController.start()
  controller.createTopic('orders', [NODE])
  const { logs } = (await started(controller)).services
  const [configure, create] = [vi.spyOn(logs, 'updateConfig'), vi.spyOn(logs, 'create')]
  const value = { resourceType: 2, resourceName: 'orders', name: 'retention.ms', value: '-1' }
  controller.write({ type: 'ConfigRecord', value })
  controller.createTopic('other', [NODE])
  await expect.poll(() => logs.logs.size).toBe(2)
  expect(configure).toHaveBeenCalledBefore(create)
})

test('the event loop writes no checkpoints for a topic that is created again', async () => {
  const controller = await MiniController.start()
  const topicId = controller.createTopic('orders', [NODE])
  const { logs } = (await started(controller)).services
  await logs.checkpointAsync()
  using write = vi.spyOn(Checkpoints.prototype, 'write')
  controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
  const newId = controller.createTopic('orders', [NODE])
  await expect.poll(() => logs.logs.get('orders-0')?.topicId).toBe(newId)
  expect(write).not.toHaveBeenCalled()
})

test('a name that is too long for a directory costs only its partition', async () => {
  const controller = await MiniController.start()
  const onTaskFailure = vi.fn()
  controller.addBroker(3, 1)
  const topicId = controller.createTopic('x'.repeat(249), [3], undefined, 100_001)
  const { logs } = await started(controller, { onTaskFailure })
  const value = {
    ...{ topicId, partitionId: 100_000, leader: NODE, isr: [NODE], replicas: [NODE] },
    ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
    ...{ directories: null, eligibleLeaderReplicas: null, lastKnownElr: null },
  }
  controller.write({ type: 'PartitionChangeRecord', value })
  for (const name of ['first', 'second']) {
    controller.createTopic(name, [NODE])
    await expect.poll(() => logs.logs.has(`${name}-0`)).toBe(true)
  }
  expect(onTaskFailure.mock.calls.map(([, error]) => String(error))).toEqual([
    expect.stringContaining('no directory can have this name of 256 characters'),
  ])
})

test('a leader follows min.insync.replicas from the first step on', async () => {
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  const topicId = controller.createTopic('orders', [NODE])
  const change = {
    ...{ topicId, partitionId: 0, leader: NODE, isr: [NODE], replicas: [NODE, 3] },
    ...{ removingReplicas: null, addingReplicas: null, leaderRecoveryState: -1 },
    ...{ directories: null, eligibleLeaderReplicas: null, lastKnownElr: null },
  }
  controller.write({ type: 'PartitionChangeRecord', value: change })
  const { logs, replicas } = (await started(controller)).services
  const areEnough = (): unknown => replicas.followers?.get('orders-0')?.hasMinIsr
  const seen = [areEnough()]
  vi.spyOn(logs, 'updateConfig').mockImplementationOnce(() => void seen.push(areEnough()))
  const value = { resourceType: 2, resourceName: 'orders', name: 'min.insync.replicas', value: '2' }
  controller.write({ type: 'ConfigRecord', value })
  await expect.poll(() => seen).toEqual([true, false])
})

test('no change waits for the logs of a large topic, and these follow the latest one', async () => {
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  const orders = controller.createTopic('orders', [NODE, 3])
  const { logs, replicas } = (await started(controller)).services
  let goOn = (): void => undefined
  const held = new Promise<void>((resolve) => (goOn = resolve))
  atEndOfTest(goOn)
  const holdAt = (place: number): unknown =>
    vi
      .spyOn(logs, 'prepareCreation')
      .mockImplementation(({ partition }) => (partition === place ? held : undefined))
  holdAt(60)
  const topicId = controller.createTopic('wide', [NODE], undefined, 200)
  await expect.poll(() => logs.logs.size).toBe(61)
  holdAt(170)
  controller.moveLeader(orders, 3)
  controller.createTopic('small', [NODE])
  await expect.poll(() => replicas.partition('small', 0)).toHaveProperty('log')
  expect(replicas.partition('orders', 0)).toBe('NOT_LEADER_OR_FOLLOWER')
  await expect.poll(() => logs.logs.size).toBe(172)
  controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
  await expect.poll(() => logs.logs.size).toBe(2)
  goOn()
  const create = vi.spyOn(logs, 'create')
  controller.createTopic('last', [NODE], undefined, 60)
  await expect.poll(() => replicas.partition('last', 59)).toHaveProperty('log')
  expect(create).toHaveBeenCalledTimes(60)
})

test('a broker that has started knows that it is in service, also if the metadata lags', async () => {
  const advance = Reflect.get(MetadataObserver.prototype, 'advance')
  using late = vi.spyOn(MetadataObserver.prototype, 'advance')
  late.mockImplementation(function (this: MetadataObserver) {
    return advance.call(this).then(() => sleep(100))
  })
  const client = await connected(await started(await MiniController.start()))
  const answer = await callJson(client, 'Metadata', 4, { topics: [] })
  expect(answer).toMatchObject({ brokers: [{ nodeId: NODE }] })
})

test('follows the first replicas of a large topic before the last are created', async () => {
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  const { logs } = (await started(controller)).services
  using ask = vi.spyOn(BrokerConnections.prototype, 'send')
  const never = new Promise<void>(() => undefined)
  vi.spyOn(logs, 'prepareCreation').mockImplementation(({ partition }) =>
    partition === 90 ? never : undefined,
  )
  controller.createTopic('first', [NODE], undefined, 60)
  controller.createTopic('wide', [3, NODE], undefined, 100)
  await expect.poll(() => ask.mock.lastCall?.[0]).toBe(3)
})

test('syncs the root once for the logs of a deleted topic, before a namesake is created', async () => {
  const controller = await MiniController.start()
  const topicId = controller.createTopic('orders', [NODE], undefined, 3)
  const { logs } = (await started(controller)).services
  const [sync, create] = [vi.spyOn(logs, 'syncLogDir'), vi.spyOn(logs, 'create')]
  controller.write({ type: 'RemoveTopicRecord', value: { topicId } })
  controller.createTopic('orders', [NODE])
  await expect.poll(() => create.mock.calls).toHaveLength(1)
  expect(sync).toHaveBeenCalledOnce()
  expect(sync).toHaveBeenCalledBefore(create)
})

test('takes no role in a topic with tiered storage, and says so once', async () => {
  const onTaskFailure = vi.fn<(task: string, error: unknown) => void>()
  const controller = await MiniController.start()
  controller.createTopic('tiered', [NODE])
  const value = {
    resourceType: 2,
    resourceName: 'tiered',
    name: 'remote.storage.enable',
    value: 'true',
  }
  controller.write({ type: 'ConfigRecord', value })
  const { replicas } = (await started(controller, { onTaskFailure })).services
  controller.createTopic('orders', [NODE])
  await expect.poll(() => replicas.partition('orders', 0)).toBeTypeOf('object')
  expect(replicas.partition('tiered', 0)).toBeTypeOf('string')
  expect(onTaskFailure.mock.calls.map(String)).toEqual([
    expect.stringContaining('has tiered storage'),
  ])
})
