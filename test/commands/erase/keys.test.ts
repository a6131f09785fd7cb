import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const hex = (text: string): string => Buffer.from(text).toString('hex')
const connectKey = (id: number): string =>
  `{"schema":{"type":"struct","fields":[{"type":"int32","field":"id"}],"name":"Key"},"payload":{"id":${id}}}`
const FRAME = '0000000001'
const WINDOW = '0000019b76daa800'

const [AVRO, PROTOBUF] = Object.entries({
  'key.avsc': '{"type":"record","name":"Key","fields":[{"name":"id","type":"int"}]}',
  'key.proto': 'syntax = "proto3"; message Key { int32 id = 1; }',
}).map(([name, schema]) => {
  const path = join(temporaryDir(), name)
  writeFileSync(path, schema)
  return `--key-schema=${path}`
})

/** A log with a record for each key, which is given in hex. */
async function logOf(keys: readonly string[], ...flags: string[]): Promise<string> {
  const dir = join(temporaryDir(), 'users-0')
  const stdin = keys.map((key) => `${key}:31\n`).join('')
  await runCommand(Append, [dir, '-K:', '--encoding=hex', ...flags], { stdin })
  return dir
}

const erase = async (dir: string, ...flags: string[]): Promise<[number | undefined, string]> => {
  const { exitStatus, output } = await runCommand(Erase, [dir, '--no-backup', '--yes', ...flags])
  return [exitStatus, output.replaceAll(/\s+/g, ' ')]
}

it.each([
  ['Avro', [`${FRAME}0a`, `${FRAME}0c`], 'avro', [AVRO], '5', '{"id":5}'],
  [
    'Avro of eight bytes',
    [`${FRAME}808001`, `${FRAME}828001`],
    'avro',
    [AVRO],
    '8192',
    '{"id":8192}',
  ],
  ['Protobuf', [`${FRAME}000805`, `${FRAME}000806`], 'protobuf', [PROTOBUF], '5', '{"id":5}'],
  [
    'JSON Schema',
    [5, 6].map((id) => FRAME + hex(`{"id":${id}}`)),
    'json-schema',
    [],
    '5',
    '{"id":5}',
  ],
  ["Connect's JSON", [5, 6].map((id) => hex(connectKey(id))), 'connect', [], '5', '{"id":5}'],
  ['int', ['00000005', '00000006'], 'int', [], '5', '5'],
  ['int without a zero byte', ['01020304', '01020305'], 'int', [], '16909060', '16909060'],
  ['long', ['0000000000000005', '0000000000000006'], 'long', [], '5', '5'],
  ['windows', [hex('ada') + WINDOW, hex('bob') + WINDOW], 'window:string', [], 'ada', 'ada'],
])(
  'is led to a key in %s, and succeeds a second time',
  async (_, keys, decoder, schema, typed, whole) => {
    const dir = await logOf(keys)
    const before = dirState(dir)
    for (const flag of [`--key=${typed}`, `--key=${whole}`]) {
      expect(await erase(dir, flag)).toEqual([
        2,
        expect.stringContaining(`--key-decoder ${decoder}`),
      ])
    }
    const decoding = [`--key-decoder=${decoder}`, ...schema.map(String)]
    if (typed !== whole) {
      const refusal = [2, expect.stringContaining(`try --key '${whole}'`)]
      expect(await erase(dir, ...decoding, `--key=${typed}`)).toEqual(refusal)
    }
    expect(dirState(dir)).toEqual(before)
    for (const text of ['1 record was erased', 'No record'])
      expect(await erase(dir, ...decoding, `--key=${whole}`)).toEqual([
        0,
        expect.stringContaining(text),
      ])
  },
)

const texts = (count: number): string[] => Array.from({ length: count }, (_, n) => hex(`user-${n}`))

it.each([
  ['a regular expression for binary keys', ['00000005'], ['--key-regex=^5$']],
  ['a decoder that fails', ['0000000000000005'], ['--key=5', '--key-decoder=int']],
  ['a decoder that only makes text', [`${FRAME}0a`], ['--key=5', '--key-decoder=string']],
  ['Avro without a schema id', ['0a', '0c'], ['--key=5']],
  ['a change from text to Avro', [...texts(300), `${FRAME}0a`], ['--key=5']],
  ['a key in a struct', [hex('Struct{id=5}')], ['--key=5']],
  ['a key with two fields', [hex('probe'), hex('{"shop":1,"id":5}')], ['--key=5']],
  ['a number that is stored as text', [hex('{"id":"5"}')], ['--key={"id":5}']],
  ['an escaped key', [hex('{"id":"j\\u00f6rg"}')], ['--key=jörg']],
])('refuses %s', async (_, keys, flags) => {
  expect(await erase(await logOf(keys), ...flags)).toEqual([
    2,
    expect.stringContaining('so nothing was changed'),
  ])
})

it('refuses keys whose schema id is in a header', async () => {
  const dir = await logOf([hex('T')], `--header=__key_schema_id=\u0001${'x'.repeat(16)}`)
  expect(await erase(dir, '--key=42')).toEqual([2, expect.stringContaining('--key-decoder avro')])
})

it.each([
  ['texts', texts(3), ['--key=5']],
  ['texts and some stray bytes', ['ff00fe', ...texts(3)], ['--key=5']],
  ['JSON that lacks the value', [hex('{"id":15}')], ['--key=5']],
  ['Avro, given as bytes', [`${FRAME}0c`], [`--key=${FRAME}0a`, '--key-encoding=hex']],
  ["Connect's JSON, given whole", [hex(connectKey(6))], [`--key=${connectKey(5)}`]],
  ["Connect's JSON, for a regular expression", [hex(connectKey(6))], ['--key-regex="id":5']],
  ['Avro, if another filter excludes all', [`${FRAME}0a`], ['--key=5', '--header=absent']],
])('succeeds for an absent key among %s', async (_, keys, flags) => {
  const dir = await logOf(keys)
  expect(await erase(dir, ...flags)).toEqual([0, expect.stringContaining('No record')])
  expect(await succeeds(Read, dir, '--count')).toBe(`${keys.length}\n`)
})

const UUID = '550e8400-e29b-41d4-a716-446655440000'
const STRING = join(temporaryDir(), 'string.avsc')
writeFileSync(STRING, '"string"')

it.each([
  ['Avro', `${FRAME}48${hex(UUID)}`, ['--key-decoder=avro', `--key-schema=${STRING}`]],
  ['JSON Schema', FRAME + hex(`"${UUID}"`), ['--key-decoder=json-schema']],
  [
    "Connect's JSON",
    hex(`{"schema":{"type":"string"},"payload":"${UUID}"}`),
    ['--key-decoder=connect'],
  ],
])('does not leave a key in %s because it also occurs as text', async (_, key, decoding) => {
  const dir = await logOf([hex(UUID), hex('other'), key])
  expect(await erase(dir, `--key=${UUID}`)).toEqual([
    2,
    expect.stringContaining(String(decoding[0]).replace('=', ' ')),
  ])
  expect(await erase(dir, `--key=${UUID}`, ...decoding)).toEqual([
    0,
    expect.stringContaining('2 records were erased'),
  ])
})

it.each([
  ['Avro', `${FRAME}0e${hex('contest')}`],
  ["Connect's JSON", hex('{"schema":{"type":"string","name":"test"},"payload":"contest"}')],
])('erases a stray text key among keys in %s', async (_, key) => {
  expect(await erase(await logOf([key, hex('test')]), '--key=test')).toEqual([
    0,
    expect.stringContaining('1 record was erased'),
  ])
})

it('leads from a text key to the same key with a field', async () => {
  const dir = await logOf([hex('5'), hex('{"shop":1,"id":5}'), hex(connectKey(5))])
  const flags = ['--key=5', '--key-decoder=connect']
  expect(await erase(dir, ...flags)).toEqual([2, expect.stringContaining(`add --key '{"id":5}'`)])
  expect(await erase(dir, ...flags, '--key={"id":5}')).toEqual([
    0,
    expect.stringContaining('2 records were erased'),
  ])
})
