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

/** Escapes that are not needed, and names that are integers: `JSON.stringify` writes these in another way. */
const NOT_NORMAL = /\\[u/]|"\d+":/
/** Larger JSON would take too much of the heap as strings. */
const MAX_REWRITTEN_BYTES = 4 * 1024 * 1024
const INTEGER_NAME = /^"(?:0|[1-9]\d*)"$/
/** JavaScript puts the names that are integers below this first, in their order. */
const END_OF_INDEXES = 2 ** 32 - 1

/**
 * Checked JSON as `JSON.stringify` writes it, but with all digits of its numbers. It is rewritten as text, because a parsed object
 * such as `{"999":0}` takes hundreds of times its size, and one with the name `__proto__` loses it.
 */
export function normalJson(json: Buffer): Buffer {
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

/** @param name with its quotes */
function rankOf(name: string): number {
  return INTEGER_NAME.test(name)
    ? Math.min(Number(name.slice(1, -1)), END_OF_INDEXES)
    : END_OF_INDEXES
}
