/**
 * A JSON parser and printer for schemas, which keep the order of members and the spelling of
 * numbers. The registry's canonical text of a schema depends on both.
 */
import { InvalidInputError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { checkNestingLevel } from './limits.ts'

/** A JSON number, as it was written. */
export class JsonNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/**
 * A parsed JSON value. Objects are maps, because a plain object would move members such as "404" to
 * the front.
 */
export type Json = null | boolean | string | JsonNumber | Json[] | JsonObject
export type JsonObject = Map<string, Json>

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]|[^\s[\]{},:]+/g
/**
 * The levels of JSON that one level of types can take: a record, its list of fields, one field, and
 * a union.
 */
const DEPTH_PER_LEVEL = 4

/** Parses JSON text. Throws InvalidInputError if it is invalid or nested too deeply. */
export function parseJsonTree(text: string): Json {
  try {
    JSON.parse(text)
  } catch (cause) {
    throw new InvalidInputError(`it is not JSON: ${messageOf(cause)}`, { cause })
  }
  const tokens = text.matchAll(TOKEN)
  const next = (): string => tokens.next().value?.[0] ?? ''
  const read = (token: string, depth: number): Json => {
    checkNestingLevel(depth / DEPTH_PER_LEVEL - 1)
    if (token === '[') {
      const items: Json[] = []
      for (let item = next(); item !== ']'; item = next()) items.push(read(item, depth + 1))
      return items
    }
    if (token !== '{')
      return /^[-\d]/.test(token) ? new JsonNumber(token) : (JSON.parse(token) as Json)
    const members: JsonObject = new Map()
    for (let name = next(); name !== '}'; name = next())
      members.set(JSON.parse(name) as string, read(next(), depth + 1))
    return members
  }
  return read(next(), 0)
}

/** Prints JSON without blanks. `printNumber` can respell each number. */
export function printJson(json: Json, printNumber = (text: string): string => text): string {
  if (json instanceof JsonNumber) return printNumber(json.text)
  if (Array.isArray(json)) return `[${json.map((item) => printJson(item, printNumber)).join()}]`
  if (!(json instanceof Map)) return JSON.stringify(json)
  const members = Array.from(
    json,
    ([name, value]) => `${JSON.stringify(name)}:${printJson(value, printNumber)}`,
  )
  return `{${members.join()}}`
}

/** Returns a copy in which the members of all objects are sorted by name. */
export function sortedJson<T extends Json>(json: T): T {
  if (Array.isArray(json)) return json.map(sortedJson) as T
  if (!(json instanceof Map)) return json
  return new Map(
    [...json.keys()].sort().map((name) => [name, sortedJson(json.get(name) ?? null)]),
  ) as T
}
