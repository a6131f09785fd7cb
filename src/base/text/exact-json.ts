/**
 * Matches JSON that may contain an integer too large for a double, which needs 16 digits or more.
 */
const MAY_BE_LARGE = /(?:^|[\s:,[])-?\d{16}/

/** Like `JSON.parse`, with integers beyond ±(2^53-1) as bigints. Throws SyntaxError. */
export function parseJsonExact(text: string): unknown {
  return MAY_BE_LARGE.test(text) ? parseJsonWith(text, exactIntegerOf) : JSON.parse(text)
}

/**
 * Parses JSON, and converts each number from its source text with `parseNumber`. This is many times
 * slower than `JSON.parse`, and throws RangeError for thousands of levels of nesting.
 */
export function parseJsonWith(text: string, parseNumber: (digits: string) => unknown): unknown {
  return JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) =>
    typeof value === 'number' ? parseNumber(context?.source as string) : value,
  )
}

/**
 * Converts the text of a JSON number to a number, or to a bigint if it is an integer beyond
 * ±(2^53-1).
 */
export function exactIntegerOf(digits: string): number | bigint {
  const number = Number(digits)
  return !Number.isSafeInteger(number) && /^-?\d+$/.test(digits) ? BigInt(digits) : number
}
