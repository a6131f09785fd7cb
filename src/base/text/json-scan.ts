/**
 * Scans JSON in a range of bytes, and validates it as `JSON.parse` would, without creating any
 * values. Each `after…` function takes the position at which its token or value begins, and the end
 * of the range. It returns the position after that token or value, or {@link NOT_JSON}. A "checked"
 * string or number is one that such a function has accepted. Whether strings are valid UTF-8 is not
 * checked.
 */

export const NOT_JSON = -1

export const QUOTE = 0x22
export const BACKSLASH = 0x5c
export const COMMA = 0x2c
export const OPEN_LIST = 0x5b
export const CLOSE_LIST = 0x5d
export const OPEN_OBJECT = 0x7b
export const CLOSE_OBJECT = 0x7d
export const LETTER_F = 0x66
export const LETTER_N = 0x6e
export const LETTER_T = 0x74
export const COLON = 0x3a
export const BLANK = 0x20
const PLUS = 0x2b
export const MINUS = 0x2d
export const POINT = 0x2e
export const ZERO = 0x30
export const NINE = 0x39
const LETTER_E = 0x65
export const LETTER_U = 0x75
const LOWER_CASE_BIT = 0x20

const ESCAPED = tableOf('"\\/bfnrt')
const HEX = tableOf('0123456789abcdefABCDEF')

/** The maximum number of digits of an integer that a double always holds exactly. */
const EXACT_DIGITS = 15

function tableOf(characters: string): Uint8Array {
  const table = new Uint8Array(256)
  for (const character of characters) table[character.charCodeAt(0)] = 1
  return table
}

let hasPassedBlank = false

/**
 * Returns whether any whitespace between tokens was skipped since the last call, and resets that
 * flag. This saves a second scan.
 */
export function takePassedBlank(): boolean {
  const was = hasPassedBlank
  hasPassedBlank = false
  return was
}

/** Skips any whitespace. This never fails, because whitespace is optional. */
export function afterBlanks(bytes: Uint8Array, start: number, end: number): number {
  let at = start
  for (; at < end; at++) {
    const byte = bytes[at] ?? 0
    if (byte > BLANK || (byte !== BLANK && byte !== 0x0a && byte !== 0x0d && byte !== 0x09)) break
    hasPassedBlank = true
  }
  return at
}

/** Skips a string, including its quotes. */
export function afterString(bytes: Uint8Array, start: number, end: number): number {
  return bytes[start] === QUOTE ? afterRestOfString(bytes, start + 1, end) : NOT_JSON
}

function afterRestOfString(bytes: Uint8Array, start: number, end: number): number {
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0
    if (byte > QUOTE && byte !== BACKSLASH) continue
    if (byte === QUOTE) return at + 1
    if (byte < BLANK || (byte === BACKSLASH && !isEscape(bytes, ++at))) break
  }
  return NOT_JSON
}

/**
 * {@link afterString} for a caller that has a view of the same bytes. It tests four bytes at a time, which saves a quarter of the
 * time that a small object takes.
 */
export function afterStringIn(
  view: DataView,
  bytes: Uint8Array,
  start: number,
  end: number,
): number {
  if (bytes[start] !== QUOTE) return NOT_JSON
  let at = start + 1
  for (; at + 4 <= end; at += 4) {
    const word = view.getInt32(at, true)
    // A subtraction sets the top bit of a byte that is too small. Flipping bit 1 puts the quote next to the control characters.
    const quotesAndControls = (word ^ 0x02020202) - 0x21212121
    const backslashes = (word ^ 0x5c5c5c5c) - 0x01010101
    const marks = (quotesAndControls | backslashes) & ~word & 0x80808080
    if (marks === 0) continue
    // The lowest bit of `marks` belongs to the first quote, backslash or control character of the
    // four bytes.
    at += (31 - Math.clz32(marks & -marks)) >> 3
    if (bytes[at] === QUOTE) return at + 1
    break
  }
  return afterRestOfString(bytes, at, end)
}

function isEscape(bytes: Uint8Array, at: number): boolean {
  if (bytes[at] !== LETTER_U) return ESCAPED[bytes[at] ?? 0] === 1
  for (let i = 1; i <= 4; i++) if (HEX[bytes[at + i] ?? 0] !== 1) return false
  return true
}

/**
 * Skips from the end of a member's name to the beginning of its value. If `start` is
 * {@link NOT_JSON}, so is the result.
 */
export function afterColon(bytes: Uint8Array, start: number, end: number): number {
  if (start === NOT_JSON) return NOT_JSON
  const at = afterBlanks(bytes, start, end)
  return at < end && bytes[at] === COLON ? afterBlanks(bytes, at + 1, end) : NOT_JSON
}

export function afterDigits(bytes: Uint8Array, start: number, end: number): number {
  let at = start
  for (; at < end; at++) {
    const byte = bytes[at] ?? 0
    if (byte < ZERO || byte > NINE) break
  }
  return at === start ? NOT_JSON : at
}

function afterNumber(bytes: Uint8Array, start: number, end: number): number {
  const first = bytes[start] === MINUS ? start + 1 : start
  let at = afterDigits(bytes, first, end)
  if (at === NOT_JSON || (bytes[first] === ZERO && at > first + 1)) return NOT_JSON
  if (at < end && bytes[at] === POINT) at = afterDigits(bytes, at + 1, end)
  if (at === NOT_JSON || at === end || ((bytes[at] ?? 0) | LOWER_CASE_BIT) !== LETTER_E) return at
  const sign = bytes[++at]
  return afterDigits(bytes, sign === PLUS || sign === MINUS ? at + 1 : at, end)
}

function afterWord(bytes: Uint8Array, start: number, end: number, word: string): number {
  if (start + word.length > end) return NOT_JSON
  for (let i = 1; i < word.length; i++) if (bytes[start + i] !== word.charCodeAt(i)) return NOT_JSON
  return start + word.length
}

/** Skips a value of any kind and depth, but not the whitespace around it. */
export function afterValue(bytes: Uint8Array, start: number, end: number): number {
  switch (bytes[start] ?? 0) {
    case QUOTE:
      return afterString(bytes, start, end)
    case OPEN_OBJECT:
    case OPEN_LIST:
      return afterNested(bytes, start, end)
    case LETTER_T:
      return afterWord(bytes, start, end, 'true')
    case LETTER_F:
      return afterWord(bytes, start, end, 'false')
    case LETTER_N:
      return afterWord(bytes, start, end, 'null')
    default:
      return afterNumber(bytes, start, end)
  }
}

/**
 * The initial stack of {@link afterNested}, which all calls share. Only deeper JSON allocates a
 * larger one.
 */
const FIRST_LEVELS = new Uint8Array(256)

/**
 * Skips an object or an array. The closing bracket of each open level is kept on an explicit stack,
 * because recursion would let deep JSON overflow the call stack.
 */
function afterNested(bytes: Uint8Array, start: number, end: number): number {
  let closers = FIRST_LEVELS
  let depth = 0
  let at = start
  while (at !== NOT_JSON && at < end) {
    // Each iteration begins at a value. It skips a scalar or opens a level, closes the levels that
    // end there, and then skips the comma and, in an object, the next member's name.
    const first = bytes[at]
    let needsComma = first !== OPEN_OBJECT && first !== OPEN_LIST
    if (needsComma) at = afterValue(bytes, at, end)
    else {
      if (depth === closers.length) closers = doubled(closers)
      closers[depth++] = first === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_LIST
      at++
    }
    if (at === NOT_JSON) break
    while ((at = afterBlanks(bytes, at, end)) < end && bytes[at] === closers[depth - 1]) {
      at++
      if (--depth === 0) return at
      needsComma = true
    }
    if (needsComma) {
      if (bytes[at] !== COMMA) break
      at = afterBlanks(bytes, at + 1, end)
    }
    if (closers[depth - 1] === CLOSE_OBJECT) {
      at = afterColon(bytes, afterString(bytes, at, end), end)
    }
  }
  return NOT_JSON
}

function doubled(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const longer = new Uint8Array(new ArrayBuffer(bytes.length * 2))
  longer.set(bytes)
  return longer
}

/** Whether a checked string has a backslash, so that its bytes are not its text. */
export function hasEscapes(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] === BACKSLASH) return true
  return false
}

/** The text of a checked string, whose range includes its quotes. */
export function stringAt(bytes: Buffer, start: number, end: number): string {
  return hasEscapes(bytes, start, end)
    ? (JSON.parse(bytes.toString('utf8', start, end)) as string)
    : bytes.toString('utf8', start + 1, end - 1)
}

/** The double that is nearest to a checked number. */
export function numberAt(bytes: Buffer, start: number, end: number): number {
  const isNegative = bytes[start] === MINUS
  let at = isNegative ? start + 1 : start
  let digits = 0
  // The divisor stays 0 until the decimal point is found.
  let divisor = 0
  for (const last = Math.min(end, at + EXACT_DIGITS); at < last; at++) {
    const byte = bytes[at] ?? 0
    if (byte > NINE) break
    if (byte === POINT) divisor = 1
    else {
      digits = digits * 10 + byte - ZERO
      divisor *= 10
    }
  }
  // The number has an exponent, or too many digits to be computed exactly here.
  if (at < end) return Number(bytes.toString('latin1', start, end))
  // Both numbers are exact, so their quotient is rounded only once.
  const size = divisor === 0 ? digits : digits / divisor
  return isNegative ? -size : size
}
