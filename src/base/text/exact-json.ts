/** Only an integer of 16 digits or more can be beyond a double. */
const MAY_BE_LARGE = /(?:^|[\s:,[])-?\d{16}/

/** Like `JSON.parse`, with integers beyond ±(2^53-1) as bigints. Throws SyntaxError. */
export function parseJsonExact(text: string): unknown {
  return MAY_BE_LARGE.test(text) ? parseJsonWith(text, exactIntegerOf) : JSON.parse(text)
}

/**
 * Parses JSON, and makes each number of its text. It is many times slower than `JSON.parse`, and throws RangeError for thousands of
 * levels.
 */
export function parseJsonWith(text: string, parseNumber: (digits: string) => unknown): unknown {
  return JSON.parse(text, (_, value: unknown, context?: { readonly source?: string }) =>
    typeof value === 'number' ? parseNumber(context?.source as string) : value,
  )
}

/** A number of JSON, which is a bigint if it is an integer beyond ±(2^53-1). */
export function exactIntegerOf(digits: string): number | bigint {
  const number = Number(digits)
  return !Number.isSafeInteger(number) && /^-?\d+$/.test(digits) ? BigInt(digits) : number
}
