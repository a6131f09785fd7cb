import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Views } from '../../../src/base/bytes/views.ts'
import {
  CsvRowScanner,
  type CsvSyntax,
  QUOTINGS,
} from '../../../src/formats/input/csv/row-scanner.ts'
import { ROW_DECLINED, findCsvLoop } from '../../../src/formats/input/csv/loop.ts'
import { jsonMembersOf, RowBuffer } from '../../../src/formats/input/row-buffer.ts'
import { fuzz } from '../../support/fuzz.ts'

const USUAL: CsvSyntax = {
  delimiter: 0x2c,
  quoting: 'double',
  skipsBlanks: false,
  endsAtReturn: false,
}

/** Checks each row that the loop takes against TypeScript, and returns how many it took. */
function compare(text: string, syntax: CsvSyntax, names: readonly (string | undefined)[]): number {
  const window = new Views(Buffer.from(text))
  const members = jsonMembersOf(names)
  const [json, expectedJson, unescaped] = [new RowBuffer(), new RowBuffer(), new RowBuffer()]
  const loop = findCsvLoop(syntax, members, json) ?? expect.fail('WebAssembly is missing')
  const [fields, expected] = [
    new CsvRowScanner(syntax, unescaped),
    new CsvRowScanner(syntax, unescaped),
  ]
  const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
  const cellsOf = (row: CsvRowScanner): (string | null)[] =>
    Array.from({ length: row.count }, (_, field) =>
      row.isNull(field) ? null : textOf(row.bytesOf(field)),
    )
  let taken = 0
  for (let start = 0; start < window.length;) {
    const next = loop.scan(window, start, fields)
    if (next === ROW_DECLINED) {
      start = window.bytes.indexOf('\n', start) + 1 || window.length
      continue
    }
    start = expected.scan(window, start, false)
    expectedJson.length = 0
    if (members.length > 0 && expected.extent > 0) expected.writeJson(members, expectedJson)
    expect([
      next,
      fields.lines,
      cellsOf(fields),
      textOf(json.since(loop.jsonStart, loop.jsonEnd)),
    ]).toEqual([start, expected.lines, cellsOf(expected), textOf(expectedJson.since(0))])
    taken++
  }
  return taken
}

test(
  'the loop finds the fields and writes the JSON that TypeScript does',
  { timeout: 0 },
  async () => {
    const piece = fc.constantFrom(
      ...',,,""\n\n\r\\ \t\b\f\0\x1f\x7fü'.split(''),
      '\r\n',
      ',"',
      '",',
      '"\n',
      '""',
      'a',
      'longer than one vector',
    )
    const syntax = fc.record({
      delimiter: fc.constantFrom(...Buffer.from(',,,\t \\\0')),
      quoting: fc.constantFrom(...QUOTINGS),
      skipsBlanks: fc.boolean(),
      endsAtReturn: fc.boolean(),
    })
    const names = fc.shuffledSubarray(['a', '1', undefined, 'a "name" that is long'])
    await fuzz(
      fc.property(
        fc.array(piece, { maxLength: 80, size: 'max' }),
        syntax,
        names,
        (pieces, each, columns) => {
          compare(pieces.join(''), each, columns)
        },
      ),
      500,
    )
  },
)

test.each([
  ['quotes and text outside ASCII', `${'ü'.repeat(50)},"{""a"":\n[1]}"\r\n`.repeat(1000), 1000],
  ['rows that become much longer', `a,${'\x01'.repeat(9000)}\n`.repeat(20), 20],
  ['the rows around a long one', `a,b\na,${'b'.repeat(70_000)}\na,b\n`, 2],
  ['the rows around a wide one', `a,b\n${'a,'.repeat(2000)}\na,b\n`, 2],
])('the loop takes %s', (_, text, count) => {
  expect(compare(text, USUAL, ['a', 'b'])).toBe(count)
})
