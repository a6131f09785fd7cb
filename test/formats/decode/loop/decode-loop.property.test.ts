import * as fc from 'fast-check'
import { readFileSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import Append from '../../../../src/commands/append.ts'
import Export from '../../../../src/commands/export.ts'
import Read from '../../../../src/commands/read.ts'
import { avroDecoder } from '../../../../src/formats/decode/avro/decoder.ts'
import { DECODE_DECLINED, findDecodeLoop } from '../../../../src/formats/decode/loop/decode-loop.ts'
import { decodedBytesOf, jsonTextOf } from '../../../../src/formats/decode/json-text.ts'
import { type Plan, PlannedValue } from '../../../../src/formats/decode/loop/plan.ts'
import { protobufDecoder } from '../../../../src/formats/decode/protobuf/decoder.ts'
import { avroSerializer } from '../../../../src/formats/encode/avro/serializer.ts'
import { AS_PRINTED, GivenValue } from '../../../../src/formats/encode/given-value.ts'
import { JsonNodes } from '../../../../src/formats/encode/json-nodes.ts'
import { protobufSerializer } from '../../../../src/formats/encode/protobuf.ts'
import { RowBuffer } from '../../../../src/formats/input/row-buffer.ts'
import { fuzz } from '../../../support/fuzz.ts'
import { AVRO_SCHEMAS, PROTOBUF_SCHEMAS } from '../../../support/random-schemas.ts'
import { runCommand } from '../../../support/run-command.ts'
import { avroRecord, SchemaLog } from '../../../support/schema-log.ts'
import { runs } from '../../../support/part.ts'

vi.mock(import('../../../../src/formats/decode/loop/decode-loop.ts'), async (original) => {
  const module = await original()
  return { ...module, findDecodeLoop: vi.fn(module.findDecodeLoop) }
})

type Format = 'avro' | 'protobuf'

const loop = findDecodeLoop() ?? expect.fail('WebAssembly is missing')

async function codecOf(format: Format, given: unknown) {
  const schema = { text: format === 'avro' ? JSON.stringify(given) : String(given), references: [] }
  const serializer = await (format === 'avro'
    ? avroSerializer(schema)
    : protobufSerializer(schema, undefined, () => undefined))
  const avro = format === 'avro' ? await avroDecoder(schema) : undefined
  const protobuf = avro ? undefined : await protobufDecoder(schema, undefined)
  return {
    text: schema.text,
    decode: (bytes: Buffer) => avro?.(bytes, true) ?? protobuf?.(bytes, [0]),
    encode: (value: unknown) => {
      const out = new RowBuffer()
      serializer.write(
        new GivenValue(new JsonNodes().scanText(jsonTextOf(value)), AS_PRINTED, 'kafkats'),
        out,
      )
      return Buffer.from(out.since(avro ? 0 : 1))
    },
  }
}

function inLoop({ root }: Plan, bytes: Buffer): string | undefined {
  const form = loop.add(root, { bytes, end: bytes.length, generation: 0 }, 0, bytes.length)
  return form === DECODE_DECLINED ? undefined : loop.take().toString('latin1')
}

/** Compares a value, each of its beginnings, and the value with a byte put at each place. */
function compare(decode: (bytes: Buffer) => unknown, whole: Buffer, changed: number): boolean {
  const decoded = decode(whole)
  if (!(decoded instanceof PlannedValue)) return false
  const check = (bytes: Buffer): boolean => {
    const own = inLoop(decoded.plan, bytes)
    if (own === undefined) return false
    const expected = decodedBytesOf(decode(bytes), bytes).text.toString('latin1')
    if (own !== expected) expect(own, bytes.toString('hex')).toBe(expected)
    return true
  }
  for (const at of whole.keys()) {
    check(whole.subarray(0, at))
    check(Buffer.from(whole).fill(changed, at, at + 1))
  }
  check(Buffer.concat([whole, whole]))
  return check(whole)
}

/** Runs commands with the loop and without it. */
async function expectSame(log: SchemaLog, decoding: string[]): Promise<void> {
  const outputs = async () => {
    const all: unknown[] = []
    for (const flags of [
      ['--json'],
      ['--encoding=hex', '--json'],
      ['-n', '70'],
      ['--value-regex=1', '--header=a', '--skip-damaged'],
      ['--where=?f0 > 0', '--json', '--skip-damaged'],
    ]) {
      const { stdout, stderr, exitStatus } = await runCommand(Read, [
        log.dir,
        ...decoding,
        ...flags,
      ])
      expect(exitStatus, stderr).toBe(stderr.includes('the filter may miss it') ? 3 : 0)
      all.push(stdout, stderr)
    }
    const fields = ['--value-as=decoded', '--key-as=decoded', '--format=csv']
    const table = await runCommand(Export, [log.dir, ...decoding, ...fields])
    if (table.exitStatus !== 0) expect(table.stderr).toContain('does not fit its column')
    all.push(table.stdout, table.stderr)
    const file = log.file('out.parquet', '')
    const flags = ['--value-as=decoded', '--key-as=decoded', '--force', '-o', file]
    const { stderr, exitStatus } = await runCommand(Export, [log.dir, ...decoding, ...flags])
    if (exitStatus !== 0) expect(stderr).toContain('does not fit its column')
    return [...all, exitStatus === 0 ? readFileSync(file, 'latin1') : stderr]
  }
  let expected: unknown
  await vi.mocked(findDecodeLoop).withImplementation(
    () => undefined,
    async () => void (expected = await outputs()),
  )
  expect(await outputs()).toEqual(expected)
}

async function appendHex(log: SchemaLog, records: object[], batchBytes = 16_384): Promise<void> {
  const stdin = records.map((each) => JSON.stringify(each)).join('\n')
  const words = [log.dir, '--input=ndjson', '--encoding=hex', `--batch-size=${batchBytes}`]
  expect((await runCommand(Append, words, { stdin })).exitStatus).toBe(0)
}

describe.each([
  ['avro', AVRO_SCHEMAS],
  ['protobuf', PROTOBUF_SCHEMAS],
] as const)('in %s', (format, schemas) => {
  const cases = schemas.chain(([schema, values]) =>
    fc.tuple(fc.constant(schema), fc.array(values, { minLength: 3, maxLength: 5 })),
  )

  test('the loop writes what the library reads, or declines', { timeout: 0 }, async () => {
    const taken: boolean[] = []
    const property = fc.property(cases, fc.nat(255), async ([schema, values], byte) => {
      const { encode, decode } = await codecOf(format, schema)
      for (const value of values) taken.push(compare(decode, encode(value), byte))
    })
    await fuzz(property, 100)
    expect(taken.filter(Boolean).length).toBeGreaterThan(taken.length / 3)
  })

  test('commands give the same bytes with and without the loop', { timeout: 0 }, async () => {
    const property = fc.property(
      cases,
      cases,
      fc.constantFrom(200, 16_384),
      async (...[a, b, batchBytes]) => {
        const log = new SchemaLog(format, a[0])
        const records: object[] = []
        for (const [index, [schema, values]] of [a, b].entries()) {
          const { text, encode } = await codecOf(format, schema)
          log.file(`${index + 1}.txt`, text)
          const id = `000000000${index + 1}${format === 'avro' ? '' : '00'}`
          for (const hex of values.map((value) => encode(value).toString('hex'))) {
            records.push({ key: id + hex, value: id + hex, headers: [['a', '01']] })
            records.push({ key: null, value: hex, headers: [['__value_schema_id', id]] })
          }
        }
        const others = [{ value: null }, { value: '0000000001ffff' }, { value: '0000000009' }]
        await appendHex(
          log,
          [records, records, records, records, records, others, records].flat(),
          batchBytes,
        )
        await expectSame(
          log,
          ['key', 'value'].flatMap((part) => [
            `--${part}-decoder=${format}`,
            `--${part}-schema=${log.root}`,
          ]),
        )
      },
    )
    await fuzz(property, runs(3))
  })
})

test.each<[Format, unknown, unknown]>([
  [
    'avro',
    avroRecord({ 'a-b': 'int', next: ['null', 'Order'] }),
    { 'a-b': 1, next: { 'a-b': 2, next: null } },
  ],
  ['avro', { type: 'map', values: 'string' }, { 1: '', 2: '', 10: '\ufeff', a: '', b: '' }],
  ['avro', ['null', 'string', 'int'], 'a"'],
  [
    'protobuf',
    'message M { required int32 a = 2; optional E e = 1 [default = B]; repeated E r = 3; } enum E { A = -1; B = 5; }',
    { a: 0, e: 'A', r: ['B', 'B'] },
  ],
  [
    'protobuf',
    'syntax = "proto3"; message M { oneof o { int32 a = 1; M m = 2; } int32 b = 3; string s = 4; }',
    { m: { a: 0, b: 1 }, b: 2, s: '\ufeffa' },
  ],
  [
    'protobuf',
    'syntax = "proto3"; message M { map<sint64, bool> a = 1; map<bool, M> b = 2; map<int32, float> c = 3; }',
    { a: { 1: true, 2: false, '-1': true }, b: { true: {}, false: {} }, c: { 0: 1 } },
  ],
])('the loop takes %s %j, and agrees after any change of a byte', async (format, schema, value) => {
  const { encode, decode } = await codecOf(format, schema)
  for (let byte = 0; byte < 256; byte++) expect(compare(decode, encode(value), byte)).toBe(true)
})

test.each([
  ['string', 'json', '6122', ['7b20226630223a2031207d', '6e756c6c', '226122']],
  ['long', 'json-schema', 'fffffffffffffffe', ['00000000077b226630223a317d', '5b315d']],
  [
    'int',
    'protobuf',
    '80000000',
    ['0000000007000801', '000000000702020801', '0801', '00000000070801'],
  ],
])(
  'keys of %s and values of %s are the same with and without the loop',
  async (ofKeys, ofValues, key, values) => {
    const log = new SchemaLog(
      'protobuf',
      'message A { optional int32 f0 = 1; } message B { optional int32 f0 = 1; }',
    )
    await appendHex(
      log,
      [...values, ...values].flatMap((value) => Array<object>(40).fill({ key, value })),
      500,
    )
    await expectSame(log, [
      `--key-decoder=${ofKeys}`,
      `--value-decoder=${ofValues}`,
      `--value-schema=${log.schema}`,
    ])
  },
)

test('values that fill the memory of the loop are the same without it', async () => {
  const schema = avroRecord({ f0: 'string' })
  const [log, { encode }] = [new SchemaLog('avro', schema), await codecOf('avro', schema)]
  const texts = [1, ...Array<number>(40).fill(9000), 690_000, 710_000, 1].map((size) =>
    '\x01'.repeat(size),
  )
  await appendHex(
    log,
    texts.map((f0) => ({ value: encode({ f0 }).toString('hex') })),
    200_000,
  )
  expect(await log.values()).toEqual(texts.map((f0) => JSON.stringify({ f0 })))
})

test.each<[string, unknown, string]>([
  ['a huge count', { type: 'array', items: 'null' }, 'feffffffff7f00'],
  ['deep nesting', avroRecord({ next: ['null', 'Order'] }), `${'02'.repeat(100_000)}00`],
])('the loop declines %s', async (_, schema, hex) => {
  const { plan } = (await codecOf('avro', schema)).decode(Buffer.of(0)) as PlannedValue
  expect(inLoop(plan, Buffer.of(0))).toBeDefined()
  expect(inLoop(plan, Buffer.from(hex, 'hex'))).toBeUndefined()
})
