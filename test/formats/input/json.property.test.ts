import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Encodings } from '../../../src/read/print/record-json.ts'
import { recordToJsonLine } from '../../support/one-record.ts'
import { KafkatsError } from '../../../src/base/errors.ts'
import type { LogRecord } from '../../../src/records/record.ts'
import { readText } from '../../support/input.ts'
import type { RecordContext } from '../../../src/read/selection/record-view.ts'

const INT64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n }

const bytes = fc
  .oneof(
    fc.uint8Array({ maxLength: 40 }),
    fc.string({ unit: 'binary' }).map((text) => Buffer.from(text)),
    fc.constantFrom(
      [],
      [0xef, 0xbb, 0xbf],
      [0xed, 0xa0, 0x80],
      [0xff],
      [0],
      [0xe2, 0x80, 0xa8],
      [0x22, 0x5c],
    ),
  )
  .map((value) => Buffer.from(value))

const maybeBytes = fc.option(bytes, { freq: 4 })

const headers = fc.array(
  fc.record({ key: fc.oneof(bytes, fc.constant(Buffer.from('same'))), value: maybeBytes }),
  { maxLength: 4 },
)

const record: fc.Arbitrary<LogRecord> = fc.record({
  offset: fc.bigInt({ ...INT64, min: 0n }),
  timestamp: fc.oneof(fc.bigInt(INT64), fc.constantFrom(-1n, INT64.min, INT64.max, 2n ** 53n + 1n)),
  key: maybeBytes,
  value: maybeBytes,
  headers,
  sequence: fc.integer({ min: -1, max: 2 ** 31 - 1 }),
})

const context: fc.Arbitrary<RecordContext> = fc.record({
  timestampType: fc.constantFrom('CreateTime', 'LogAppendTime', 'NoTimestampType'),
  partitionLeaderEpoch: fc.integer({ min: -1, max: 2 ** 31 - 1 }),
  producerId: fc.oneof(fc.constant(-1n), fc.bigInt({ ...INT64, min: 0n })),
  producerEpoch: fc.integer({ min: -1, max: 32767 }),
  isTransactional: fc.boolean(),
  isControl: fc.constant(false),
})

const encoding = fc.constantFrom('utf8' as const, 'base64' as const, 'hex' as const)
const encodings: fc.Arbitrary<Encodings> = fc.record({ key: encoding, value: encoding })

test('a record comes back from its line as it went in, wherever the chunks end', async () => {
  await fc.assert(
    fc.property(
      record,
      context,
      encodings,
      fc.integer({ min: 1, max: 300 }),
      async (original, facts, how, chunkBytes) => {
        const line = recordToJsonLine(original, facts, how)
        expect(line).not.toMatch(/[\n\r]/)
        const { timestamp, key, value, headers } = original
        expect(await readText(line, 'ndjson', { encodings: how, chunkBytes })).toEqual({
          records: [{ timestamp, key, value, headers }],
          notes: [],
        })
      },
    ),
    { numRuns: 300 },
  )
})

test('an object is accepted exactly if JSON.parse accepts it, and becomes the same JSON', async () => {
  const change = fc.option(fc.tuple(fc.nat(), fc.constantFrom('', ...'"\\,:{}[]0-.eu \t')))
  await fc.assert(
    fc.property(fc.json(), change, async (json, changed) => {
      const [place = 0, text] = changed ?? []
      const at = place % json.length
      const line = `{"a":${text === undefined ? json : json.slice(0, at) + text + json.slice(at + 1)},"b":0}`
      const reading = readText(line, 'ndjson', { columns: { isWholeRow: true } })
      const found = await reading.then(
        ({ records }): unknown => JSON.parse(String(records[0]?.value)),
        () => 'refused',
      )
      const expected = await Promise.resolve(line)
        .then((each): unknown => JSON.parse(each))
        .catch(() => 'refused')
      expect(found).toEqual(expected)
    }),
    { numRuns: 500 },
  )
})

test('any text ends with a record or a KafkatsError', async () => {
  const anything = fc.oneof(
    fc.string(),
    fc.json(),
    fc
      .record(
        {
          timestamp: fc.jsonValue(),
          key: fc.jsonValue(),
          value: fc.jsonValue(),
          headers: fc.jsonValue(),
        },
        { requiredKeys: [] },
      )
      .map((value) => JSON.stringify(value)),
  )
  await fc.assert(
    fc.property(anything, encodings, async (line, how) => {
      try {
        await readText(line, 'ndjson', { encodings: how })
      } catch (error) {
        expect(error).toBeInstanceOf(KafkatsError)
      }
    }),
    { numRuns: 500 },
  )
})

test('a whole row is written as JSON.stringify writes it, whatever its names are', async () => {
  const name = fc.constantFrom(
    'a',
    '10',
    '9',
    '09',
    '4294967295',
    '\\u0061',
    '__proto__',
    'isLosslessNumber',
    'toJSON',
  )
  await fc.assert(
    fc.property(fc.array(fc.tuple(name, fc.json())), async (members) => {
      const line = `{"b":"\\/",${members.map(([each, json]) => `"${each}": ${json},`).join('')}"c":[]}`
      const { records } = await readText(line, 'ndjson')
      expect(String(records[0]?.value)).toBe(JSON.stringify(JSON.parse(line)))
    }),
  )
})
