import { describe, expect, test } from 'vitest'
import { readText } from '../../support/input.ts'
import { part } from '../../support/part.ts'

async function objectsIn(text: string, chunkBytes = 65_536): Promise<unknown[]> {
  const { records } = await readText(text, 'json', { columns: { isWholeRow: true }, chunkBytes })
  return records.map(({ value }): unknown => JSON.parse(String(value)))
}

const OBJECTS = [{ a: '}"{\\', 'b"': [1, { c: null }] }, {}, { ä: ']},\n{', d: { e: {} } }]
const SIZES = Array.from({ length: 39 }, (_, n) => n + 2)

describe('a list', () => {
  test.each([
    ['in one line', JSON.stringify(OBJECTS), 1],
    ['laid out', `\ufeff\r\n${JSON.stringify(OBJECTS, null, 2)}\n`, 20],
    ['of lines', OBJECTS.map((each) => JSON.stringify(each)).join('\n'), 3],
    [
      'of files that were joined',
      OBJECTS.map((each) => `\ufeff${JSON.stringify(each)}\n`).join(''),
      4,
    ],
  ])('%s is cut into its objects, wherever its pieces end', async (_, text, lastLine) => {
    for (const size of [1, ...part(SIZES, 5)]) {
      expect(await objectsIn(text, size), `pieces of ${size}`).toEqual(OBJECTS)
      await expect(objectsIn(`${text}?`, size)).rejects.toThrow(`line ${lastLine}: `)
    }
  })

  test.each(['', ' \n', '[]', '[ \n ]\n'])('%j has none', async (text) => {
    expect(await objectsIn(text)).toEqual([])
  })

  test.each([
    ['[{}', 'line 1: this is not JSON: the input ends before the list does'],
    ['[{"a":"}', 'line 1: this is not JSON: the input ends before the object does'],
    ['[\n{},]', 'line 2: this is not JSON: "]" is not expected here'],
    ['[{}\n{}]', 'line 2: this is not JSON: "{" is not expected here'],
    ['[{}]{}', '"{" is not expected here'],
    ['[{}]]', '"]" is not expected here'],
    ['{},{}', '"," is not expected here'],
    ['[,{}]', '"," is not expected here'],
    ['[1]', '"1" is not expected here'],
    ['key,value', '"k" is not expected here'],
  ])('%j is refused', async (text, message) => {
    await expect(objectsIn(text)).rejects.toThrow(message)
  })
})
