/**
 * Compiles one comparison of `--where`, such as `amount > 10`, into a test of a field of a JSON
 * value. The operand is the value that the user has written. The rules are lenient about types,
 * because numbers and times are often stored as strings. docs/reference/conditions.md describes
 * them.
 */
import {
  compareDecimals,
  type ComparableDecimal,
  parseComparableDecimal,
} from '../../base/text/decimal-order.ts'
import { type JsonField, WantedString } from '../../base/text/json-fields.ts'
import { JsonTimestamp } from '../../base/text/json-timestamp.ts'
import type { FieldComparison, Operand } from './condition-syntax.ts'
import type { CurrentType } from './field-type.ts'
import { nanosOfCount, parseNanos, type TimeType } from './time-type.ts'

/** Matches the beginning of a date, a time or a version, such as `2026-01` or `1.2.3`. */
export const DATE_OR_VERSION = /^\d+(?:[-/:T_]|\.\d+[.-])/
/**
 * Matches a number that JSON would not write like this. The zeros of `0042` and the plus of `+4930`
 * show that it is an id.
 */
export const NUMERIC_ID = /^(?:\+|-?0\d)/
export const BOOLEAN_TEXT = /^(?:true|false)$/i
/**
 * Matches an infinite number. JSON has them as the strings `Infinity` and `-Infinity`, and the CSV
 * of pandas, DuckDB and R as `inf` or `Inf`.
 */
export const INFINITE = /^[+-]?[Ii]nf(?:inity)?$/
const INTEGER = /^-?\d+$/
const PROTOBUF_TIMESTAMP = /^\{(?:"seconds":(-?\d+),?)?(?:"nanos":(-?\d+))?\}$/
const WORDS = ['true', 'false', 'null'] as const
/** Any decimal number of this many digits survives a round trip through a double. */
const DOUBLE_KEEPS_DIGITS = 15
/** Some programs print each double with this many digits, and so write 9.99 as 9.9900000000000002. */
const DOUBLE_PRINTS_DIGITS = 17

/**
 * An operand with the meanings that it has besides its text. `number` is NaN and `decimal`
 * undefined if it is no number.
 */
interface OperandValue {
  readonly text: string
  readonly word: (typeof WORDS)[number] | undefined
  readonly decimal: ComparableDecimal | undefined
  readonly number: number
  /**
   * Whether the operand is a numeric id, which a string equals only if it has the same characters.
   */
  readonly isId: boolean
}

/** A function that lowers the letter case with `--ignore-case`, and otherwise changes nothing. */
type Fold = (text: string) => string

function valueOf({ text, isQuoted }: Operand, fold: Fold): OperandValue {
  const decimal = isQuoted ? undefined : parseComparableDecimal(text)
  return {
    text: fold(text),
    word: isQuoted ? undefined : WORDS.find((word) => word === text.toLowerCase()),
    decimal,
    number: decimal === undefined ? Number.NaN : Number(text),
    isId: NUMERIC_ID.test(text),
  }
}

/**
 * Whether the operand is only a text, and no number, boolean or null, so that only a string with
 * this text equals it.
 */
export function isOnlyText(operand: Operand): boolean {
  const { word, decimal } = valueOf(operand, String)
  return word === undefined && decimal === undefined
}

export function isNumberOperand(operand: Operand): boolean {
  return valueOf(operand, String).decimal !== undefined
}

export function operandsOf(comparison: FieldComparison): readonly Operand[] {
  if ('operand' in comparison) return [comparison.operand]
  return 'operands' in comparison ? comparison.operands : []
}

/** Whether the operand is a date, a timestamp or a time of day. */
export function isTime({ text }: Operand): boolean {
  return (parseNanos(text, 'timestamp') ?? parseNanos(text, 'time')) !== undefined
}

/**
 * Returns a function that tests the current content of `field`, which changes with each value that
 * is read.
 * @param type returns the field's type in the schema. A field with a time type is compared as a
 * time with operands that are times.
 */
export function comparisonTest(
  comparison: FieldComparison,
  field: JsonField,
  ignoreCase: boolean,
  type: CurrentType = () => undefined,
): () => boolean {
  const asJson = jsonTest(comparison, field, ignoreCase)
  if (!operandsOf(comparison).some(isTime)) return asJson
  const withoutSchema = timestampTest(comparison, field, asJson)
  const asTimeOfDay = findTimeTest(comparison, 'time', asJson)
  const asTimestamp = findTimeTest(comparison, 'timestamp', asJson)
  return () => {
    const time = type()?.time
    if (time === undefined) return withoutSchema()
    const nanos = findNanos(field, time)
    const asTime = time.kind === 'time' ? asTimeOfDay : asTimestamp
    return nanos === undefined || asTime === undefined ? asJson() : asTime(nanos)
  }
}

/**
 * Returns the test for a field without a schema. It compares a string with an operand as times if
 * both are dates, or both are times of day, and otherwise falls back to `asJson`.
 */
function timestampTest(
  comparison: FieldComparison,
  field: JsonField,
  asJson: () => boolean,
): () => boolean {
  const all = operandsOf(comparison).flatMap(({ text }) => JsonTimestamp.find(text) ?? [])
  const [wanted] = all
  if (wanted === undefined) return asJson
  const actual = new JsonTimestamp(wanted.isTimeOfDay)
  const { kind } = comparison
  if (kind === 'in') {
    const bySeconds = Map.groupBy(
      all.filter((it) => it.isTimeOfDay === actual.isTimeOfDay),
      (it) => it.seconds,
    )
    return () =>
      field.readTimestamp(actual)
        ? bySeconds.get(actual.seconds)?.some((it) => actual.compare(it) === 0) === true
        : asJson()
  }
  const ifEarlier = kind === '<' || kind === '<=' || kind === '!='
  const ifLater = kind === '>' || kind === '>=' || kind === '!='
  const ifEqual = kind === '=' || kind === '<=' || kind === '>='
  return () => {
    // For `=` and `!=` the order does not matter, so a text that plainly differs need not be
    // parsed.
    if (ifEarlier === ifLater && field.plainlyDiffersFrom(wanted)) return ifEarlier
    if (!field.readTimestamp(actual)) return asJson()
    const order = actual.compare(wanted)
    return order === 0 ? ifEqual : order < 0 ? ifEarlier : ifLater
  }
}

/** Returns a test of a time in nanoseconds; undefined if no operand is a time of this kind. */
function findTimeTest(
  comparison: FieldComparison,
  kind: TimeType['kind'],
  asJson: () => boolean,
): ((nanos: bigint) => boolean) | undefined {
  const all = new Set(operandsOf(comparison).flatMap(({ text }) => parseNanos(text, kind) ?? []))
  const [wanted] = all
  if (wanted === undefined) return undefined
  switch (comparison.kind) {
    case '!=':
      return (nanos) => nanos !== wanted
    case '<':
      return (nanos) => nanos < wanted
    case '<=':
      return (nanos) => nanos <= wanted
    case '>':
      return (nanos) => nanos > wanted
    case '>=':
      return (nanos) => nanos >= wanted
    default:
      // A list may have numbers beside its times.
      return (nanos) => all.has(nanos) || asJson()
  }
}

/**
 * Returns the time in a field in nanoseconds, from a text, a count or a Protobuf timestamp;
 * undefined for anything else.
 */
function findNanos(field: JsonField, time: TimeType): bigint | undefined {
  if (field.kind === 'string') return parseNanos(field.text(), time.kind)
  if (field.kind !== 'number' && field.kind !== 'nested') return undefined
  const text = field.text()
  if (INTEGER.test(text)) return nanosOfCount(BigInt(text), time)
  const [whole, seconds = 0, nanos = 0] = PROTOBUF_TIMESTAMP.exec(text) ?? []
  return whole === undefined ? undefined : BigInt(seconds) * 1_000_000_000n + BigInt(nanos)
}

function jsonTest(
  comparison: FieldComparison,
  field: JsonField,
  ignoreCase: boolean,
): () => boolean {
  const fold: Fold = ignoreCase ? (text) => text.toLowerCase() : (text) => text
  if (comparison.kind === 'null') return () => field.kind === 'missing' || field.kind === 'null'
  if (comparison.kind === '~') return () => matches(field, comparison.pattern)
  if (comparison.kind === 'in') return listTest(field, comparison.operands, fold)
  const value = valueOf(comparison.operand, fold)
  const wanted = new WantedString(value.text)
  const isEqual =
    isOnlyText(comparison.operand) && !ignoreCase
      ? () => field.is(wanted)
      : () => equals(field, value, fold)
  switch (comparison.kind) {
    case '=':
      return isEqual
    case '!=':
      return () => !isEqual()
    case '<':
      return () => order(field, value, fold) < 0
    case '<=':
      return () => order(field, value, fold) <= 0
    case '>':
      return () => order(field, value, fold) > 0
    case '>=':
      return () => order(field, value, fold) >= 0
  }
}

/**
 * Returns the test for `IN`. A list may have thousands of ids, so a field is compared only with
 * those that have its text or its nearest double.
 */
function listTest(field: JsonField, operands: readonly Operand[], fold: Fold): () => boolean {
  const candidates = new Map<string | number, OperandValue[]>()
  for (const operand of operands) {
    const value = valueOf(operand, fold)
    for (const key of new Set([value.text, value.word ?? value.number])) {
      if (Number.isNaN(key)) continue
      if (!candidates.has(key)) candidates.set(key, [])
      candidates.get(key)?.push(value)
    }
  }
  const has = (key: string | number): boolean =>
    candidates.get(key)?.some((value) => equals(field, value, fold)) === true
  return () => {
    if (field.kind !== 'string') return has(field.kind === 'number' ? field.number() : field.kind)
    const text = fold(field.text())
    return has(text) || has(Number(text)) || (BOOLEAN_TEXT.test(text) && has(text.toLowerCase()))
  }
}

function equals(field: JsonField, value: OperandValue, fold: Fold): boolean {
  if (value.isId && field.kind === 'string') return fold(field.text()) === value.text
  // pandas writes `True` to CSV, and a spreadsheet `TRUE`.
  if (field.kind === 'string' && (value.word === 'true' || value.word === 'false'))
    return field.text().toLowerCase() === value.word
  return field.kind === value.word || order(field, value, fold) === 0
}

/**
 * Returns a negative number, 0 or a positive number if the field is less than, equal to or greater
 * than the value. Returns NaN if they cannot be compared, which makes `<`, `>` and `=` all false.
 */
function order(field: JsonField, value: OperandValue, fold: Fold): number {
  if (field.kind === 'string') return orderOfString(field.text(), value, fold)
  if (field.kind !== 'number' || value.decimal === undefined) return Number.NaN
  const number = field.number()
  if (number !== value.number) return number - value.number
  const text = field.text()
  return text === value.text ? 0 : orderOfDigits(text, value.decimal)
}

/** Orders two numbers that have the same nearest double. */
function orderOfDigits(text: string, wanted: ComparableDecimal): number {
  const actual = parseComparableDecimal(text) ?? wanted
  const lengths = [actual.digits.length, wanted.digits.length]
  const isSameDouble =
    text.includes('.') &&
    Math.max(...lengths) <= DOUBLE_PRINTS_DIGITS &&
    Math.min(...lengths) <= DOUBLE_KEEPS_DIGITS
  return isSameDouble ? 0 : compareDecimals(actual, wanted)
}

function orderOfString(actual: string, { text, decimal }: OperandValue, fold: Fold): number {
  if (decimal !== undefined) {
    const number = parseComparableDecimal(actual)
    if (number !== undefined) return compareDecimals(number, decimal)
    if (INFINITE.test(actual)) return actual.startsWith('-') ? -1 : 1
    // A date or a version comes after the number with which it begins, but "n/a" is neither more nor less than a number.
    if (!DATE_OR_VERSION.test(actual)) return Number.NaN
  }
  const folded = fold(actual)
  return folded === text ? 0 : folded < text ? -1 : 1
}

/**
 * Whether a field matches a pattern. A number matches as it is written, and also in its shortest
 * form if that is the same number, as 10 is for 10.0.
 */
function matches(field: JsonField, pattern: RegExp): boolean {
  const { kind } = field
  if (kind === 'missing' || kind === 'null' || kind === 'nested') return false
  const text = field.text()
  if (pattern.test(text)) return true
  if (kind !== 'number') return false
  const shortest = String(field.number())
  const decimal = pattern.test(shortest) ? parseComparableDecimal(shortest) : undefined
  return decimal !== undefined && orderOfDigits(text, decimal) === 0
}
