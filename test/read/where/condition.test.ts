import { expect, test } from 'vitest'
import { ConditionTest } from '../../../src/read/where/condition.ts'
import { parseCondition } from '../../../src/read/where/condition-syntax.ts'

const VALUES = [
  String.raw`{"n":5,"status":"paid","ok":true,"who":"O'Brien","a b":{"c":[1,2]},"title":"War and Peace"}`,
  String.raw`{"n":50,"status":"open","ok":false,"who":"John Smith","at":"2026-01-02 10:00","state":"OR"}`,
  String.raw`{"n":0.5,"status":"p\u0061id","ok":null,"who":"a\"b","$ref":"x1","dir":"C:\\"}`,
]

/** The indexes of the values that a condition selects. */
function selected(text: string, values = VALUES): string {
  const condition = new ConditionTest([parseCondition(text)])
  const holds = (json: Buffer): boolean =>
    condition.matters({ bytes: json, end: json.length, generation: 0 }, 0, json.length) &&
    condition.evaluate(json, { offset: 0n, partition: 't-0' })
  return values.flatMap((json, index) => (holds(Buffer.from(json)) ? [index] : [])).join('')
}

/** Throws the error that a condition gets if no record has its text. */
function parseStrictly(text: string): void {
  const { doubt } = parseCondition(text)
  if (doubt !== undefined) throw doubt.error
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
  ['title = War and Peace', '0'],
  ['state = OR', '1'],
  ['at >= 2026-01-02 09:00', '1'],
  ['"a b".c.length = 2', '0'],
  ['ok IS NULL', '2'],
  ['title is null', '12'],
  ['title IS NOT NULL', '0'],
  ['title != null', '012'],
  ['status = paid and ok is not NULL', '0'],
  ['n IN (5.0, .5)', '02'],
  ["n IN ('5')", ''],
  ['ok in(TRUE,null)', '02'],
  ["who IN ('O''Brien', John Smith , 'a,b)')", '01'],
  ['n > 1 and status not in (paid, sent)', '1'],
  ['NOT n = 5 AND status = paid', '2'],
  ['n > 0 and not ( not not n = 5 or ok = false)', '2'],
  ['NOT title > A', '12'],
  ['not != 1 AND note IS NULL', '012'],
])('%s selects %j', (text, expected) => {
  expect(selected(text)).toBe(expected)
})

test.each([
  ['$ ~ 789$', ['1234567890123456789'], ['1234567890123456788']],
  ['$ ~ 800$', ['800', '8e2'], ['1234567890123456789']],
  ['$ ~ 50$', ['9.50'], ['9.5']],
  ['$ > 1', ['1.000000000000000001', '1e999'], ['1.0', '0.999999999999999999']],
  ['$ > 1e18', ['1000000000000000001'], ['1000000000000000000']],
  ['$ = 12345678901234567.89', ['12345678901234567.890'], ['12345678901234567.88']],
  ['$ = 19.989999999999998', ['19.99'], ['19.98', '19.989999999999999']],
  ['$ = 9.99', ['9.9900000000000002', '999e-2'], ['9.991']],
  [
    '$ IN (7, 0, 9007199254740993)',
    ['"007"', '-0', '9007199254740993'],
    ['""', '9007199254740992'],
  ],
  ['$ = true', ['true', '"True"', '"TRUE"', '"true"'], ['false', '"False"', '"truer"', '1']],
  ['$ != False', ['true', '"True"'], ['false', '"false"', '"FALSE"']],
  ['$ IN (true, Yes)', ['"True"', '"Yes"'], ['"yes"', '"False"']],
  ["$ IN ('true')", ['"true"'], ['"True"', 'true']],
  ['$ = 0042', ['"0042"', '42'], ['"42"', '"042"', '"0042.0"']],
  ['$ != 0042', ['"42"', '"042"'], ['"0042"', '42']],
  ['$ IN (00, -07, +4930, 5)', ['"00"', '"-07"', '"+4930"', '"05"'], ['"0"', '"-7"', '"4930"']],
  ['$ NOT IN (0042)', ['"42"'], ['"0042"']],
  ['$ IN (0, 0.5, .25)', ['"0.00"', '"0.50"', '"0.25"'], ['"5"']],
  ['$ >= 0042', ['"42"', '"100"'], ['"9"']],
  [
    "$ >= '2026-01-01 12:00:00'",
    ['"2026-01-01T12:00Z"', '"2026-01-01T11:30:00-05:00"', '"2026-01-02"'],
    ['"2026-01-01T12:30:00+05:00"', '"2026/1/1 9:00"', '"2026-01-01"'],
  ],
  [
    '$ > 2026-01-01T12:00:00Z',
    ['"2026-01-01T12:00:00.000000001Z"', '"2026-01-01 08:00:00-05"'],
    ['"2026-01-01T12:30:00+01:00"', '"2026-01-01T12:00:00.000Z"'],
  ],
  [
    '$ = 2026-01-01T12:00:07.5Z',
    ['"2026-01-01T17:30:07.500+05:30"', '"20260101T120007,5"', '"2026-01-01 12:19:39.5+00:19:32"'],
    ['"2026-01-01T12:00:07.5+01:00"', '"2026-01-01T12:00:07Z"'],
  ],
  [
    '$ IN (2026-01-01T12:00Z, 2026-01-02 12:00, never)',
    ['"2026-01-01T13:00:00+01:00"', '"2026-01-02T13:00:00+01:00"', '"never"'],
    ['"2026-01-01T12:00:00+01:00"', '"2026-01-02T12:00:00+01:00"'],
  ],
  ['$ > 2026-01-01', ['"2025-12-31T23:00:00-05:00"'], ['"2026-01-01"', '"2026-01-01T00:00:00Z"']],
  ["$ < '2026/03/01'", ['"2026-02-15T12:00:00Z"', '"2026-2-9"'], ['"2026-11-15T12:00:00Z"']],
  ['$ = 2026-3-1', ['"2026-03-01"', '"2026-03-01T01:00:00+01:00"'], ['"2026-03-01T01:00:00Z"']],
  ['$ = 2026-03-01 12:00', ['"2026-03-01T13:00:00+01:00"'], ['"2026-03-01T12:00:00+01:00"']],
  ['$ <= 8:30', ['"08:30:00"', '"7:59"', '"09:00+01:00"'], ['"10:00:00"', '"08:30:00.1"']],
  ['NOT a.b = 1', ['{"a":{"b":1},"a":{}}', '7'], ['{"a":2,}', '{"a":2} x', '']],
])('%s selects %j, and not %j', (text, taken, others) => {
  expect(selected(text, [...taken, ...others])).toBe([...taken.keys()].join(''))
})

test('reads a text with very many signs that could join conditions', () => {
  const text = 'a&&'.repeat(20_000)
  expect(selected(`$ = ${text}`, [`"${text}"`])).toBe('0')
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
  ['n IN ()', 'a value is expected'],
  ['n IN (1, 2', 'a comma or a closing parenthesis is expected'],
  [`${'a.'.repeat(5000)}a = 5`, 'over 1000 names'],
  [`${'('.repeat(5000)}n = 5`, 'over 100 open parentheses'],
])('%#: a condition is refused with its cause', (text, cause) => {
  expect(() => parseStrictly(text)).toThrow(cause)
})

test.each([
  ["status IN ['a', 'b']", 'IN (paid, sent)'],
  ["status LIKE 'pa%'", 'regular expression'],
  ['n BETWEEN 1 AND 9', 'both ends'],
  ['!(n = 5)', 'write NOT'],
])('%s gets a hint that names our form', (text, hint) => {
  expect(() => parseStrictly(text)).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(hint) as string }),
  )
})
