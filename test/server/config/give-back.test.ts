// With each of these in its metadata, Kafka 4.1.0 did not start, or lost settings or records.
import { expect, it } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { clientQuotaFault } from '../../../src/server/metadata/client-quota-rules.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

const [TOPIC, BROKER, GROUP] = [2, 4, 32]

it.each([
  ['leader.replication.throttled.replicas', '*,0:1', '*', TOPIC],
  ['retention.ms', '100000\u00a0', '100000 ', TOPIC],
  ['cleanup.policy', 'compact,\u00a0delete', 'compact, delete', TOPIC],
  ['metric.reporters', 'no.Such', ' ', BROKER],
  ['num.io.threads', '17', '16', BROKER],
  ['num.io.threads', '3', '4', BROKER],
  ['max.connections.per.ip.overrides', 'x', 'x:1, ::1:2', BROKER],
  ['max.connections.per.ip.overrides', 'x:9999999999', 'x:1,\ty:2,', BROKER],
  ['share.auto.offset.reset', `by_duration:PT${'9'.repeat(20)}H`, 'by_duration:PT9H', GROUP],
])('%s=%s is refused, unlike "%s"', async (name, bad, good, resourceType) => {
  const client = await connected(await served({ topics: { orders: {} } }))
  const resourceName = resourceType === BROKER ? '' : 'orders'
  const set = (value: string): Promise<unknown> => {
    const resources = [
      { resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] },
    ]
    return callJson(client, 'IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  }
  const errorCode = ERROR_CODES[resourceType === BROKER ? 'INVALID_REQUEST' : 'INVALID_CONFIG']
  expect(await set(bad)).toMatchObject({ responses: [{ errorCode }] })
  expect(await set(good)).toMatchObject({ responses: [{ errorCode: 0 }] })
})

it.each([
  ['streams.version', 1, 95],
  ['share.version', 2, 95],
  ['share.version', 1, 0],
])('%s=%i in a root of 4.1 gets error %i', async (feature, maxVersionLevel, errorCode) => {
  const client = await connected(await served({ releaseVersion: '4.1' }))
  const featureUpdates = [{ feature, maxVersionLevel, upgradeType: 1, allowDowngrade: false }]
  const request = { timeoutMs: 1000, featureUpdates, validateOnly: false }
  expect(await callJson(client, 'UpdateFeatures', 2, request)).toMatchObject({ errorCode })
})

it('the quota of an address needs no resolver', () => {
  expect(clientQuotaFault(new Map([['ip', 'no.such.invalid']]), new Map())).toContain(
    'not a valid IP',
  )
})

it('the quota of a name can be removed', () => {
  const removal = new Map([['connection_creation_rate', undefined]])
  expect(clientQuotaFault(new Map([['ip', 'some.host']]), removal)).toBeUndefined()
})

it('__share_group_state is not created with the defaults of other topics', async () => {
  const broker = await served()
  const topics = [{ name: '__share_group_state' }, { name: 'orders' }]
  await callJson(await connected(broker), 'Metadata', 4, { topics, allowAutoTopicCreation: true })
  const configs = broker.services.metadata.image.topicConfigs.get('__share_group_state')
  expect(Object.fromEntries(configs ?? [])).toMatchObject({
    'cleanup.policy': 'delete',
    'retention.ms': '-1',
  })
})

it('a root with a tiered topic is only mounted', async () => {
  const dir = temporaryDir()
  const first = await served({ dir, topics: { orders: {} } })
  const values = new Map([['remote.storage.enable', 'true']])
  first.services.metadata.apply([
    { kind: 'configure', resource: { type: 'topic', name: 'orders' }, values },
  ])
  await first.close()
  const before = dirState(dir)
  await expect(served({ dir })).rejects.toThrow('orders has tiered storage')
  const { replicas } = (await served({ dir, readOnly: true })).services
  expect(replicas.partition('orders', 0)).toBeTypeOf('object')
  expect(dirState(dir)).toEqual(before)
})
