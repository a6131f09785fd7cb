import { expect, test, vi } from 'vitest'
import type { ClusterBrokerOptions } from '../../../src/server/cluster-broker/options.ts'
import { AccessControlList } from '../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { startClusterBroker } from '../../../src/server/cluster-broker/start.ts'
import type { AccessControlEntryRecord } from '../../../src/kafka/protocol/messages/access-control-entry-record.ts'
import type { Broker } from '../../../src/server/broker.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { callJson, type Json, type JsonObject } from '../../support/protocol/json-requests.ts'
import { produced } from '../../support/server/byte-requests.ts'
import { DENIED_REQUESTS } from '../../support/server/denied-requests.ts'
import { RawClient } from '../../support/server/raw-client.ts'

const NODE = 2
const [TOPIC, CLUSTER, LITERAL, ALLOW] = [2, 4, 3, 3]
const [READ, CREATE, DESCRIBE, CLUSTER_ACTION] = [3, 5, 8, 9]

async function startIn(
  controller: MiniController,
  settings: Readonly<Record<string, string>> = {},
  options: Partial<ClusterBrokerOptions> = {},
): Promise<Broker> {
  const broker = await startClusterBroker({
    ...{ dir: temporaryDir(), port: 0, nodeId: NODE, controllers: [controller.address] },
    brokerConfig: { 'broker.heartbeat.interval.ms': '50', ...settings },
    ...options,
  })
  atEndOfTest(() => broker.close())
  return broker
}

async function clientOf(broker: Broker): Promise<RawClient> {
  const client = await RawClient.connect(broker.address.port)
  atEndOfTest(() => client.close())
  return client
}

function allow(
  controller: MiniController,
  entry: Pick<AccessControlEntryRecord, 'operation' | 'resourceName' | 'resourceType'>,
  id = 'A'.repeat(22),
): void {
  const rest = { id, principal: 'User:ANONYMOUS', host: '*' }
  const value = { ...entry, ...rest, patternType: LITERAL, permissionType: ALLOW }
  controller.write({ type: 'AccessControlEntryRecord', value })
}

/** Every error of an answer by its name, once. */
function errorsIn(value: Json): string[] {
  if (Array.isArray(value)) return [...new Set((value as readonly Json[]).flatMap(errorsIn))]
  if (typeof value !== 'object' || value === null) return []
  const found = Object.entries(value as JsonObject).flatMap(([name, field]) =>
    name === 'errorCode' || name === 'partitionErrorCode'
      ? [errorName(field as number)]
      : errorsIn(field),
  )
  return [...new Set(found)]
}

test('a client without rights is refused whatever it asks', async () => {
  const controller = await MiniController.start()
  controller.hasAuthorizer = true
  const broker = await startIn(controller)
  controller.createTopic('orders', [NODE])
  await expect.poll(() => broker.logs.logs.size).toBe(1)
  const client = await clientOf(broker)
  for (const { api, version, body, errors } of DENIED_REQUESTS) {
    const answer = await callJson(client, api, version, body)
    const found = errorsIn(answer).filter((name) => name !== 'NONE' || errors.includes('NONE'))
    expect([api, version, found.sort()]).toEqual([api, version, [...errors].sort()])
  }
  expect(broker.logs.logs.get('orders-0')?.log.logEndOffset).toBe(0n)
})

test('rights count as soon as the controllers have written them', async () => {
  const controller = await MiniController.start()
  allow(controller, { resourceType: TOPIC, resourceName: 'other', operation: READ })
  const broker = await startIn(controller)
  controller.createTopic('orders', [NODE])
  const client = await clientOf(broker)
  const [asked, asReplica] = DENIED_REQUESTS.filter(({ api }) => api === 'Fetch')
  if (asked === undefined || asReplica === undefined) throw new Error('no fetches')
  const errors = async ({ body }: typeof asked): Promise<string[]> =>
    errorsIn(await callJson(client, 'Fetch', 12, body))
  expect(await errors(asked)).toContain('TOPIC_AUTHORIZATION_FAILED')
  allow(controller, { resourceType: TOPIC, resourceName: 'orders', operation: READ })
  await expect.poll(() => errors(asked)).toEqual(['NONE'])
  expect(await errors(asReplica)).toContain('TOPIC_AUTHORIZATION_FAILED')
  const cluster = { resourceType: CLUSTER, resourceName: 'kafka-cluster' }
  allow(controller, { ...cluster, operation: CLUSTER_ACTION })
  // Broker 1 may ask as a replica now, and has none.
  await expect.poll(() => errors(asReplica)).not.toContain('TOPIC_AUTHORIZATION_FAILED')
})

test('who may not create a topic does not by asking for it', async () => {
  const controller = await MiniController.start()
  const topic = { resourceType: TOPIC, resourceName: 'new' }
  allow(controller, { ...topic, operation: READ })
  const client = await clientOf(await startIn(controller))
  const ask = async (): Promise<string[]> => {
    const operations = { includeClusterAuthorizedOperations: false }
    return errorsIn(
      await callJson(client, 'Metadata', 9, {
        ...{ ...operations, includeTopicAuthorizedOperations: false },
        ...{ topics: [{ name: 'new' }], allowAutoTopicCreation: true },
      }),
    )
  }
  expect(await ask()).toContain('TOPIC_AUTHORIZATION_FAILED')
  expect(controller.creations).toEqual([])
  allow(controller, { ...topic, operation: CREATE }, 'B'.repeat(22))
  await expect.poll(ask).not.toContain('TOPIC_AUTHORIZATION_FAILED')
  await expect.poll(() => controller.creations).toMatchObject([{ name: 'new' }])
})

test('describes the lists that a filter selects', async () => {
  const controller = await MiniController.start()
  allow(controller, { resourceType: TOPIC, resourceName: 'orders', operation: READ })
  const cluster = { resourceType: CLUSTER, resourceName: 'kafka-cluster', operation: DESCRIBE }
  allow(controller, cluster, 'B'.repeat(22))
  allow(controller, { resourceType: TOPIC, resourceName: '*', operation: READ }, 'C'.repeat(22))
  const client = await clientOf(await startIn(controller))
  const named = async (filter: JsonObject): Promise<Json> => {
    const { resources } = await callJson(client, 'DescribeAcls', 3, {
      ...{ resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 },
      ...{ principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 },
      ...filter,
    })
    return (resources as readonly JsonObject[]).map((each) => each['resourceName'] ?? null)
  }
  expect(await named({})).toEqual(['orders', 'kafka-cluster', '*'])
  expect(await named({ resourceNameFilter: 'orders' })).toEqual(['orders'])
  const matching = { resourceNameFilter: 'orders', patternTypeFilter: 2 }
  expect(await named(matching)).toEqual(['orders', '*'])
  expect(await named({ operation: DESCRIBE })).toEqual(['kafka-cluster'])
  expect(await named({ principalFilter: 'User:ada' })).toEqual([])
})

/** The most checks of rights in one turn of the event loop. Each check moves the broker's time on by a millisecond. */
async function mostChecksInATurn(ask: () => Promise<unknown>): Promise<number> {
  let [all, inTurn, most] = [0, 0, 0]
  const now = performance.now.bind(performance)
  const time = vi.spyOn(performance, 'now').mockImplementation(() => now() + all)
  atEndOfTest(() => time.mockRestore())
  using checks = vi.spyOn(AccessControlList.prototype, 'allows').mockImplementation(() => {
    all++
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0))
    most = Math.max(most, inTurn)
    return true
  })
  await ask()
  expect(checks).toHaveBeenCalled()
  return most
}

test.each([
  'Metadata',
  'FindCoordinator',
  'OffsetDelete',
  'AddPartitionsToTxn',
  'DescribeTransactions',
] as const)('%s checks the rights for many names in steps', async (api) => {
  const names = Array.from({ length: 900 }, (_, i) => `t${i}`)
  const controller = await MiniController.start()
  controller.addBroker(3, 1)
  for (const name of names) controller.createTopic(name, [3])
  controller.createTopic('__transaction_state', [NODE])
  controller.hasAuthorizer = true
  const settings = { 'allow.everyone.if.no.acl.found': 'true' }
  const client = await clientOf(await startIn(controller, settings))
  const producer = { transactionalId: 'id', transactionTimeoutMs: 60_000 }
  const begin = (): Promise<JsonObject> => callJson(client, 'InitProducerId', 2, producer)
  await expect.poll(async () => errorsIn(await begin())).toEqual(['NONE'])
  const { producerId = null, producerEpoch = null } = await begin()
  const requests = {
    Metadata: [
      9,
      {
        ...{ topics: null, allowAutoTopicCreation: false },
        ...{ includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: true },
      },
    ],
    OffsetDelete: [
      0,
      {
        groupId: 'g',
        topics: names.map((name) => ({ name, partitions: [{ partitionIndex: 0 }] })),
      },
    ],
    AddPartitionsToTxn: [
      3,
      {
        ...{ v3AndBelowTransactionalId: 'id', v3AndBelowProducerId: producerId },
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: names.map((name) => ({ name, partitions: [0] })),
      },
    ],
    FindCoordinator: [4, { keyType: 1, coordinatorKeys: names }],
    DescribeTransactions: [0, { transactionalIds: ['id'] }],
  } as const
  const ask = (name: typeof api): Promise<JsonObject> =>
    callJson(client, name, requests[name][0], requests[name][1])
  if (api === 'DescribeTransactions')
    expect(errorsIn(await ask('AddPartitionsToTxn'))).toEqual(['NONE'])
  expect(await mostChecksInATurn(() => ask(api))).toBeLessThan(500)
})

test('super users may do everything', async () => {
  const controller = await MiniController.start()
  controller.hasAuthorizer = true
  const broker = await startIn(controller, { 'super.users': 'User:ANONYMOUS' })
  const answer = await callJson(await clientOf(broker), 'DescribeLogDirs', 4, { topics: null })
  expect(errorsIn(answer)).toEqual(['NONE'])
})

test('a broker that began without access control leaves a cluster that gets it', async () => {
  const controller = await MiniController.start()
  const failures: unknown[] = []
  await startIn(controller, {}, { onFatal: (error) => void failures.push(error) })
  allow(controller, { resourceType: TOPIC, resourceName: 'orders', operation: READ })
  await expect.poll(() => failures).toMatchObject([{ message: /has got access control lists/ }])
})

test('another authorizer is refused', async () => {
  const controller = await MiniController.start()
  const settings = { 'authorizer.class.name': 'example.Mine' }
  await expect(startIn(controller, settings)).rejects.toThrow(
    'example.Mine, which kafkats does not',
  )
})

test("enforces the cluster's quotas of bytes, and says which others have no effect", async () => {
  const controller = await MiniController.start()
  const entity = [{ entityType: 'user', entityName: null }]
  for (const key of ['producer_byte_rate', 'request_percentage']) {
    const value = { entity, key, value: 1000, remove: false }
    controller.write({ type: 'ClientQuotaRecord', value })
  }
  const broker = await startIn(controller)
  expect(broker.notes).toEqual([
    'the cluster has client quotas that have no effect at this broker: request_percentage',
  ])
  controller.createTopic('orders', [NODE])
  await expect.poll(() => broker.logs.logs.has('orders-0')).toBe(true)
  const { throttleTimeMs } = await produced(await clientOf(broker), 20_000)
  expect(throttleTimeMs).toBeGreaterThan(9000)
})
