import { expect, test } from 'vitest'
import { KeySchemas } from '../../../src/sources/read/key-schemas.ts'

const envelope = (type: string, payload: number): string =>
  Buffer.from(JSON.stringify({ schema: { type, field: 'payload' }, payload })).toString('hex')
const WINDOW = '0000019b76daa800'

test.each<[string, string[], string | undefined, string?]>([
  ['two ids without a decoder', ['000000000102', '000000000202'], 'seem to have'],
  ['the id 256', ['00000000ff02', '000000010002'], '(the ids 255, 256)'],
  ['ids before three bytes', ['0000000001808001', '0000000002808001'], 'seem to have'],
  ['two versions of Glue', [`0300${'aa'.repeat(16)}02`, `0300${'bb'.repeat(16)}02`], 'seem to'],
  ['two envelopes', [envelope('int32', 1), envelope('int64', 1)], 't have several'],
  ['one envelope', [envelope('int32', 1), envelope('int32', 22)], undefined],
  ['large longs', ['0000000001000001', '0000000002000002'], undefined],
  ['decoded longs', ['0000000001808001', '0000000002808001'], undefined, 'long'],
  ['windowed integers', [`00000001${WINDOW}`, `00000002${WINDOW}`], undefined],
  ['any bytes', ['000000000102', '000000000202', 'ff'], undefined],
])('the note for keys with %s', (_, keys, note, decoder) => {
  const schemas = new KeySchemas('t', decoder)
  for (const key of keys) schemas.see(Buffer.from(`ff${key}ff`, 'hex'), 1, key.length / 2)
  expect(schemas.takeNote()).toEqual(note && expect.stringContaining(note))
  expect(schemas.takeNote()).toBeUndefined()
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
  for (const key of ofPartition.telling) ofTopic.see(Buffer.from(key))
  expect(ofTopic.areSeveral).toBe(areSeveral)
})
