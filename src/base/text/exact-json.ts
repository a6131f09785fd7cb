import { parse as parseLossless } from 'lossless-json'

/** Like `JSON.parse`, with integers beyond ±(2^53-1) as bigints. Throws SyntaxError. */
export function parseJsonExact(text: string): unknown {
  const value: unknown = JSON.parse(text)
  // Only an integer of 16 digits or more can be beyond a double; the exact parser is many times slower, and takes much more memory.
  if (!/\d{16}/.test(text)) return value
  return parseLossless(text, null, {
    parseNumber: (digits) => {
      const number = Number(digits)
      return /^-?\d+$/.test(digits) && !Number.isSafeInteger(number) ? BigInt(digits) : number
    },
    onDuplicateKey: ({ newValue }) => newValue,
  })
}
