import { compactJson } from '../../../base/text/compact-json.ts'
import {
  afterValue,
  CLOSE_LIST,
  CLOSE_OBJECT,
  COMMA,
  hasEscapes,
  OPEN_LIST,
  OPEN_OBJECT,
  stringAt,
} from '../../../base/text/json-scan.ts'

/**
 * Matches JSON that `JSON.stringify` may write differently: needless escapes, and member names that
 * are integers.
 */
const NOT_NORMAL = /\\[u/]|"\d+":/
/**
 * The size limit for rewriting. Larger JSON would take too much of the heap as strings, and is only
 * compacted.
 */
const MAX_REWRITTEN_BYTES = 4 * 1024 * 1024
const INTEGER_NAME = /^"(?:0|[1-9]\d*)"$/
/** JavaScript puts member names that are integers below this limit first, in ascending order. */
const END_OF_INDEXES = 2 ** 32 - 1

/**
 * Normalizes valid JSON from the input to what `JSON.stringify` would write, but keeps all digits
 * of its numbers. It is rewritten as text, because a parsed object such as `{"999":0}` takes
 * hundreds of times its size, and one with the name `__proto__` loses that member.
 */
export function normalizeInputJson(json: Buffer): Buffer {
  const bytes = compactJson(json) ?? json
  if (bytes.length > MAX_REWRITTEN_BYTES || !NOT_NORMAL.test(bytes.toString('latin1'))) return bytes
  let at = 0
  const hasMore = (): boolean => {
    const isEnd = bytes[at] === CLOSE_LIST || bytes[at] === CLOSE_OBJECT
    if (isEnd || bytes[at] === COMMA) at++
    return !isEnd
  }
  const nextText = (): string => {
    const start = at++
    if (bytes[start] === OPEN_LIST) {
      const items: string[] = []
      while (hasMore()) items.push(nextText())
      return `[${items.join()}]`
    }
    if (bytes[start] === OPEN_OBJECT) {
      const members = new Map<string, string>()
      while (hasMore()) {
        const name = nextText()
        at++
        members.set(name, nextText())
      }
      const names = [...members.keys()].sort((a, b) => rankOf(a) - rankOf(b))
      return `{${names.map((name) => `${name}:${members.get(name)}`).join()}}`
    }
    at = afterValue(bytes, start, bytes.length)
    return hasEscapes(bytes, start, at)
      ? JSON.stringify(stringAt(bytes, start, at))
      : bytes.toString('utf8', start, at)
  }
  return Buffer.from(nextText())
}

/** Returns the sort key of a member name, which is given with its quotes. */
function rankOf(name: string): number {
  return INTEGER_NAME.test(name)
    ? Math.min(Number(name.slice(1, -1)), END_OF_INDEXES)
    : END_OF_INDEXES
}
