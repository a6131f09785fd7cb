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
 * JSON without the blanks between its parts: `json` itself if it has none. Numbers and texts stay as they are written. Undefined if it
 * is not JSON. It takes no more memory than the result and a byte for each level, whatever the JSON holds.
 */
export function compactJson(json: Buffer): Buffer | undefined {
  const { length } = json
  takePassedBlank()
  const end = afterValue(json, afterBlanks(json, 0, length), length)
  if (end === NOT_JSON || afterBlanks(json, end, length) < length) return undefined
  if (!takePassedBlank()) return json
  const compact = Buffer.allocUnsafe(length)
  return compact.subarray(0, writeWithoutBlanks(json, 0, length, compact, 0))
}

/** Writes a range of checked JSON, and returns the position after it. */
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
