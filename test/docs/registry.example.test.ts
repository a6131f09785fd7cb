import { SchemaRegistry, SchemaType } from '@kafkajs/confluent-schema-registry'
import { assert, expect, test } from 'vitest'
import { startBroker } from '../../src/server/index.ts'

test('orders are written in Avro, and their schema stays compatible', async () => {
  await using broker = await startBroker({ schemaRegistry: true, topics: { orders: {} } })
  const registry = new SchemaRegistry({ host: String(broker.schemaRegistryUrl) })
  const register = (...fields: object[]) => {
    const schema = JSON.stringify({ type: 'record', name: 'Order', namespace: 'shop', fields })
    return registry.register({ type: SchemaType.AVRO, schema }, { subject: 'orders-value' })
  }

  const item = { name: 'item', type: 'string' }
  const { id } = await register(item)
  await broker.seed('orders', [{ value: await registry.encode(id, { item: 'pear' }) }])
  const [order] = await broker.records('orders')
  assert(order?.value)
  expect(await registry.decode(order.value)).toEqual({ item: 'pear' })

  // A new field needs a default, or the old records could not be read.
  await expect(register(item, { name: 'qty', type: 'int' })).rejects.toThrow('at qty')
})
