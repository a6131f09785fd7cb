import { InvalidArgumentError } from '../../base/errors.ts'
import { compactJson } from '../../base/text/compact-json.ts'

/** What kafka-console-consumer has printed of each record, after the labels. */
export interface ConsoleFields {
  readonly hasHeaders: boolean
  readonly hasKey: boolean
  /** A record without further tabs has JSON as its value. */
  readonly hasJsonValues: boolean
}

const STACK_FRAME = /^at [^\s(]+\(/
/** The end of one header and the start of the next. A key such as `tenant:1,user:2` begins with a name. */
const NEXT_HEADER = /^(?![\w.-]+:)[^]*?,[a-z_][\w.-]*:/i
/** The names of headers that hold free text. */
const OF_ERROR =
  /(?:exception|error|err|message|msg|reason|cause|stacktrace|description|note|comment):/i

export function isNested(text: string): boolean {
  return /^\s*[{[]/.test(text) && compactJson(Buffer.from(text)) !== undefined
}

/**
 * The tool escapes nothing, so a tab in a header looks like the end of the headers. Throws
 * InvalidArgumentError if the text around the first tab shows that it is inside a header.
 *
 * @param text a record without its labels
 * @returns `unclear` if nothing shows whether the headers or the value have the further tabs
 */
export function checkHeaders(
  text: string,
  { hasHeaders, hasKey, hasJsonValues }: ConsoleFields,
): 'clear' | 'unclear' {
  const [first = '', second = ''] = text.split('\t', 2)
  if (!(hasHeaders || hasKey) || !first.includes(':')) return 'clear'
  const endsLine = first.endsWith('\n')
  const value = text.slice(first.length + 1 + (hasKey ? second.length + 1 : 0))
  const isKeyCut = hasHeaders && hasKey && second.endsWith('\n')
  if (endsLine ? STACK_FRAME.test(second) : isKeyCut && STACK_FRAME.test(value))
    throw cutHeader('a stack trace with tabs')
  if (!hasHeaders || !value.includes('\t') || isNested(value))
    return endsLine || isKeyCut ? 'unclear' : 'clear'
  // A binary number begins with zeros, and its last byte may be that of a tab.
  const continues =
    endsLine || (first.endsWith('\0') && second === '') || (hasKey && NEXT_HEADER.test(second))
  const endsWithValue =
    (hasJsonValues || OF_ERROR.test(first)) && isNested(text.slice(text.lastIndexOf('\t') + 1))
  if (continues || endsWithValue) throw cutHeader('a tab')
  return 'unclear'
}

function cutHeader(contents: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `a header or the key seems to hold ${contents}, and kafka-console-consumer also puts a tab before the key and the value`,
    {
      hint: 'save the topic with "kafkats read --bootstrap-server HOST:PORT --topic NAME --format ndjson"',
    },
  )
}
