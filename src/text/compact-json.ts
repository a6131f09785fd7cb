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
  return takePassedBlank() ? withoutBlanks(json) : json
}

function withoutBlanks(json: Buffer): Buffer {
  const compact = Buffer.allocUnsafe(json.length)
  let size = 0
  let isInString = false
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] ?? 0
    if (isInString || byte > BLANK) compact[size++] = byte
    if (byte === QUOTE) isInString = !isInString
    else if (byte === BACKSLASH) compact[size++] = json[++at] ?? 0
  }
  return compact.subarray(0, size)
}
