import { afterBlanks, afterString, afterValue, BLANK, NOT_JSON, QUOTE } from './json-scan.ts'

/**
 * JSON without the blanks between its parts: `json` itself if it has none. Numbers and texts stay as they are written. Undefined if it
 * is not JSON. It takes no more memory than the result and a byte for each level, whatever the JSON holds.
 */
export function compactJson(json: Buffer): Buffer | undefined {
  const { length } = json
  const end = afterValue(json, afterBlanks(json, 0, length), length)
  if (end === NOT_JSON || afterBlanks(json, end, length) < length) return undefined
  let compact: Buffer | undefined
  let size = 0
  let copied = 0
  for (let at = 0; at < length;) {
    const byte = json[at] ?? 0
    if (byte === QUOTE) at = afterString(json, at, length)
    else if (byte > BLANK) at++
    else {
      compact ??= Buffer.allocUnsafe(length)
      size += json.copy(compact, size, copied, at)
      copied = at = afterBlanks(json, at, length)
    }
  }
  if (compact === undefined) return json
  size += json.copy(compact, size, copied)
  return compact.subarray(0, size)
}
