import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { TextBuffer } from '../../../src/base/text/text-buffer.ts'
import { BatchBuilder, type BatchBuilderOptions } from '../../../src/records/batch-builder.ts'
import { RecordBatch } from '../../../src/records/record-batch.ts'
import type { RecordInput } from '../../../src/records/record.ts'
import { writeRecordText } from '../../../src/render/record-text.ts'
import { printRows, recordsInLoop } from '../../../src/read/print/print-loop.ts'
import { type Encodings, writeRecordJson } from '../../../src/read/print/record-json.ts'
import { RecordWindow } from '../../../src/read/selection/record-window.ts'
import { fuzz } from '../../support/fuzz.ts'

const UTF8: Encodings = { key: 'utf8', value: 'utf8' }
const HEAD = '{"topic":"bücher and more",'
const window = new RecordWindow({ startOffset: 0n, onEnd: () => undefined })

function batchOf(
  records: readonly RecordInput[],
  time = 0n,
  options: BatchBuilderOptions = {},
): RecordBatch {
  const builder = new BatchBuilder({ ...options, allowsBefore1970: true })
  while (builder.count < 20) for (const record of records) builder.append(time++, record)
  return new RecordBatch(builder.build() ?? Buffer.alloc(0))
}

/** Returns how many rows the loop has printed in both notations. */
function compare(encodings = UTF8): number {
  const counts = (['text', 'json'] as const).map((notation) => {
    const [printed, expected] = [new TextBuffer(), new TextBuffer()]
    const format = recordsInLoop(notation, encodings, HEAD, '\n') ?? expect.fail('no format')
    const count = printRows(printed, format, window, Infinity)
    for (let row = window.row; row < window.row + count; row++) {
      expected.text(HEAD)
      const write = notation === 'text' ? writeRecordText : writeRecordJson
      write(expected, window.viewOf(row), encodings)
      expected.text('\n')
    }
    expect(printed.view().toString('latin1')).toBe(expected.view().toString('latin1'))
    return count
  })
  return Math.min(...counts)
}

test('the loop prints every record as TypeScript does', { timeout: 0 }, async () => {
  const text = fc
    .oneof(
      fc.string({ unit: 'binary', maxLength: 3 }),
      fc.constantFrom(
        ...'"\\\n\r\t\b\0\x1b\x7f\x9b\xadü語\u2028\u202e'.split(''),
        '\u{e0001}',
        'longer than one vector',
      ),
    )
    .map((piece) => Buffer.from(piece))
  const broken = fc
    .constantFrom(...'80 c080 c3 e08080 e8aa eda080 f0808080 f09f98 f4908080 ff'.split(' '))
    .map((hex) => Buffer.from(hex, 'hex'))
  const bytes = fc
    .array(fc.oneof({ weight: 15, arbitrary: text }, { weight: 1, arbitrary: broken }))
    .map((pieces) => Buffer.concat(pieces))
  const headers = fc.array(fc.record({ key: bytes, value: fc.option(bytes) }), { maxLength: 2 })
  const time = fc.oneof(
    fc.bigInt(-(2n ** 52n), 2n ** 52n),
    fc.bigInt(0n, 2n ** 42n),
    fc
      .constantFrom('0000-01-01', '1970-01-01', '2000-03-01', '2100-03-01', '+010000-01-01')
      .map((day) => BigInt(Date.parse(day) - 5)),
  )
  const producer = fc.record({
    producerId: fc.bigInt(0n, 2n ** 63n - 1n),
    producerEpoch: fc.constantFrom(-2, 0, 32_767),
    baseSequence: fc.nat(),
    isTransactional: fc.boolean(),
  })
  const batch = fc.tuple(
    fc.array(fc.record({ key: fc.option(bytes), value: fc.option(bytes), headers }), {
      minLength: 1,
      maxLength: 4,
    }),
    time,
    fc.record({
      baseOffset: fc.bigInt(0n, 2n ** 52n),
      partitionLeaderEpoch: fc.integer(),
      logAppendTime: fc.option(time, { nil: undefined, freq: 2 }),
    }),
    fc.option(producer),
  )
  const encoding = fc.constantFrom('utf8', 'utf8', 'utf8', 'base64', 'hex')
  await fuzz(
    fc.property(
      fc.array(batch, { minLength: 2, maxLength: 3 }),
      fc.record({ key: encoding, value: encoding }),
      fc.nat(24),
      (batches, encodings, row) => {
        window.clear()
        for (const [records, first, options, ofProducer] of batches)
          expect(window.add(batchOf(records, first, { ...options, ...ofProducer }), false)).toBe(
            true,
          )
        window.row = row
        expect(compare(encodings)).toBe(window.table.rowCount - row)
      },
    ),
    200,
  )
})

test('each row has the producer of its own batch', () => {
  window.clear()
  for (let producerId = 0n; producerId < 100n; producerId++)
    window.add(
      batchOf([{ key: null, value: null }], 0n, { producerId, producerEpoch: 0, baseSequence: 0 }),
      false,
    )
  expect(compare()).toBe(2000)
})

test('the records that grow most stay within the memory of the loop', () => {
  const byte = Buffer.of(0xff)
  const small = Array<RecordInput>(20).fill({ key: null, value: byte })
  const headers = Array.from({ length: 81_000 }, () => ({ key: byte, value: byte }))
  for (const large of [
    { key: null, value: null, headers },
    { key: null, value: Buffer.alloc(325_000) },
  ]) {
    window.open(batchOf([...small, large, ...small]))
    expect(compare()).toBe(20)
  }
})
