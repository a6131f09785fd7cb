import { expect, it } from 'vitest'
import { protobufDecoder } from '../../../src/formats/decode/protobuf/decoder.ts'
import type { Schema } from '../../../src/kafka/schema-types/schema.ts'

const entry = (key: string, value: string) =>
  `repeated .shop.Cart.LabelsEntry labels = 2; message LabelsEntry { option map_entry = true; ${key} key = 1; ${value} value = 2; }`
const cart = (labels: string) =>
  `syntax = "proto3"; package shop; message Cart { int32 id = 1; ${labels} bool paid = 3; message Line { int32 n = 1; } enum State { NEW = 0; OLD = 1; } }`

async function decoded(schema: Partial<Schema>, hex: string) {
  const decode = await protobufDecoder({ references: [], ...schema }, 'shop.Cart')
  return JSON.stringify(decode(Buffer.from(hex, 'hex'), [0]).value)
}

it.each([
  ['string', 'string', '12060a0161120162', '{"a":"b"}'],
  ['int32', 'Line', '1206080512020807', '{"5":{"n":7}}'],
  ['bool', 'State', '120408011001', '{"true":"OLD"}'],
  ['string', 'float', '', '{}'],
])('entries of %s and %s that are written out are a map', async (key, value, hex, labels) => {
  const writtenOut = { text: cart(entry(key, value)), references: [] }
  const json = await decoded(writtenOut, hex)
  expect(json).toContain(`"labels":${labels}`)
  expect(json).toBe(await decoded({ text: cart(`map<${key}, ${value}> labels = 2;`) }, hex))
  const references = [{ name: 'cart.proto', schema: writtenOut }]
  expect(await decoded({ text: 'import "cart.proto";', references }, hex)).toBe(json)
})

it('a message that is only named like an entry stays in a list', async () => {
  const text = cart(entry('string', 'string').replace('option map_entry = true;', ''))
  expect(await decoded({ text }, '12060a0161120162')).toContain('[{"key":"a","value":"b"}]')
})
