import {
  afterBlanks,
  afterValue,
  BACKSLASH,
  BLANK,
  NOT_JSON,
  QUOTE,
  takePassedBlank,
} from './json-scan.ts'

/**
 * Returns JSON without the whitespace between its tokens, `json` itself if it has none, or
 * undefined if it is not valid JSON. Numbers and strings stay as they are written. Whatever the
 * input, the function needs memory only for the result and one byte for each level of nesting.
 */
export function compactJson(json: Buffer): Buffer | undefined {
  const { length } = json
  // This call only resets the scanner's flag, so that the next one tells whether this JSON has
  // whitespace.
  takePassedBlank()
  const end = afterValue(json, afterBlanks(json, 0, length), length)
  if (end === NOT_JSON || afterBlanks(json, end, length) < length) return undefined
  if (!takePassedBlank()) return json
  const compact = Buffer.allocUnsafe(length)
  return compact.subarray(0, writeWithoutBlanks(json, 0, length, compact, 0))
}

/**
 * Copies a range of valid JSON to `position` in `to` without its whitespace, and returns the
 * position after it.
 */
function writeWithoutBlanks(
  json: Buffer,
  start: number,
  end: number,
  to: Buffer,
  position: number,
): number {
  let isInString = false
  for (let at = start; at < end; at++) {
    const byte = json[at] ?? 0
    if (byte > BLANK || isInString) to[position++] = byte
    if (byte === QUOTE) isInString = !isInString
    else if (byte === BACKSLASH) to[position++] = json[++at] ?? 0
  }
  return position
}
