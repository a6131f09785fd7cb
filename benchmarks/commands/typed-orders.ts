/** Orders with the types that schemas usually have, in JSON, Avro and Protobuf. */
import avro from 'avsc'
import protobuf from 'protobufjs'
import { twosComplement } from '../../src/formats/encode/numbers.ts'
import { type Order, STATUSES } from './orders.ts'

export type SchemaFormat = 'avro' | 'protobuf'
export type ValueFormat = SchemaFormat | 'json'
/** A nested order also has a record, a list of records and a map. */
export type Depth = 'flat' | 'nested'

/** Confluent's serializers put a zero and the id of the schema first, and then a message's index. */
export const FRAMES = {
  json: Buffer.of(),
  avro: Buffer.of(0, 0, 0, 0, 1),
  protobuf: Buffer.of(0, 0, 0, 0, 1, 0),
}

const CITIES = ['Berlin', 'Lisbon', 'Kraków', 'Oslo', 'Valencia']

/** An order as `read` prints it from Avro. */
export function typedOrderOf(order: Order, depth: Depth): Record<string, unknown> {
  const { id, amount, created, note } = order
  const flat = {
    ...order,
    amount: amount.toFixed(2),
    created: Date.parse(created),
    note: note === 'none' ? null : note,
    quantity: 1 + (id % 97),
  }
  if (depth === 'flat') return flat
  return {
    ...flat,
    address: { city: CITIES[id % CITIES.length], zip: String(10_000 + (id % 89_989)) },
    items: Array.from({ length: 1 + (id % 3) }, (_, item) => ({
      sku: `sku-${(id + 31 * item) % 5000}`,
      count: 1 + item,
      price: (100 + ((id + item) % 9973)) / 100,
    })),
    tags: { channel: id % 2 === 0 ? 'web' : 'app', campaign: `spring-${id % 7}` },
  }
}

function avroRecord(name: string, types: Readonly<Record<string, unknown>>): object {
  const fields = Object.entries(types).map(([field, type]) => ({ name: field, type }))
  return { type: 'record', name, fields }
}

function avroSchemaOf(depth: Depth): object {
  return avroRecord('Order', {
    id: 'long',
    customer: 'string',
    status: { type: 'enum', name: 'Status', symbols: STATUSES },
    amount: { type: 'bytes', logicalType: 'decimal', precision: 12, scale: 2 },
    created: { type: 'long', logicalType: 'timestamp-millis' },
    note: ['null', 'string'],
    quantity: 'int',
    ...(depth === 'nested' && {
      address: avroRecord('Address', { city: 'string', zip: 'string' }),
      items: {
        type: 'array',
        items: avroRecord('Item', { sku: 'string', count: 'int', price: 'double' }),
      },
      tags: { type: 'map', values: 'string' },
    }),
  })
}

function protoOf(depth: Depth): string {
  const nested = 'Address address = 8; repeated Item items = 9; map<string, string> tags = 10;'
  return `syntax = "proto3";
message Order {
  int64 id = 1; string customer = 2; Status status = 3; string amount = 4; int64 created = 5;
  optional string note = 6; int32 quantity = 7;
  ${depth === 'nested' ? nested : ''}
}
message Address { string city = 1; string zip = 2; }
message Item { string sku = 1; int32 count = 2; double price = 3; }
enum Status { ${STATUSES.map((status, number) => `${status} = ${number};`).join(' ')} }
`
}

export function schemaTextOf(format: SchemaFormat, depth: Depth): string {
  return format === 'avro' ? JSON.stringify(avroSchemaOf(depth)) : protoOf(depth)
}

/** Encodes an order with the format's library, without a frame. */
export function encoderOf(format: ValueFormat, depth: Depth): (order: Order) => Uint8Array {
  switch (format) {
    case 'json':
      return (order) => Buffer.from(JSON.stringify(typedOrderOf(order, depth)))
    case 'avro': {
      const type = avro.Type.forSchema(avroSchemaOf(depth) as avro.Schema)
      return (order) => {
        const amount = twosComplement(BigInt(Math.round(100 * order.amount)))
        return type.toBuffer({ ...typedOrderOf(order, depth), amount })
      }
    }
    case 'protobuf': {
      const type = protobuf.parse(protoOf(depth)).root.lookupType('Order')
      return (order) => type.encode(type.fromObject(typedOrderOf(order, depth))).finish()
    }
  }
}
