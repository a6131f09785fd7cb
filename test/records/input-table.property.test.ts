import fc from 'fast-check'
import { expect, test } from 'vitest'
import { Views } from '../../src/bytes/views.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { InputTable, KEY, VALUE } from '../../src/records/input-table.ts'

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

test('the rows of a table give the same batches as their records one by one', () => {
  const table = new InputTable()
  table.defaultTimestamp = 1n
  fc.assert(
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
        const end = ofRows.appendRows(maxBytes, table, start, given.length)
        for (const { timestamp = 1n, ...own } of given.slice(start)) {
          const record = { ...own, headers: [...own.headers, ...common] }
          if (ofRecords.appendWithin(maxBytes, timestamp, record)) continue
          expect(ofRows.sizeWithRow(table, end)).toBe(ofRecords.sizeWith(timestamp, record))
          break
        }
        expect(ofRows.build()?.toString('hex')).toBe(ofRecords.build()?.toString('hex'))
        start = end
      }
    }),
  )
})
