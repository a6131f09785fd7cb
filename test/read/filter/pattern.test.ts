import * as fc from 'fast-check'
import { RE2JS } from 're2js'
import { expect, test } from 'vitest'
import { literalsOf, parsePattern } from '../../../src/read/filter/pattern.ts'

const CLASSES =
  'alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit'
const LATIN_1 = Array.from({ length: 256 }, (_, code) => String.fromCharCode(code))

test.each(CLASSES.split(' '))('[:%s:] has the characters that it has in RE2', (name) => {
  for (const text of [`[[:${name}:]]`, `[^[:${name}:]]`, `[é[:${name}:]-_]`]) {
    const [ours, theirs] = [parsePattern(text), RE2JS.compile(text)]
    expect(LATIN_1.filter((it) => ours.test(it))).toEqual(
      LATIN_1.filter((it) => theirs.matches(it)),
    )
  }
})

test.each([
  ['[:digit:]+', 'write [[:digit:]]'],
  ['[[:digits:]]', 'the classes are'],
  ['(?i)user', '--ignore-case'],
])('%s is refused', (text, hint) => {
  expect(() => parsePattern(text)).toThrow(
    expect.objectContaining({ hint: expect.stringContaining(hint) as string }),
  )
})

test('refuses an escape of another dialect, and slashes around an anchor', () => {
  expect(() => parsePattern('\\Auser')).toThrow('JavaScript would take \\A for a plain A')
  for (const text of ['/^pa/', '/id$/i']) expect(() => parsePattern(text)).toThrow('the slashes of')
  for (const text of ['\\\\A\\-', '\\p{L}', '/api/', '/5\\$/'])
    expect(parsePattern(text)).toBeInstanceOf(RegExp)
})

test.each([
  ['deadb', ['deadb']],
  ['^id-\\d+\\.json$', ['.json']],
  ['errors?|warn(ing|ed)', ['error', 'warn']],
  ['a|', undefined],
  ['\\x41bc', undefined],
])('a match of %s contains one of %j', (text, literals) => {
  expect(literalsOf(parsePattern(text))).toEqual(literals)
})

test('no text matches without one of the literals', async () => {
  const atoms = [
    ...'aab.{]/😀\n',
    '\\.',
    '\\-',
    '\\d',
    '\\x61',
    '[a|(]',
    '[^]',
    '(a|b)',
    '(?:(b)a)',
    '(a)\\1',
  ]
  const part = fc.oneof(
    fc
      .tuple(fc.constantFrom(...atoms), fc.constantFrom('', '?', '*', '+?', '{0,2}'))
      .map((it) => it.join('')),
    fc.constantFrom('a', 'b', '|', '^', '(?!b)', '\\b'),
  )
  const texts = fc.array(fc.string({ unit: fc.constantFrom(...'aabbA1.-{]/😀\n') }), {
    minLength: 20,
  })
  await fc.assert(
    fc.property(
      fc.string({ unit: part, maxLength: 5 }),
      fc.boolean(),
      texts,
      (source, ignoreCase, all) => {
        const pattern = parsePattern(source, { ignoreCase })
        const literals = literalsOf(pattern) ?? ['']
        return all.every((text) => !pattern.test(text) || literals.some((it) => text.includes(it)))
      },
    ),
    { numRuns: 500 },
  )
})
