import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RecordWindow } from '../../src/read/selection/record-window.ts'
import { SelectedRecords } from '../../src/read/selection/selected-records.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { RecordBatch } from '../../src/records/record-batch.ts'
import type { LogRecord, RecordInput } from '../../src/records/record.ts'
import { recordFormat } from '../../src/render/record-format.ts'
import { loopFormatOf } from '../../src/render/record-template.ts'
import { printRows } from '../../src/read/print/print-loop.ts'
import { TextBuffer } from '../../src/base/text/text-buffer.ts'
import { fuzz } from '../support/fuzz.ts'
import { runs } from '../support/part.ts'

const place = { topic: 'bücher', partition: -1 }
const window = new RecordWindow({ startOffset: 0n, onEnd: () => undefined })

function batchOf(
  records: readonly RecordInput[],
  count: number,
  baseOffset = 0n,
  time = 0n,
): RecordBatch {
  const builder = new BatchBuilder({ baseOffset, allowsBefore1970: true })
  while (builder.count < count) for (const record of records) builder.append(time++, record)
  return new RecordBatch(builder.build() ?? Buffer.alloc(0))
}

function expectSame(template: string, batch: RecordBatch, most = Infinity): void {
  const print = (records: () => Iterable<LogRecord>): Buffer => {
    const format = recordFormat('template', template, {
      place,
      encodings: { key: 'utf8', value: 'utf8' },
    })
    const writeSome = format.ofBatch({ kind: 'batch', batch, segment: '', position: 0, records })
    const pieces: Buffer[] = []
    const out = new TextBuffer()
    for (let left = most, count = 1; count > 0; left -= count, out.clear()) {
      count = writeSome(out, left)
      pieces.push(Buffer.from(out.view()))
    }
    return Buffer.concat(pieces)
  }
  expect(print(() => new SelectedRecords(batch, window))).toEqual(print(() => batch.records()))
}

test('the loop prints what TypeScript prints', { timeout: 0 }, async () => {
  const bytes = fc
    .tuple(fc.nat(140), fc.uint8Array({ minLength: 1 }))
    .map(([size, fill]) => Buffer.alloc(size, fill))
  const headers = fc.array(fc.record({ key: bytes, value: fc.option(bytes) }), { maxLength: 2 })
  const number = fc.oneof(
    fc.bigInt({ min: 0n, max: 2n ** 52n }),
    fc.bigInt({ min: 1n, max: 15n }).map((digits) => 10n ** digits - 9n),
    fc.constant(2n ** 32n - 9n),
  )
  const property = fc.property(
    fc.array(fc.constantFrom(...'%t %p %o %T %I %k %K %s %S %R %h %% \\0 \\xff é'.split(' '))),
    fc.array(fc.record({ key: fc.option(bytes), value: fc.option(bytes), headers }), {
      minLength: 1,
    }),
    fc.tuple(number, number, fc.constantFrom(1n, -1n), fc.integer({ min: 16, max: 50 })),
    (parts, records, [offset, time, sign, most]) => {
      const template = parts.join('')
      expectSame(template, batchOf(records, 30, offset, sign * time), most)
      window.row = 3
      const format = loopFormatOf(template, place)
      expect(format && printRows(new TextBuffer(), format, window, 20)).toBe(20)
    },
  )
  await fuzz(property, runs(100))
})

test('a template that names a header is left to TypeScript', () => {
  const headers = ['a', 'b'].map((name) => ({ key: Buffer.from(name), value: Buffer.from(name) }))
  expectSame('%o %h{a} %h\\n', batchOf([{ key: null, value: null, headers }], 30))
  expect(loopFormatOf('%h{a}', place)).toBeUndefined()
})

test('the loop stops at each limit of its memory', () => {
  const sized = (size: number): RecordInput => ({ key: null, value: Buffer.alloc(size, 'abc') })
  const small = Array.from({ length: 400 }, () => sized(1))
  const headers = Array.from({ length: 100_000 }, () => ({ key: Buffer.alloc(0), value: null }))
  expectSame('%o%s', batchOf(small, 9000))
  expectSame('%o%s', batchOf([sized(900)], 800))
  expectSame('%s'.repeat(9), batchOf([sized(900)], 200))
  expectSame('%s%s%s', batchOf([...small, sized(300_000), ...small, sized(400_000)], 1))
  expectSame('%s%s%s%s%s%h', batchOf([{ ...sized(104_000), headers }, ...small], 1))
  expectSame('%o'.repeat(1025), batchOf(small, 1))
})
