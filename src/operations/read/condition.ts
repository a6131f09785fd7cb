import { InvalidArgumentError } from '../../errors.ts'
import { parseExpression, type Comparison, type Expression } from './condition-syntax.ts'
import { compareDecimals, type Decimal, parseDecimal } from '../../text/decimal-order.ts'

/** A condition of `--where` on a JSON value, compiled. `condition-syntax.ts` has the grammar. */
export interface Condition {
  readonly text: string
  /** Whether integers beyond 2^53 must keep their digits. */
  readonly isExact: boolean
  /** False if the bytes cannot be JSON that fulfils the condition. It costs a fraction of parsing them. */
  mayHold(bytes: Buffer): boolean
  holds(value: unknown): boolean
}

type Test<T> = (value: T) => boolean

const BACKSLASH = 0x5c
const DATE_OR_VERSION = /^\d+(?:[-/:T_]|\.\d+[.-])/
const WORDS: Readonly<Record<string, boolean | null>> = { true: true, false: false, null: null }

/**
 * Throws InvalidArgumentError, which shows how a condition is written.
 * @param onNote is told of a value that is valid, but was probably meant differently
 */
export function parseCondition(text: string, onNote?: (text: string) => void): Condition {
  const expression = parseExpression(text, onNote)
  const hasTexts = compile(expression, textSearch)
  return {
    text,
    isExact: /\d{16}/.test(text),
    // JSON can write any character of a text as an escape, which a search for the text would miss.
    mayHold: (bytes) => hasTexts(bytes) || bytes.includes(BACKSLASH),
    holds: compile(expression, (comparison) => {
      const test = testOf(comparison)
      return (value) => test(valueAt(value, comparison.path))
    }),
  }
}

function compile<T>(expression: Expression, testOf: (comparison: Comparison) => Test<T>): Test<T> {
  if (expression.kind === 'comparison') return testOf(expression)
  const tests = expression.parts.map((part) => compile(part, testOf))
  return expression.kind === 'and'
    ? (value) => tests.every((test) => test(value))
    : (value) => tests.some((test) => test(value))
}

/** A field can equal a text only if the JSON contains that text. A number has many spellings, and so has no such test. */
function textSearch(comparison: Comparison): Test<Buffer> {
  const { operator, text } = comparison
  const isText = operator === '=' && literalOf(comparison) === undefined
  // Bytes that are not UTF-8 are read as the replacement character.
  if (!isText || text.includes('\ufffd')) return () => true
  const wanted = Buffer.from(text)
  return (bytes) => bytes.includes(wanted)
}

function valueAt(value: unknown, path: readonly string[]): unknown {
  let found = value
  for (const part of path) {
    if (typeof found !== 'object' || found === null || !Object.hasOwn(found, part)) return undefined
    found = (found as Record<string, unknown>)[part]
  }
  return found
}

/** What a value without quotes stands for besides its text; undefined if it is only a text. */
function literalOf({ text, isQuoted }: Comparison): number | bigint | boolean | null | undefined {
  if (isQuoted) return undefined
  const word = text.toLowerCase()
  if (Object.hasOwn(WORDS, word)) return WORDS[word]
  if (parseDecimal(text) === undefined) return undefined
  const number = Number(text)
  return /^[+-]?\d+$/.test(text) && !Number.isSafeInteger(number) ? BigInt(text) : number
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint'
}

/** @param decimal the number that `text` stands for, if it has no quotes */
function orderOfString(value: string, text: string, decimal: Decimal | undefined): number {
  if (decimal !== undefined) {
    const held = parseDecimal(value)
    if (held !== undefined) return compareDecimals(held, decimal)
    // A date or a version comes after the number with which it begins, but "n/a" is neither more nor less than a number.
    if (!DATE_OR_VERSION.test(value)) return Number.NaN
  }
  return value < text ? -1 : value > text ? 1 : 0
}

function testOf(comparison: Comparison): Test<unknown> {
  const { operator, text } = comparison
  const literal = literalOf(comparison)
  const decimal = isNumber(literal) ? parseDecimal(text) : undefined
  /** NaN for a field that cannot be compared with the value, so that every order is false. */
  const order = (value: unknown): number => {
    if (typeof value === 'string') return orderOfString(value, text, decimal)
    if (!isNumber(value) || !isNumber(literal)) return Number.NaN
    return value < literal ? -1 : value > literal ? 1 : 0
  }
  const isEqual: Test<unknown> = (value) =>
    order(value) === 0 || (literal !== undefined && value === literal)
  switch (operator) {
    case '=':
      return isEqual
    case '!=':
      return (value) => !isEqual(value)
    case '<':
      return (value) => order(value) < 0
    case '<=':
      return (value) => order(value) <= 0
    case '>':
      return (value) => order(value) > 0
    case '>=':
      return (value) => order(value) >= 0
    case '~': {
      const pattern = parsePattern(text)
      return (value) =>
        (typeof value === 'string' || typeof value === 'boolean' || isNumber(value)) &&
        pattern.test(String(value))
    }
  }
}

/** A regular expression in JavaScript's syntax. Throws InvalidArgumentError. */
export function parsePattern(source: string): RegExp {
  try {
    return new RegExp(source, 'u')
  } catch {
    try {
      // Many patterns escape characters that need no escape.
      return new RegExp(source)
    } catch (error) {
      throw new InvalidArgumentError(`"${source}" is not a regular expression`, { cause: error })
    }
  }
}
