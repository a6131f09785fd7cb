import { expect, test } from 'vitest'
import { KeySchemas } from '../../../src/read/latest/key-schemas.ts'

const envelope = (type: string, payload: number): string =>
  Buffer.from(JSON.stringify({ schema: { type, field: 'payload' }, payload })).toString('hex')
const WINDOW = '0000019b76daa800'

test.each<[string, string[], boolean, string?]>([
  ['two ids without a decoder', ['000000000102', '000000000202'], true],
  ['the id 256', ['00000000ff02', '000000010002'], true],
  ['ids before three bytes', ['0000000001808001', '0000000002808001'], true],
  ['two versions of Glue', [`0300${'aa'.repeat(16)}02`, `0300${'bb'.repeat(16)}02`], true],
  ['two envelopes', [envelope('int32', 1), envelope('int64', 1)], true],
  ['one envelope', [envelope('int32', 1), envelope('int32', 22)], false],
  ['large longs', ['0000000001000001', '0000000002000002'], false],
  ['decoded longs', ['0000000001808001', '0000000002808001'], false, 'long'],
  ['windowed integers', [`00000001${WINDOW}`, `00000002${WINDOW}`], false],
  ['any bytes', ['000000000102', '000000000202', 'ff'], false],
])('tells whether keys with %s have several schemas', (_, keys, areSeveral, decoder) => {
  const schemas = new KeySchemas('t', decoder)
  for (const key of keys) schemas.see(Buffer.from(`ff${key}ff`, 'hex'), 1, key.length / 2)
  expect(schemas.areSeveral).toBe(areSeveral)
})

test.each([
  ['two ids', ['000000000202', '000000000102'], true],
  ['two GUIDs', [`01${'aa'.repeat(16)}02`, `01${'bb'.repeat(16)}02`], true],
  ['an id and none', ['61', '000000000102'], true],
  ['an envelope after plain JSON', ['7b7d', '7b7d', envelope('int32', 1)], true],
  ['one id', ['000000000102', '00000000018001'], false],
  ['no id', ['61', '7b7d'], false],
])('a decoder of schemas meets %s', (_, keys, areSeveral) => {
  const [ofPartition, ofTopic] = [new KeySchemas('t', 'debezium'), new KeySchemas('t', 'debezium')]
  for (const key of keys) ofPartition.see(Buffer.from(key, 'hex'))
  for (const key of ofPartition.significantKeys) ofTopic.see(Buffer.from(key))
  expect(ofTopic.areSeveral).toBe(areSeveral)
})
