import { parse as parseLossless } from 'lossless-json'

/** Like `JSON.parse`, with integers beyond ±(2^53-1) as bigints. Throws SyntaxError. */
export function parseJsonExact(text: string): unknown {
  const value: unknown = JSON.parse(text)
  // Only an integer of 16 digits or more can be beyond a double; the exact parser is many times slower, and takes much more memory.
  return /\d{16}/.test(text) ? parseJsonWith(text, exactIntegerOf) : value
}

/** Parses JSON, and makes each number of its text. */
export function parseJsonWith(text: string, parseNumber: (digits: string) => unknown): unknown {
  return parseLossless(text, null, { parseNumber, onDuplicateKey: ({ newValue }) => newValue })
}

/** A number of JSON, which is a bigint if it is an integer beyond ±(2^53-1). */
export function exactIntegerOf(digits: string): number | bigint {
  const number = Number(digits)
  return !Number.isSafeInteger(number) && /^-?\d+$/.test(digits) ? BigInt(digits) : number
}
