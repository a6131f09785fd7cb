/**
 * Detects records in the output of kafka-console-consumer that cannot be split reliably. The tool
 * separates headers, key and value by tabs and escapes nothing, so a tab inside a header looks like
 * the end of the headers. The heuristics here compare such a record with the unambiguous ones,
 * which have no more tabs than fields.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { compactJson } from '../../base/text/compact-json.ts'

/**
 * The fields that kafka-console-consumer has printed for each record, after labels such as
 * `CreateTime:…`.
 */
export interface ConsoleFields {
  readonly hasHeaders: boolean
  readonly hasKey: boolean
  /** Whether some unambiguous record has a JSON object or list as its value. */
  readonly hasJsonValues: boolean
  /** The {@link keyForm} of each key in the unambiguous records. */
  readonly keyForms: ReadonlySet<string>
}

const STACK_FRAME = /^at [^\s(]+\(/
/**
 * Matches text that ends one header and starts the next. A key such as `tenant:1,user:2` does not
 * match, because it begins with a name.
 */
const NEXT_HEADER = /^(?![\w.-]+:)[^]*?,[a-z_][\w.-]*:/i
/** Matches the names of headers that usually hold free text, such as error messages. */
const FREE_TEXT_HEADER =
  /(?:exception|error|err|message|msg|reason|cause|stacktrace|description|note|comment):/i

/**
 * Matches the comma between two headers. A comma that no header name follows is part of a value.
 */
export const BETWEEN_HEADERS = /,(?=[\w.-]+:)/

/**
 * Reduces a key to its pattern. `order-7` and `order-12` have the same form, and so have all UUIDs.
 */
export function keyForm(key: string): string {
  return key.replace(/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi, 'UUID').replace(/\d+/g, '0')
}

export function isNested(text: string): boolean {
  return /^\s*[{[]/.test(text) && compactJson(Buffer.from(text)) !== undefined
}

/**
 * Checks that a record's first tab ends its headers. Throws InvalidArgumentError if the text around
 * it shows that it is inside a header.
 *
 * @param text A record without its labels.
 *
 * @returns `unclear` if the record has extra tabs, and nothing shows whether they belong to the
 * headers or the value.
 */
export function checkHeaders(
  text: string,
  { hasHeaders, hasKey, hasJsonValues, keyForms }: ConsoleFields,
): 'clear' | 'unclear' {
  const [first = '', second = ''] = text.split('\t', 2)
  if (!(hasHeaders || hasKey) || !first.includes(':')) return 'clear'
  const endsLine = first.endsWith('\n')
  const value = text.slice(first.length + 1 + (hasKey ? second.length + 1 : 0))
  const keyEndsLine = hasHeaders && hasKey && second.endsWith('\n')
  // Java indents each frame of a stack trace by a tab, so a line feed, a tab and `at …(` are inside
  // one field.
  if (endsLine ? STACK_FRAME.test(second) : keyEndsLine && STACK_FRAME.test(value))
    throw tabInHeaderError('a stack trace with tabs')
  // The value has no extra tab or is valid JSON, or there are no headers. Only a line feed before
  // the value then leaves a doubt.
  if (!hasHeaders || !value.includes('\t') || isNested(value))
    return endsLine || keyEndsLine ? 'unclear' : 'clear'
  // If the second field looks like the other records' keys, the extra tabs probably come after the
  // key.
  if (keyForms.has(keyForm(second)) && second !== '') return 'unclear'
  const [otherKey = '', otherValue = ''] = value.split('\t').slice(-2)
  // A binary number in a header begins with zero bytes, and its last byte may be 9, which is a tab.
  const headerContinues =
    endsLine ||
    (first.endsWith('\0') && second === '') ||
    (hasKey && NEXT_HEADER.test(second) && !isNested(second))
  const lastHeader = first.split(BETWEEN_HEADERS).at(-1) ?? ''
  // The last field is JSON, and follows a usual key or a header of free text, so it is the real
  // value and the extra tabs precede it.
  const endsWithValue =
    ((hasJsonValues && keyForms.has(keyForm(otherKey))) || FREE_TEXT_HEADER.test(lastHeader)) &&
    isNested(otherValue)
  if (headerContinues || endsWithValue) throw tabInHeaderError('a tab')
  return 'unclear'
}

function tabInHeaderError(contents: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `a header or the key seems to hold ${contents}, and kafka-console-consumer also puts a tab before the key and the value`,
    {
      hint: 'if the further tabs belong to the values, add --tabs-in-values; otherwise save the topic with "kafkats read --bootstrap-server HOST:PORT --topic NAME --format ndjson"',
    },
  )
}
