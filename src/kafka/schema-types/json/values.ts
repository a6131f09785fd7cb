/**
 * The part of the compatibility check of JSON Schema that compares the keywords with plain values,
 * such as `minimum`, `enum` and `pattern`.
 */
import {
  compareDecimals,
  type ComparableDecimal,
  parseComparableDecimal,
} from '../../../base/text/decimal-order.ts'
import { type Problem, problem } from '../comparison.ts'
import { type Json, JsonNumber, printJson, sortedJson } from '../json-tree.ts'
import type { StepBudget } from '../limits.ts'

type Keywords = ReadonlyMap<string, Json>

const BOUND = /^(?:exclusive)?(min|max)(?:imum|Length|Items|Properties)$/i
/** The number of printed characters that count as one step of the work budget. */
const CHARS_PER_STEP = 16

/**
 * Compares the keywords that have no subschema. For each one that the reader has, the writer must
 * have it too, and at least as strict.
 */
export function compareValues(reader: Keywords, writer: Keywords, budget: StepBudget): Problem[] {
  return [...reader.keys()].flatMap((keyword) => {
    const [own, other] = [valueOf(reader, keyword), valueOf(writer, keyword)]
    if (own === undefined || isLooser(keyword, own, other, budget)) return []
    const theirs = other === undefined ? 'none' : printJson(other)
    return problem(`the reader has ${keyword} ${printJson(own)}, and the writer has ${theirs}`)
  })
}

/**
 * Returns a keyword's value. In draft 4 an exclusive bound is a flag beside the bound, which is
 * converted to the later form.
 */
function valueOf(keywords: Keywords, keyword: string): Json | undefined {
  const value = keywords.get(keyword)
  if (typeof value !== 'boolean' || !keyword.startsWith('exclusive')) return value
  return value ? keywords.get(keyword.replace('exclusiveM', 'm')) : undefined
}

function isLooser(
  keyword: string,
  own: Json,
  other: Json | undefined,
  budget: StepBudget,
): boolean {
  if (keyword === 'uniqueItems') return own !== true || other === true
  if (keyword === 'pattern' || keyword === 'const')
    return valueKey(own, budget) === valueKey(other, budget)
  if (keyword === 'enum') {
    const values = new Set([own].flat().map((each) => valueKey(each, budget)))
    return (
      Array.isArray(other) &&
      other.map((each) => valueKey(each, budget)).every((key) => values.has(key))
    )
  }
  const side = BOUND.exec(keyword)?.[1]?.toLowerCase()
  // The remaining keywords, such as `properties` and `required`, are compared by the caller.
  if (side === undefined && keyword !== 'multipleOf') return true
  const [a, b] = [own, other].map((each) =>
    parseComparableDecimal(each instanceof JsonNumber ? valueKey(each, budget) : ''),
  )
  if (a === undefined || b === undefined) return false
  return side === undefined
    ? divides(a, b, budget)
    : compareDecimals(a, b) * (side === 'min' ? 1 : -1) <= 0
}

/** Whether `b` is a multiple of `a`. */
function divides(a: ComparableDecimal, b: ComparableDecimal, budget: StepBudget): boolean {
  const shift = b.exponent - b.digits.length - (a.exponent - a.digits.length)
  // The digits have no trailing zeros, so a number with finer digits than the divisor is no
  // multiple of it.
  if (a.sign === 0 || !(shift >= 0)) return false
  budget.spend(shift)
  return (BigInt(b.digits) * 10n ** BigInt(shift)) % BigInt(a.digits) === 0n
}

/** Returns a text that is the same for equal JSON values, such as 1 and 1.0. */
export function valueKey(value: Json | undefined, budget: StepBudget): string {
  if (value === undefined) return ''
  const key = printJson(sortedJson(value), (text) => {
    const { sign = 0, digits = '', exponent = 0 } = parseComparableDecimal(text) ?? {}
    let end = digits.length
    while (digits[end - 1] === '0') end--
    return `${sign < 0 ? '-' : ''}0.${digits.slice(0, end)}e${exponent}`
  })
  budget.spend(1 + key.length / CHARS_PER_STEP)
  return key
}
