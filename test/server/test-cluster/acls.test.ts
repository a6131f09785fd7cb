import kafkajs, { type AclEntry, type Kafka } from 'kafkajs'
import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { connectedTo, kafkaOf, senderOf } from '../../support/kafka/test-cluster.ts'

const {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  ConfigResourceTypes,
  ResourcePatternTypes,
} = kafkajs

const OPTIONS = {
  topics: { orders: {} },
  sasl: {
    users: ['admin', 'shop'].map((name) => ({ name, password: 'secret' })),
    allowCleartextPasswords: true,
  },
  brokerConfig: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  },
}
const WRITE_ORDERS: AclEntry = {
  resourceType: AclResourceTypes.TOPIC,
  resourceName: 'orders',
  resourcePatternType: ResourcePatternTypes.LITERAL,
  principal: 'User:shop',
  host: '127.0.0.1',
  operation: AclOperationTypes.WRITE,
  permissionType: AclPermissionTypes.ALLOW,
}
const CREATE_OWN: AclEntry = {
  ...WRITE_ORDERS,
  resourceName: 'shop-',
  resourcePatternType: ResourcePatternTypes.PREFIXED,
  operation: AclOperationTypes.CREATE,
}

test.each([
  ['a broker', startBroker],
  ['a cluster', startCluster],
])('%s enforces ACLs, and keeps them across a restart', async (_, start) => {
  const options = { ...OPTIONS, dir: temporaryDir() }
  let running = await start(options)
  atEndOfTest(() => running.close())
  const as = (username: string): Kafka =>
    kafkaOf(running, {
      sasl: { mechanism: 'plain', username, password: 'secret' },
      retry: { retries: 0 },
    })
  /** The name of the error with which a request fails; `NONE` if it does not. */
  const outcomeOf = (request: Promise<unknown>): Promise<string> =>
    request.then(
      () => 'NONE',
      (error: { type?: string; cause?: { type: string }; errors?: { type: string }[] }) =>
        error.errors?.[0]?.type ?? error.type ?? error.cause?.type ?? JSON.stringify(error),
    )
  const produce = async (): Promise<string> => outcomeOf((await senderOf(as('shop')))('one'))
  const [admin, shop] = [
    await connectedTo(as('admin').admin()),
    await connectedTo(as('shop').admin()),
  ]
  const create = (topic: string): Promise<string> =>
    outcomeOf(shop.createTopics({ topics: [{ topic }], waitForLeaders: false }))

  expect(await produce()).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect(await outcomeOf(shop.createAcls({ acl: [WRITE_ORDERS] }))).toBe(
    'CLUSTER_AUTHORIZATION_FAILED',
  )
  await admin.createAcls({ acl: [WRITE_ORDERS, WRITE_ORDERS, CREATE_OWN] })
  expect(await produce()).toBe('NONE')
  const configEntries = [{ name: 'retention.ms', value: '1' }]
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: 'orders', configEntries }]
  expect([
    await create('shop-carts'),
    await create('other'),
    await outcomeOf(shop.deleteTopics({ topics: ['orders'] })),
    await outcomeOf(shop.createPartitions({ topicPartitions: [{ topic: 'orders', count: 2 }] })),
    await outcomeOf(shop.alterConfigs({ resources, validateOnly: false })),
    await outcomeOf(shop.fetchTopicMetadata({ topics: ['unseen'] })),
  ]).toEqual(['NONE', ...Array<string>(5).fill('TOPIC_AUTHORIZATION_FAILED')])
  await expect.poll(async () => (await admin.listTopics()).sort()).toEqual(['orders', 'shop-carts'])

  await running.close()
  running = await start(options)
  expect(await produce()).toBe('NONE')
  const again = await connectedTo(as('admin').admin())
  const { filterResponses } = await again.deleteAcls({ filters: [WRITE_ORDERS] })
  expect(filterResponses[0]?.matchingAcls).toHaveLength(1)
  expect(await produce()).toBe('TOPIC_AUTHORIZATION_FAILED')
})
