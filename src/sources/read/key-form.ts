import { shellQuoted } from '../../base/text/shell-quoted.ts'

/** JSON, or what Connect's StringConverter makes of a struct. */
const STRUCTURED = /^(?:\{\s*"|\[.*\]$|".*"$|Struct\{)/s
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"(\s*:)?|-?\d[\d.]*/g
const STRUCT_VALUE = /(?<==)[^,}]*/g
/** Longer keys are shown only in part. */
const MAX_BYTES = 200

/**
 * Shows a key with fields to someone who has searched for keys of another form, such as `95` for
 * `{"id":95}`. The words follow the name of a topic or partition.
 *
 * @param wanted bytes, or texts in lower case that stand for any letter case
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

/** The words and numbers in a plain key, or in the values of a key with fields, in lower case. Escapes count as gaps. */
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

function formOf(key: string): string {
  return replaceValues(key, (value) => (value.startsWith('"') ? '""' : '0'))
}

/** Undefined unless the key has one value, whose place the text can take. */
function withOnlyValue(key: string, text: string): string | undefined {
  if (/[{["]/.test(text) || Buffer.byteLength(text) >= MAX_BYTES) return undefined
  let count = 0
  const meant = replaceValues(key, (value) => {
    count++
    return value.startsWith('"') ? JSON.stringify(text) : text
  })
  return count === 1 && formOf(meant) === formOf(key) ? meant : undefined
}
