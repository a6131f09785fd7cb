import { expect, test } from 'vitest'
import { parseCondition } from '../../../src/operations/read/condition.ts'

const VALUES = [
  String.raw`{"n":5,"status":"paid","ok":true,"who":"O'Brien","a b":{"c":[1,2]},"title":"War and Peace"}`,
  String.raw`{"n":50,"status":"open","ok":false,"who":"John Smith","at":"2026-01-02 10:00","state":"OR"}`,
  String.raw`{"n":0.5,"status":"p\u0061id","ok":null,"who":"a\"b","$ref":"x1","dir":"C:\\"}`,
]

/** The indexes of the values that a condition selects. */
function selected(text: string, onNote: (note: string) => void): string {
  const condition = parseCondition(text, onNote)
  return VALUES.flatMap((json, index) =>
    condition.mayHold(Buffer.from(json)) && condition.holds(JSON.parse(json)) ? [index] : [],
  ).join('')
}

test.each([
  ["status = 'paid'", '02'],
  ['status="paid"', '02'],
  ["status != 'paid'", '1'],
  ['status <> paid', '1'],
  ['n > 1 AND n < 10', '0'],
  ['n > 1 and n < 10', '0'],
  ['n>1&&n<10', '0'],
  ["status = 'open' or n = 5", '01'],
  ['status = open || $.n = 5', '01'],
  ['n = 50 OR status = paid AND n < 1', '12'],
  ['(n = 50 OR status = paid) AND (n < 1)', '2'],
  ['(status ~ ^(pa|xx)id$) AND n > 1', '0'],
  [String.raw`$ref ~ "^x\d$"`, '2'],
  ['$.n = 5', '0'],
  ['$["a b"].c[1] = 2', '0'],
  ["$['a b'].c.0 = 1", '0'],
  ['"a b".c[0] = 1', '0'],
  ['$ != null AND . != 1', '012'],
  ['ok = TRUE', '0'],
  ['ok = Null', '2'],
  ["ok = 'true'", ''],
  ["n = '5'", ''],
  ['n <= .5', '2'],
  ['n = +5', '0'],
  ["who = O'Brien", '0'],
  ["who = 'O''Brien'", '0'],
  [String.raw`who = 'O\'Brien'`, '0'],
  [String.raw`who = "a\"b"`, '2'],
  [String.raw`dir = 'C:\'`, '2'],
  ['who = John Smith', '1'],
  ["title = 'War and Peace'", '0'],
  ['state = OR', '1'],
  ['at >= 2026-01-02 09:00', '1'],
])('%s selects %j', (text, expected) => {
  expect(selected(text, (note) => expect.fail(note))).toBe(expected)
})

test.each([
  ['title = War and Peace', '0'],
  ['status = paid or open', ''],
  ['status = (paid, open)', ''],
  ['n = 1,000', ''],
  ['status = paid;', ''],
])('%s is compared as a text, with a note', (text, expected) => {
  const notes: string[] = []
  expect(selected(text, (note) => notes.push(note))).toBe(expected)
  expect(notes).toEqual([expect.stringContaining('compares with the text')])
})

test.each([
  ['', 'the name of a field is expected at its end'],
  ['n => 5', 'an operator is expected at "=> 5"'],
  ['n =< 5', 'an operator is expected'],
  ['n === 5', 'an operator is expected'],
  ['n = > 5', 'has an operator in it'],
  ['n >', 'a value is expected'],
  ['n >= 1,000', '"1,000" is not a number'],
  ['n > 5 LIMIT 3', 'is not a number'],
  ['1 < n < 10', 'has an operator in it'],
  ['n = 5, status = paid', 'has an operator in it'],
  ['n = 5 status = paid', 'has an operator in it'],
  ['n = 5 AND', 'the name of a field is expected'],
  ['status = paid OR open', 'an operator is expected at its end'],
  ["status = 'paid", 'do not close'],
  ["status = 'paid' 'open'", 'AND or OR is expected'],
  ['status = ‘paid’', 'has other quotes'],
  ['(n = 5', 'a closing parenthesis is expected'],
  ['n = 5)', 'closes a parenthesis'],
  ['items[*].n = 5', 'an operator is expected at "[*].n = 5"'],
  ['n > 1 and status in (a, b)', 'is not a condition'],
  [`${'('.repeat(5000)}n = 5`, 'over 100 open parentheses'],
])('%#: a condition is refused with its cause', (text, cause) => {
  expect(() => parseCondition(text)).toThrow(cause)
})

test.each([
  ["status IN ('a', 'b')", 'with OR'],
  ["status LIKE 'pa%'", 'regular expression'],
  ['ok IS NOT NULL', '!= null'],
  ['n BETWEEN 1 AND 9', 'both ends'],
  ['NOT n = 5', 'there is no NOT'],
  ['status = paid and ok is null', '= null'],
])('%s gets a hint that names our form', (text, hint) => {
  expect(() => parseCondition(text)).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(hint) as string }),
  )
})
