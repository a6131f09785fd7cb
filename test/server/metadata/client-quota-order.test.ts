import { expect, it } from 'vitest'
import { quotaInKafkaOrder, quotaEntity } from '../../../src/server/metadata/client-quota-order.ts'

/** What a Kafka 4.1.0 answered. */
it('quotas of one entity are listed in the order of Kafka, whatever order they were set in', () => {
  const entity = quotaEntity([
    { entityType: 'user', entityName: 'alice' },
    { entityType: 'client-id', entityName: null },
  ])
  expect([...entity.keys()]).toEqual(['client-id', 'user'])
  const names = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage']
  const listed = quotaInKafkaOrder({ entity, values: new Map(names.map((name) => [name, 1])) })
  expect([...(listed.values.keys() ?? [])]).toEqual([
    'consumer_byte_rate',
    'request_percentage',
    'producer_byte_rate',
  ])
})
