import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import {
  type Batch,
  BatchBuilder,
  type BatchBuilderOptions,
  batchAt,
  batchesIn,
} from '../../src/index.ts'

function batchOf(options: BatchBuilderOptions = {}): Batch {
  const builder = new BatchBuilder({ baseOffset: 7n, ...options })
  for (const time of [5n, 2n ** 62n, 2n ** 62n + 1n, 5n])
    builder.append(time, { value: Buffer.from('value') })
  return batchAt(builder.build() ?? Buffer.alloc(0))
}

function byCursor(batch: Batch): unknown[][] {
  const rows = []
  for (const cursor = batch.cursor(); cursor.next();) {
    const { payload, valueStart, valueLength } = cursor
    const value =
      valueLength < 0 ? undefined : payload.toString('latin1', valueStart, valueStart + valueLength)
    rows.push([cursor.offset(), cursor.timestamp(), cursor.key()?.toString('latin1'), value])
  }
  return rows
}

test.each(['none', 'lz4'] as const)(
  'a cursor has exact offsets and timestamps, with codec %s',
  (compressionType) => {
    expect(byCursor(batchOf({ compressionType }))).toEqual([
      [7n, 5n, undefined, 'value'],
      [8n, 2n ** 62n, undefined, 'value'],
      [9n, 2n ** 62n + 1n, undefined, 'value'],
      [10n, 5n, undefined, 'value'],
    ])
    expect(
      byCursor(batchOf({ compressionType, logAppendTime: 9n })).map(([, time]) => time),
    ).toEqual([9n, 9n, 9n, 9n])
  },
)

test('a cursor reads the messages of old brokers', () => {
  const root = fileURLToPath(new URL('../../fixtures/legacy', import.meta.url))
  const kinds = new Set<string>()
  for (const name of readdirSync(root, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.log')) continue
    for (const batch of batchesIn(readFileSync(join(root, name)))) {
      kinds.add(`${batch.magic} ${batch.compressionType}`)
      expect(byCursor(batch)).toEqual(
        Array.from(batch.records(), (it) => [
          it.offset,
          it.timestamp,
          it.key?.toString('latin1'),
          it.value?.toString('latin1'),
        ]),
      )
    }
  }
  expect([...kinds]).toEqual(expect.arrayContaining(['0 none', '0 gzip', '1 none', '1 gzip']))
})

test('records() ends after a break, as a generator does', () => {
  const records = batchOf().records()
  const [first] = records
  expect(Buffer.isBuffer(first?.value)).toBe(true)
  expect([...records]).toEqual([])
})

test.each(['none', 'lz4'] as const)(
  'records() throws while it is iterated, and then ends, with codec %s',
  (compressionType) => {
    const batch = batchOf({ compressionType })
    batch.buffer[61] = 1
    const records = batch.records()
    expect(() => records.next()).toThrow(compressionType === 'lz4' ? 'lz4' : 'record 0 of 4')
    expect(records.next()).toEqual({ value: undefined, done: true })
  },
)
