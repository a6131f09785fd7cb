import { execSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { skipProxyOnLoopback } from '../../support/loopback.ts'
import { avro } from '../../support/server/registry.ts'
import { served } from '../../support/server/served.ts'

skipProxyOnLoopback()

type Methods = Record<string, (...args: unknown[]) => Promise<Buffer>>
type Classes = Record<string, new (...args: unknown[]) => Methods>
type Functions = Record<string, (...args: unknown[]) => { getMessage(name: string): object }>

// The client brings the SDKs of three clouds, so it is not among the dependencies of kafkats.
const cwd = temporaryDir()
execSync(
  'npm install --prefix . --ignore-scripts --no-audit --loglevel error @confluentinc/schemaregistry@1.10.1',
  { cwd },
)
const load = createRequire(join(cwd, 'index.js'))
const confluent = load('@confluentinc/schemaregistry') as Classes & { SerdeType: { VALUE: string } }
const { create, createFileRegistry, createMutableRegistry, fromJson } = load(
  '@bufbuild/protobuf',
) as Functions

const field = (name: string, number: number, type: string, more = {}) => ({
  name,
  jsonName: name,
  number,
  type,
  label: 1,
  ...more,
})
const file = fromJson((load('@bufbuild/protobuf/wkt') as Functions).FileDescriptorProtoSchema, {
  name: 'order.proto',
  package: 'shop',
  syntax: 'proto3',
  messageType: [
    { name: 'Ping' },
    {
      name: 'Order',
      field: [
        field('id', 1, 'TYPE_INT64'),
        field('labels', 2, 'TYPE_MESSAGE', { label: 3, typeName: '.shop.Order.LabelsEntry' }),
      ],
      nestedType: [
        {
          name: 'LabelsEntry',
          options: { mapEntry: true },
          field: [field('key', 1, 'TYPE_STRING'), field('value', 2, 'TYPE_STRING')],
        },
      ],
    },
  ],
})
const Order = createFileRegistry(file, () => undefined).getMessage('shop.Order')

it.each([
  ['Avro', { id: 7 }, avro('Order')],
  ['Json', { id: 7 }, { schemaType: 'JSON', schema: '{"type":"object","required":["id"]}' }],
  ['Protobuf', create(Order, { id: 2n ** 62n + 1n, labels: { team: 'red' } }), undefined],
])("Confluent's JavaScript client writes and reads %s", async (type, value, schema) => {
  const broker = await served({ schemaRegistry: true, topics: { orders: {} } })
  const client = () => new confluent.SchemaRegistryClient({ baseURLs: [broker.schemaRegistryUrl] })
  const make = (role: string, config: object) =>
    new confluent[type + role](client(), confluent.SerdeType.VALUE, config)
  if (schema) await client().register('orders-value', schema)
  const config = schema
    ? { useLatestVersion: true }
    : { autoRegisterSchemas: true, registry: createMutableRegistry(Order) }
  await broker.seed('orders', [
    { value: await make('Serializer', config).serialize('orders', value) },
  ])
  const [record] = await broker.records('orders')
  expect(await make('Deserializer', {}).deserialize('orders', record.value)).toEqual(value)
})
