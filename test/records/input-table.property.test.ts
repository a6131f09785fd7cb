import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Views } from '../../src/base/bytes/views.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { findEncodeLoop, type RowsToEncode } from '../../src/records/encode-loop.ts'
import { InputTable, KEY, VALUE } from '../../src/records/input-table.ts'
import { RecordBatch } from '../../src/records/record-batch.ts'
import { recordSummaryOf } from '../../src/records/record-summary.ts'
import { fuzz } from '../support/fuzz.ts'

/** Its middle reads as doubles that are signalling NaNs. */
const SOURCE = Buffer.from(Array.from({ length: 1000 }, (_, index) => index * 7))
  .fill('f17f', 400, 440, 'hex')
  .subarray(3)
const part = fc
  .tuple(fc.nat(SOURCE.length), fc.nat(300))
  .map(([start, length]) => SOURCE.subarray(start, start + length))
const headers = fc.array(fc.record({ key: part, value: fc.option(part) }), { maxLength: 2 })
const timestamp = fc.oneof(
  fc.constant(undefined),
  fc.bigInt(-2n, 2n),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
)
const records = fc.array(fc.record({ key: fc.option(part), value: part, headers, timestamp }), {
  maxLength: 80,
  size: 'max',
})

/** What the builder has noted about the records of a batch, and what its bytes say. */
function summariesOf(batch: Buffer = expect.fail('the batch is empty')) {
  const summaryIn = (bytes: Buffer) => recordSummaryOf(new RecordBatch(bytes), {})
  return { noted: summaryIn(batch), read: summaryIn(Buffer.from(batch)) }
}

test('the rows of a table give the same batches as their records one by one', async () => {
  const table = new InputTable()
  table.defaultTimestamp = 1n
  await fc.assert(
    fc.property(records, headers, fc.nat(60_000), (given, common, maxBytes) => {
      table.clear()
      table.setCommonHeaders(common)
      for (const [row, { key, value, headers, timestamp }] of given.entries()) {
        table.setBytes(row, KEY, key)
        table.setRange(
          row,
          VALUE,
          new Views(SOURCE),
          value.byteOffset - SOURCE.byteOffset,
          value.length,
        )
        table.setHeaders(row, headers)
        table.endRow(timestamp, undefined)
      }
      for (let start = 0; start < given.length;) {
        const ofRows = new BatchBuilder({ allowsBefore1970: true })
        const ofRecords = new BatchBuilder({ allowsBefore1970: true })
        const end = ofRows.appendRows(
          maxBytes,
          { table, order: undefined, end: given.length, loop: undefined },
          start,
        )
        const unlimited = new BatchBuilder({ allowsBefore1970: true })
        for (const { timestamp = 1n, ...own } of given.slice(start)) {
          const record = { ...own, headers: [...own.headers, ...common] }
          unlimited.append(timestamp, record)
          if (ofRecords.appendWithin(maxBytes, timestamp, record)) continue
          expect(ofRows.sizeWithRow(table, end)).toBe(unlimited.uncompressedSize)
          break
        }
        const batch = ofRows.build()
        expect(batch?.toString('hex')).toBe(ofRecords.build()?.toString('hex'))
        const { noted, read } = summariesOf(batch)
        expect(noted).toEqual(read)
        start = end
      }
    }),
  )
})

const LARGE = new Views(Buffer.alloc(2_000_000, SOURCE))

/** Each row is the start and the length of a key, and of a value. */
function tableOf(rows: readonly (readonly [number, number, number, number])[]): InputTable {
  const table = new InputTable()
  for (const [row, [keyStart, keyLength, valueStart, valueLength]] of rows.entries()) {
    table.setRange(row, KEY, LARGE, keyStart, keyLength)
    table.setRange(row, VALUE, LARGE, valueStart, valueLength)
    table.endRow(undefined, undefined)
  }
  return table
}

test('the loop in WebAssembly gives the same batches as TypeScript', { timeout: 0 }, async () => {
  const length = fc.oneof(
    { weight: 30, arbitrary: fc.integer({ min: -1, max: 70 }) },
    fc.integer({ min: 8100, max: 8200 }),
  )
  const start = fc.nat(100_000)
  const rows = fc.array(fc.tuple(start, length, start, length), {
    minLength: 20,
    maxLength: 100,
    size: 'max',
  })
  const order = fc.option(fc.uniqueArray(fc.integer({ min: 2, max: 19 })), {
    nil: undefined,
    freq: 2,
  })
  await fuzz(
    fc.property(
      rows,
      order,
      headers,
      fc.nat(60_000),
      fc.integer(),
      (given, chosen, common, maxBytes, time) => {
        const table = tableOf(given)
        table.setCommonHeaders(common)
        table.defaultTimestamp = BigInt(time)
        const end = chosen?.length ?? table.count
        const batchesOf = (loop: RowsToEncode['loop']): unknown[] => {
          const batches = []
          for (let index = 2; index < end;) {
            const builder = new BatchBuilder({ allowsBefore1970: true })
            if (batches.length === 0) builder.append(0n, {})
            index = builder.appendRows(maxBytes, { table, order: chosen, end, loop }, index)
            const batch = builder.build()
            batches.push(batch?.toString('hex'))
            const { noted, read } = summariesOf(batch)
            expect(noted).toEqual({ ...read, hasNullKeys: read.hasNullKeys || noted.hasNullKeys })
          }
          return batches
        }
        const loop = findEncodeLoop({ table, start: 2, end: table.count })
        expect(batchesOf(loop ?? expect.fail('the loop declines'))).toEqual(batchesOf(undefined))
      },
    ),
    100,
  )
})

test.each<[string, (table: InputTable) => void]>([
  ['a large value', (table) => table.setRange(19, VALUE, LARGE, 0, 1_100_000)],
  ['a distant value', (table) => table.setRange(19, VALUE, LARGE, 1_100_000, 1)],
  ['a key in another buffer', (table) => table.setBytes(19, KEY, SOURCE)],
  [
    'large common headers',
    (table) => table.setCommonHeaders([{ key: LARGE.of(0, 60_000), value: null }]),
  ],
  ['headers of a row', (table) => table.setHeaders(19, [{ key: SOURCE, value: null }])],
  ['a timestamp', (table) => table.add({ key: null, value: null, timestamp: 1n })],
])('the loop leaves %s to TypeScript', (_, change) => {
  const table = tableOf(Array.from({ length: 20 }, () => [0, 1, 1, 1] as const))
  change(table)
  expect(findEncodeLoop({ table, start: 0, end: table.count })).toBeUndefined()
})
