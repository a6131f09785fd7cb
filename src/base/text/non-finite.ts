import { afterBlanks, afterString, COLON, MINUS, NOT_JSON, QUOTE } from './json-scan.ts'

const WORD = /^(?:NaN|-?Infinity)/
const MAX_WORD_BYTES = '-Infinity'.length
const CAPITAL_I = 0x49
const CAPITAL_N = 0x4e
const QUOTE_BYTES = Buffer.from('"')

/**
 * Python and DuckDB write `NaN`, `Infinity` and `-Infinity` into JSON, which has no such numbers. This makes them the strings that
 * they are in the JSON of a decoder or of a Parquet row. Returns `json` itself if it has none, and checks nothing else.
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
      // A name needs its quotes, and no other word of JSON has a capital.
      if (word === undefined || json[afterBlanks(json, at + word.length, json.length)] === COLON)
        return json
      parts.push(json.subarray(copied, at), QUOTE_BYTES, Buffer.from(word), QUOTE_BYTES)
      copied = at += word.length
    }
  }
  return copied === 0 ? json : Buffer.concat([...parts, json.subarray(copied)])
}
