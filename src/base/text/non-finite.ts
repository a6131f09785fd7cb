import { afterBlanks, afterString, COLON, MINUS, NOT_JSON, QUOTE } from './json-scan.ts'

const WORD = /^(?:NaN|-?Infinity)/
const MAX_WORD_BYTES = '-Infinity'.length
const CAPITAL_I = 0x49
const CAPITAL_N = 0x4e
const QUOTE_BYTES = Buffer.from('"')

/**
 * Puts quotes around the bare `NaN`, `Infinity` and `-Infinity` that Python and DuckDB write into
 * JSON, which has no such numbers. They thus become the same strings as in the JSON of our decoders
 * and of Parquet rows. Returns `json` itself if it has none, and validates nothing else.
 */
export function quoteNonFinite(json: Buffer): Buffer {
  const parts: Buffer[] = []
  let copied = 0
  for (let at = 0; at !== NOT_JSON && at < json.length;) {
    const byte = json[at] === MINUS ? json[at + 1] : json[at]
    if (json[at] === QUOTE) at = afterString(json, at, json.length)
    else if (byte !== CAPITAL_N && byte !== CAPITAL_I) at++
    else {
      const [word] = WORD.exec(json.toString('latin1', at, at + MAX_WORD_BYTES)) ?? []
      // The JSON is invalid anyway if the word is unknown, because no JSON literal has a capital,
      // or if it stands as a member's name.
      if (word === undefined || json[afterBlanks(json, at + word.length, json.length)] === COLON)
        return json
      parts.push(json.subarray(copied, at), QUOTE_BYTES, Buffer.from(word), QUOTE_BYTES)
      copied = at += word.length
    }
  }
  return copied === 0 ? json : Buffer.concat([...parts, json.subarray(copied)])
}
