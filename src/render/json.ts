/**
 * JSON with int64 values as numbers that have all their digits: a bigint is written as digits, and
 * an integer that a double cannot hold is read as a bigint.
 */
import { escapeData } from '../base/text/escape.ts'

export { parseJsonExact } from '../base/text/exact-json.ts'

/**
 * Like `JSON.stringify`, but writes bigints as digits, and escapes every character that a terminal
 * would act on. `undefined` and functions are left out, and `toJSON` is honoured.
 */
export function stringify(value: unknown, indent = 0): string {
  return escapeData(JSON.stringify(value, withDigits, indent) ?? 'null')
}

/** TypeScript 6, which writes the declarations, does not know this function. */
const { rawJSON } = JSON as JSON & { readonly rawJSON: (text: string) => unknown }

/**
 * The replacer that writes bigints as digits. It reads the original from `this`, because a user's
 * decoder module may give bigints a `toJSON`, whose result would be in `value`.
 */
function withDigits(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const given = this[key]
  return typeof given === 'bigint' ? rawJSON(given.toString()) : value
}
