import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { expect, test } from 'vitest'
import { leafType } from '../../../src/formats/export/leaf-types.ts'
import { parquetWriter } from '../../../src/formats/export/parquet.ts'
import { RecordView } from '../../../src/read/selection/record-view.ts'

/** Every third record has no producer, and nulls, lists and sizes vary, so that pages end at different rows in each column. */
function rowOf(index: number) {
  const hasProducer = index % 3 !== 0
  return {
    offset: 2n ** 53n - 1000n + BigInt(index),
    timestamp: BigInt(index - 7) * 2n ** 30n,
    key: index % 5 === 0 ? null : Buffer.from(`k${index}`),
    value: index % 7 === 0 ? null : Buffer.alloc(index % 900, index),
    headers: Array.from({ length: index % 4 }, (_, at) => ({
      key: Buffer.from(`h${at}`),
      value: at === 1 ? null : Buffer.alloc(500, at),
    })),
    producerId: hasProducer ? BigInt(index) : null,
    sequence: hasProducer ? index : null,
    isTransactional: hasProducer ? index % 2 === 0 : null,
  }
}

test('columns of several pages and row groups come back, with the statistics of each group', async () => {
  const rows = Array.from({ length: 3000 }, (_, index) => rowOf(index))
  const writer = await parquetWriter(false, { key: 'bytes', value: 'bytes', codec: 'snappy' })
  const pieces = [Buffer.from(writer.begin())]
  for (const [index, row] of rows.entries()) {
    const view = RecordView.of(
      { ...row, sequence: row.sequence ?? -1 },
      {
        timestampType: 'CreateTime',
        partitionLeaderEpoch: 0,
        producerId: row.producerId ?? -1n,
        producerEpoch: 0,
        isTransactional: row.isTransactional === true,
        isControl: false,
      },
    )
    expect(writer.add(view, undefined)).toBeUndefined()
    if (index % 1500 === 1499) pieces.push(Buffer.from(writer.flush()))
  }
  const file = new Uint8Array(Buffer.concat([...pieces, writer.end()])).buffer

  const parsers = { timestampFromMilliseconds: (ms: bigint) => ms }
  const read = await parquetReadObjects({
    file,
    utf8: false,
    parsers,
    columns: Object.keys(rowOf(0)),
  })
  const text = (row: unknown): string =>
    JSON.stringify(row, function (this: Record<string, unknown>, name) {
      const value = this[name] ?? null
      if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
      return typeof value === 'bigint' ? String(value) : value
    })
  expect(read.map(text)).toEqual(rows.map(text))

  const groups = parquetMetadata(file).row_groups
  expect(groups.map(({ columns }) => columns[0]?.meta_data?.statistics)).toMatchObject([
    { min_value: rowOf(0).offset, max_value: rowOf(1499).offset, null_count: 0n },
    { min_value: rowOf(1500).offset, max_value: rowOf(2999).offset, null_count: 0n },
  ])
  expect(groups[1]?.columns[3]?.meta_data?.statistics?.null_count).toBe(300n)
})

test('timestamps say that they are UTC, to old readers and to new ones', async () => {
  const writer = await parquetWriter(false, { key: 'bytes', value: 'bytes', codec: 'none' })
  const file = new Uint8Array(Buffer.concat([writer.begin(), writer.end()])).buffer
  expect(parquetMetadata(file).schema.find(({ name }) => name === 'timestamp')).toMatchObject({
    converted_type: 'TIMESTAMP_MILLIS',
    logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: true, unit: 'MILLIS' },
  })
})

test.each([true, false])('a decoded timestamp tells whether it is UTC: %s', (isUtc) => {
  const { element } = leafType({ kind: 'timestamp', unit: 'MICROS', isUtc })
  expect(element.logical_type).toEqual({
    type: 'TIMESTAMP',
    isAdjustedToUTC: isUtc,
    unit: 'MICROS',
  })
  expect(element.converted_type).toBe(isUtc ? 'TIMESTAMP_MICROS' : undefined)
})
