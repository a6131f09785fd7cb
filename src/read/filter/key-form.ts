/**
 * Helps a user whose `--key` matches nothing because the topic's keys are structured, such as
 * `{"id":95}`, and the wanted key is not.
 */
import { shellQuoted } from '../../base/text/shell-quoted.ts'

/**
 * Matches a structured key: JSON, or the text that Kafka Connect's StringConverter makes of a
 * struct.
 */
const STRUCTURED = /^(?:\{\s*"|\[.*\]$|".*"$|Struct\{)/s
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"(\s*:)?|-?\d[\d.]*/g
const STRUCT_VALUE = /(?<==)[^,}]*/g
/** The number of bytes of a key that a hint shows. */
const MAX_BYTES = 200

/**
 * Returns a hint that shows a structured key to a user who has searched for keys of another form,
 * such as `95` for `{"id":95}`. The text completes a sentence that begins with the name of a topic
 * or partition. Returns undefined if the key is plain, or a wanted key has its form.
 *
 * @param wanted the keys that were searched for: bytes, or strings in lower case that match in any
 * letter case
 */
export function keyFormHint(
  key: Buffer,
  wanted: readonly (Uint8Array | string)[] = [],
): string | undefined {
  const sample = key.toString('utf8', 0, MAX_BYTES)
  const texts = wanted.map((it) => Buffer.from(it).toString('utf8', 0, MAX_BYTES))
  const [first] = texts
  if (first === undefined || !STRUCTURED.test(sample)) return undefined
  const form = formOf(typeof wanted[0] === 'string' ? sample.toLowerCase() : sample)
  if (texts.some((text) => formOf(text) === form)) return undefined
  const isCut = key.length > MAX_BYTES
  const meant = isCut ? undefined : withOnlyValue(sample, first)
  const advice =
    meant === undefined
      ? '--key takes a whole key in exactly that form, and --key-regex finds a part'
      : `try --key ${shellQuoted(meant)}`
  return `has keys that look like ${sample}${isCut ? '…' : ''}; ${advice}`
}

/**
 * Returns the words and numbers in a plain key, or in the values of a structured key, in lower
 * case. An escape sequence separates words.
 */
export function wordsOfKey(key: Uint8Array | string): string[] {
  const text = Buffer.from(key).toString()
  const values: string[] = []
  if (STRUCTURED.test(text)) replaceValues(text, (value) => (values.push(value), value))
  else values.push(text)
  const unescaped = values.join(' ').replace(/\\(?:u[\da-f]{4}|.)/gi, ' ')
  return unescaped.toLowerCase().match(/\w+/g) ?? []
}

function replaceValues(key: string, replace: (value: string) => string): string {
  return /^Struct\{/i.test(key)
    ? key.replace(STRUCT_VALUE, replace)
    : key.replace(STRING_OR_NUMBER, (text, colon?: string) => (colon ? text : replace(text)))
}

/**
 * Returns a key with each value replaced by `""` or `0`, so that keys of the same structure become
 * equal.
 */
function formOf(key: string): string {
  return replaceValues(key, (value) => (value.startsWith('"') ? '""' : '0'))
}

/**
 * Returns the structured key with `text` in place of its value; undefined unless it has exactly one
 * value, whose place the text can take.
 */
function withOnlyValue(key: string, text: string): string | undefined {
  if (/[{["]/.test(text) || Buffer.byteLength(text) >= MAX_BYTES) return undefined
  let count = 0
  const meant = replaceValues(key, (value) => {
    count++
    return value.startsWith('"') ? JSON.stringify(text) : text
  })
  return count === 1 && formOf(meant) === formOf(key) ? meant : undefined
}
