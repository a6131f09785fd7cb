import { shellQuoted } from '../../base/text/shell-quoted.ts'

/** JSON, or what Connect's StringConverter makes of a struct. */
const STRUCTURED = /^(?:\{\s*"|\[.*\]$|".*"$|Struct\{)/s
const STRING_OR_NUMBER = /"(?:[^"\\]|\\.)*"(\s*:)?|-?\d[\d.]*/g
const STRUCT_VALUE = /(?<==)[^,}]*/g
/** Longer keys are shown only in part. */
const MAX_BYTES = 200
/** A zero, and the id of a schema. */
const FRAME_BYTES = 5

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

/**
 * The keys that have the form of a sample, and a wanted text as their only value. The form is JSON, a struct, or a string of Avro
 * after the id of its schema. Nothing but that schema shows what other binary keys hold.
 */
export function keysInFormOf(
  sample: Buffer,
  wanted: readonly (Uint8Array | string)[],
): (Uint8Array | string)[] {
  const form = sample.toString('utf8', 0, MAX_BYTES)
  // Avro doubles the length, which takes one byte for a text of up to 63.
  const isAvroString =
    sample[0] === 0 && sample[FRAME_BYTES] === 2 * (sample.length - FRAME_BYTES - 1)
  return wanted.flatMap((each) => {
    const bytes = Buffer.from(each)
    // Two keys of eight bytes may just as well be numbers.
    const mayBeLong = sample.length === 8 && bytes.length === 2
    if (isAvroString && !mayBeLong && bytes.length > 0 && bytes.length < 64)
      return Buffer.concat([
        sample.subarray(0, FRAME_BYTES),
        Buffer.from([2 * bytes.length]),
        bytes,
      ])
    const meant = STRUCTURED.test(form) ? withOnlyValue(form, bytes.toString()) : undefined
    if (meant === undefined) return []
    return typeof each === 'string' ? meant.toLowerCase() : Buffer.from(meant)
  })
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
