import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { RECORD_BATCH_OVERHEAD } from '../../src/records/layout.ts'
import { RecordBatch } from '../../src/records/record-batch.ts'
import { recordContextOf } from '../../src/records/record-context.ts'
import { RecordTable } from '../../src/records/record-table.ts'
import { runs } from '../support/part.ts'

const bytes = fc.oneof(
  { weight: 9, arbitrary: fc.uint8Array({ maxLength: 4 }).map((array) => Buffer.from(array)) },
  { weight: 1, arbitrary: fc.constantFrom(63, 64, 8192).map((size) => Buffer.alloc(size, 'ü')) },
)

const record = fc.record({
  timestamp: fc.integer({ min: 0, max: 47 }).map((bits) => 2n ** BigInt(bits) - 2n),
  gap: fc.constantFrom(0n, 0n, 70n, 2n ** 21n),
  key: fc.option(bytes),
  value: fc.option(bytes),
  headers: fc.array(fc.record({ key: bytes, value: fc.option(bytes) }), { maxLength: 2 }),
})

const batch = fc
  .record({
    baseOffset: fc.bigInt({ min: 0n, max: 2n ** 52n }),
    header: fc.constantFrom(
      {},
      { logAppendTime: 99n },
      { producerId: 7n, producerEpoch: 1, baseSequence: 0x7fff_fffe, isTransactional: true },
    ),
    records: fc.array(record, { minLength: 1, maxLength: 4 }),
  })
  .map(({ baseOffset, header, records }) => {
    const builder = new BatchBuilder({ baseOffset, ...header })
    let offset = baseOffset - 1n
    for (const { gap, timestamp, ...each } of records)
      builder.appendWithOffset((offset += gap + 1n), timestamp, each)
    return builder.build() ?? Buffer.alloc(0)
  })

/** Compares the rows with the decoded records of the batches that the table takes, and returns how many those are. */
function takenOf(table: RecordTable, buffers: readonly Buffer[]): number {
  table.clear(Buffer.concat(buffers))
  let end = 0
  const taken = buffers
    .map((buffer) => new RecordBatch(buffer))
    .filter((each) => table.add(each, end + RECORD_BATCH_OVERHEAD, (end += each.buffer.length)))
  const rows = Array.from({ length: table.rowCount }, (_, row) => [
    table.record(row),
    table.context(row),
    table.batchIndex(row),
  ])
  expect(rows).toEqual(
    taken.flatMap((each, index) =>
      Array.from(each.records(), (it) => [it, recordContextOf(each, null), index]),
    ),
  )
  return taken.length
}

test('the rows of a table are the records that the decoder finds', async () => {
  const table = new RecordTable()
  await fc.assert(
    fc.property(fc.array(batch, { maxLength: 4 }), (all) => takenOf(table, all) === all.length),
    { numRuns: runs(100) },
  )
})

test('a table declines changed bytes, or agrees with the decoder', async () => {
  const table = new RecordTable()
  const change = fc.tuple(
    fc.nat(),
    fc.oneof(fc.nat(8), fc.nat(255)),
    fc.constantFrom(1, 1, 1, 4, 7),
  )
  await fc.assert(
    fc.property(batch, fc.array(change, { minLength: 10 }), (intact, changes) => {
      const changed = changes.map(([place, byte, length]) => {
        const at = place % intact.length
        const copy = Buffer.from(intact).fill(byte, at, Math.min(intact.length, at + length))
        // The walk has checked the size, and the codec is not the table's business.
        intact.copy(copy, 8, 8, 23)
        return copy
      })
      takenOf(table, [...changed, intact])
    }),
    { numRuns: runs(150) },
  )
})
