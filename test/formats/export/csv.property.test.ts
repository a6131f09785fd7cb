import { stringify } from 'csv-stringify/sync'
import * as fc from 'fast-check'
import { isUtf8 } from 'node:buffer'
import { expect, test } from 'vitest'
import { csvWriter } from '../../../src/formats/export/csv.ts'
import { encodeBytes } from '../../../src/read/print/record-json.ts'
import { RecordView, type RecordContext } from '../../../src/read/selection/record-view.ts'

const CONTEXT: RecordContext = {
  timestampType: 'CreateTime',
  partitionLeaderEpoch: 2,
  producerId: -1n,
  producerEpoch: -1,
  isTransactional: false,
  isControl: false,
}

function exported(
  cells: { readonly key: Buffer | null; readonly value: Buffer | null },
  {
    delimiter = ',',
    escapeFormulas,
    encoding = 'utf8',
  }: { delimiter?: ',' | '\t'; escapeFormulas?: boolean; encoding?: 'utf8' | 'base64' } = {},
) {
  const writer = csvWriter(delimiter, {
    encodings: { key: 'utf8', value: encoding },
    isLabelled: false,
    escapeFormulas,
  })
  const headers = cells.key === null ? [] : [{ key: cells.key, value: cells.value }]
  const view = RecordView.of(
    { offset: 7n, timestamp: -1n, sequence: -1, headers, ...cells },
    CONTEXT,
  )
  const pieces = Array.from(writer.add(view, undefined) ?? [], (piece) => Buffer.from(piece))
  return Buffer.concat([...pieces, writer.flush(), writer.end()]).toString()
}

const text = (maxLength: number) =>
  fc.string({ unit: fc.constantFrom(...'abc=-1,;"\'\\ \t\r\nü😀'), maxLength, size: 'max' })
const bytes = fc.option(
  fc
    .oneof(
      text(8),
      text(8).map((end) => 'x'.repeat(300) + end),
      fc.uint8Array(),
    )
    .map((each) => Buffer.from(each)),
)

test('without escapes, a row is what a CSV library writes for the same cells', async () => {
  const delimiters = fc.constantFrom<',' | '\t'>(',', '\t')
  await fc.assert(
    fc.property(bytes, bytes, delimiters, (key, value, delimiter) => {
      const encodingOf = (cell: Buffer | null) =>
        cell === null || isUtf8(cell) ? 'utf8' : 'base64'
      const headers = key === null ? [] : [[encodeBytes(key, 'utf8'), encodeBytes(value, 'utf8')]]
      const cells = [
        ...['7', '-1', 'CreateTime'],
        ...[key, value].map((cell) => cell?.toString(encodingOf(cell)) ?? null),
        ...[JSON.stringify(headers), '2', null, null, null, null, 'false', null],
        ...[key, value].map(encodingOf),
      ]
      expect(exported({ key, value }, { delimiter, escapeFormulas: false })).toBe(
        stringify([cells], { delimiter, quoted_match: /^$|\r/ }),
      )
    }),
    { numRuns: 300 },
  )
})

test.each([
  ['=1+1', "'=1+1"],
  ['@SUM(1,2)', `"'@SUM(1,2)"`],
  ['+1+cmd', "'+1+cmd"],
  ['-A1', "'-A1"],
  ['\0 =1', "'\0 =1"],
  [`=${'1'.repeat(70_000)}`, `"'=${'1'.repeat(70_000)}"`],
])('%#: a formula gets an apostrophe, which its encoding names', (formula, escaped) => {
  const cells = { key: null, value: Buffer.from(formula) }
  expect(exported(cells)).toBe(`7,-1,CreateTime,,${escaped},[],2,,,,,false,,utf8,escaped\n`)
  expect(exported(cells, { escapeFormulas: false })).toContain(`,,${escaped.replace("'", '')},`)
})

test.each(['-5', '+1.5e3', 'a=1', "'=1", '-', '\r', ''])('%j is no formula', (value) => {
  const cells = { key: null, value: Buffer.from(value) }
  expect(exported(cells)).toEqual(exported(cells, { escapeFormulas: false }))
})

test.each(['x;=1+1', 'x\t=1+1', 'x,=1+1'])('%j is one cell for any delimiter', (value) => {
  for (const delimiter of [',', '\t'] as const)
    expect(exported({ key: null, value: Buffer.from(value) }, { delimiter })).toContain(
      `"${value}"`,
    )
})

test('bytes whose base64 begins with a plus are hex, unless base64 was asked for', () => {
  const cells = { key: null, value: Buffer.from('f800', 'hex') }
  expect(exported(cells)).toMatch(/,f800,.*,hex\n/)
  expect(exported(cells, { encoding: 'base64' })).toMatch(/,\+AA=,.*,base64\n/)
})
