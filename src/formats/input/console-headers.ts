import { InvalidArgumentError } from '../../base/errors.ts'
import { compactJson } from '../../base/text/compact-json.ts'

/** What kafka-console-consumer has printed of each record, after the labels. */
export interface ConsoleFields {
  readonly hasHeaders: boolean
  readonly hasKey: boolean
  /** A record without headers has more tabs than its fields need. */
  readonly hasTabsInValues: boolean
}

const STACK_FRAME = /^at [^\s(]+\(/
const NEXT_HEADER = /,[a-z_][\w.-]*:/i

function isNested(text: string): boolean {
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
  { hasHeaders, hasKey, hasTabsInValues }: ConsoleFields,
): 'clear' | 'unclear' {
  const [first = '', second = ''] = text.split('\t', 2)
  if (!(hasHeaders || hasKey) || !first.includes(':')) return 'clear'
  const endsLine = first.endsWith('\n')
  if (endsLine && STACK_FRAME.test(second)) throw cutHeader('a stack trace with tabs')
  const value = text.slice(first.length + 1 + (hasKey ? second.length + 1 : 0))
  if (!hasHeaders || !value.includes('\t') || isNested(value)) return 'clear'
  // A binary number begins with zeros, and its last byte may be that of a tab.
  const continues =
    endsLine || (first.endsWith('\0') && second === '') || (hasKey && NEXT_HEADER.test(second))
  const endsWithValue = !hasTabsInValues && isNested(text.slice(text.lastIndexOf('\t') + 1))
  if (continues || endsWithValue) throw cutHeader('a tab')
  return 'unclear'
}

function cutHeader(contents: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `a header seems to hold ${contents}, and kafka-console-consumer also puts a tab before the key and the value`,
    {
      hint: 'save the topic with "kafkats read --bootstrap-server HOST:PORT --topic NAME --format ndjson", or without print.headers',
    },
  )
}
