import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Views } from '../../../src/base/bytes/views.ts'
import { OBJECT_DECLINED, findObjectLoop } from '../../../src/formats/input/json/loop.ts'
import { JsonReader } from '../../../src/formats/input/json/reader.ts'
import { LineReader } from '../../../src/formats/input/lines.ts'
import { RowBuffer } from '../../../src/formats/input/row-buffer.ts'
import { LOOP_FROM_BYTES, type TextReader } from '../../../src/formats/input/text-reader.ts'
import { InputTable, KEY, VALUE } from '../../../src/records/input-table.ts'
import { fuzz } from '../../support/fuzz.ts'

const encodings = { key: 'utf8', value: 'utf8' } as const
const table = new InputTable()
type NewReader = (onNote: (text: string) => void) => TextReader

const textOf = (bytes: Uint8Array | null): string | null =>
  bytes && Buffer.from(bytes).toString('latin1')

function rowsOf(from: InputTable): unknown[] {
  return Array.from({ length: from.count }, (_, row) => {
    const { key, value, headers, timestamp } = from.recordAt(row)
    return [
      textOf(key),
      textOf(value),
      headers.map((it) => [textOf(it.key), textOf(it.value)]),
      timestamp,
    ]
  })
}

/** All that a reader makes of the windows. It uses its loop from the first large one on. */
function outcome(
  newReader: NewReader,
  windows: readonly string[],
): { rows: unknown[]; notes: string[] } {
  const rows: unknown[] = []
  const notes: string[] = []
  const reader = newReader((text) => notes.push(text))
  try {
    for (const [index, text] of windows.entries()) {
      const window = new Views(Buffer.from(text))
      reader.position = 0
      do {
        table.clear()
        reader.read(window, index === windows.length - 1, table)
        rows.push(...rowsOf(table))
      } while (table.isFull)
    }
  } catch (error) {
    rows.push(...rowsOf(table))
    notes.push(String(error))
  }
  return { rows, notes: [...notes, `line ${reader.line}`] }
}

test('the loop splits lines as TypeScript does', { timeout: 0 }, async () => {
  const piece = fc.constantFrom(...'\n\n\r\t::=\0ü'.split(''), '\r\n', 'longer than one vector')
  await fuzz(
    fc.property(
      fc.array(piece, { maxLength: 80, size: 'max' }),
      fc.constantFrom(undefined, '\t', '::', '::=', '\r', ':\r', '\n', 'ü', ':'.repeat(65)),
      fc.boolean(),
      fc.constantFrom('\n', '\n', '\0', '\r', '='),
      (pieces, given, isText, end) => {
        const half = 'x'.repeat(LOOP_FROM_BYTES / 2) + end
        const delimiter = end === '\n' ? undefined : Buffer.from(end)
        const separator = given === undefined ? undefined : Buffer.from(given)
        const reader: NewReader = (onNote) =>
          new LineReader({ delimiter, separator, form: isText ? 'clean' : 'bytes', onNote })
        const text = pieces.join('')
        expect(outcome(reader, [half + half + text])).toEqual(outcome(reader, [half, half, text]))
      },
    ),
    300,
  )
})

test('lines pass the limits of the loop and of the table', () => {
  const values = [
    ...Array.from({ length: 5000 }, (_, i) => `${i}`),
    ...[65_532, 65_533, 65_534, 1, 300_000, 2].map((size) => 'v'.repeat(size)),
  ]
  const reader: NewReader = (onNote) =>
    new LineReader({ separator: Buffer.from(':'), form: 'bytes', onNote })
  expect(outcome(reader, [values.map((value) => `k:${value}`).join('\n')]).rows).toEqual(
    values.map((value) => ['k', value, [], undefined]),
  )
})

const string = fc
  .array(
    fc.constantFrom(
      ...String.raw`a ü 語 😀 \" \\ \/ \n \b \u0000 \u00Fc \u8a9e \ud83d\ude00`.split(' '),
      'longer than two vectors of bytes.',
    ),
    { maxLength: 5 },
  )
  .map((pieces) => `"${pieces.join('')}"`)
const other = fc.constantFrom(
  ...String.raw`null null 12 -1.5e3 true [] {"base64":"/w=="} {"a":"b"} ["a","b"] [[1]] "\ud83d"`.split(
    ' ',
  ),
)
const cell = fc.oneof({ weight: 8, arbitrary: string }, { weight: 1, arbitrary: other })
const pairs = fc
  .array(fc.tuple(string, cell), { maxLength: 3 })
  .map((all) => `[${all.map((pair) => `[${pair.join()}]`).join()}]`)
const line = fc
  .tuple(
    cell,
    cell,
    fc.oneof(pairs, pairs, pairs, other),
    other,
    fc.constantFrom(...Array<string>(9).fill('x'), 'xy'),
  )
  .map(
    ([key, value, headers, rest, name]) =>
      `{"key":${key},"value":${value},"headers":${headers},"timestamp":7,"${name}":${rest}}`,
  )

test('the loop reads JSON as TypeScript does', { timeout: 0 }, async () => {
  const edit = fc.tuple(
    fc.nat(2000),
    fc.nat(1),
    fc.constantFrom('', ...' \n\t\0"\\,:[]{}0un'.split('')),
  )
  await fuzz(
    fc.property(
      fc.array(line, { minLength: 1, maxLength: 3 }),
      fc.constantFrom(',', ',', ' , '),
      fc.array(edit, { maxLength: 2 }),
      fc.constantFrom(undefined, {}, { isWholeRow: true }, { value: 'x' }),
      (lines, comma, edits, columns) => {
        let text = lines.join('\r\n').replaceAll(',', comma)
        for (const [at, removed, added] of edits)
          text = text.slice(0, at % text.length) + added + text.slice((at % text.length) + removed)
        text = `{"key":"k","value":"v","headers":[],"timestamp":7,"x":1}\n${text}`
        const reader: NewReader = (onNote) => new JsonReader({ columns, encodings, onNote })
        expect(outcome(reader, [' '.repeat(LOOP_FROM_BYTES) + text])).toEqual(
          outcome(reader, [text]),
        )
      },
    ),
    500,
  )
})

test('the loop takes headers and text outside ASCII', () => {
  const loop = findObjectLoop(new RowBuffer()) ?? expect.fail('WebAssembly is missing')
  const window = new Views(Buffer.from('{"k": "語\\u00fc", "h": [["a", null], ["b", "\\n"]]}'))
  const names = ['"k"', '"h"'].map((name) => Buffer.from(name))
  expect(loop.scan(window, 0, names.toReversed())).toBe(OBJECT_DECLINED)
  expect(loop.scan(window, 0, names)).toBe(window.length)
  table.clear()
  table.setBytes(0, KEY, null)
  loop.placeText(0, table, VALUE)
  expect(loop.placeHeaders(1, table)).toBe(true)
  table.endRow(undefined, undefined)
  loop.finish()
  expect(rowsOf(table)).toEqual([
    [
      null,
      textOf(Buffer.from('語ü')),
      [
        ['a', null],
        ['b', '\n'],
      ],
      undefined,
    ],
  ])
})

const jsonReader: NewReader = (onNote) => new JsonReader({ columns: undefined, encodings, onNote })

test('objects pass the limits of the loop and of the table', () => {
  const sizes = [
    ...Array.from({ length: 3000 }, (_, i) => i % 70),
    8191,
    8192,
    20_000,
    20_000,
    70_000,
    1,
  ]
  const records = sizes.map((size, i) => ({
    key: `${i}`,
    value: '"'.repeat(size >> 1),
    headers: [
      ['h', 'x'.repeat(size)],
      ['', ''],
    ],
  }))
  expect(outcome(jsonReader, [records.map((it) => JSON.stringify(it)).join('\n')]).rows).toEqual(
    records.map(({ key, value, headers }) => [key, value, headers, undefined]),
  )
})

test('the rows of one reader stay as they are while another reads', () => {
  const own = new InputTable()
  jsonReader(() => undefined).read(
    new Views(Buffer.from('{"value":"a\\n"}\n'.repeat(500))),
    true,
    own,
  )
  outcome(jsonReader, ['{"value":"b\\t"}\n'.repeat(500)])
  expect(rowsOf(own)).toEqual(Array(500).fill([null, 'a\n', [], undefined]))
})
