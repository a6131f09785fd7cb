import { hasBytesAt } from '../../base/bytes/has-bytes-at.ts'
import { afterString, afterValue, QUOTE, stringAt } from '../../base/text/json-scan.ts'

/** The start of a member that an object does not have. */
export const ABSENT = -1

/**
 * Locates the values of a fixed set of names in JSON objects, without parsing them. The JSON must
 * be valid and compact, which means without whitespace. As in `JSON.parse`, the last occurrence of
 * a name counts.
 */
export class JsonMembers {
  /**
   * The position at which each name's value begins in the object that {@link find} saw last, or
   * {@link ABSENT}.
   */
  readonly starts: Int32Array
  readonly ends: Int32Array
  readonly #quotedNames: readonly Buffer[]
  readonly #indexes: ReadonlyMap<string, number>
  /**
   * The predicted order of the names: entry 0 is the index of the first name, and entry `i + 1`
   * that of the name that last followed name `i`. Most objects have the same order as the previous
   * one.
   */
  readonly #following: Int32Array

  constructor(names: readonly string[]) {
    this.starts = new Int32Array(names.length)
    this.ends = new Int32Array(names.length)
    this.#quotedNames = names.map((name) => Buffer.from(JSON.stringify(name)))
    this.#indexes = new Map(names.map((name, index) => [name, index]))
    this.#following = new Int32Array(names.length + 1)
  }

  /**
   * Sets `starts` and `ends` for the object in a range. Returns false, and leaves them incomplete,
   * if the object has an unknown name.
   */
  find(bytes: Buffer, start: number, end: number): boolean {
    const { starts, ends } = this
    for (let i = 0; i < starts.length; i++) starts[i] = ABSENT
    for (let at = start + 1, last = -1; at < end - 1; at++) {
      let index: number | undefined = this.#following[last + 1] ?? 0
      const expected = this.#quotedNames[index]
      if (expected !== undefined && hasBytesAt(bytes, at, expected)) at += expected.length
      else {
        // The prediction has failed, so the name is read and looked up, and becomes the new
        // prediction.
        index = this.#indexes.get(stringAt(bytes, at, (at = afterString(bytes, at, end))))
        if (index === undefined) return false
        this.#following[last + 1] = index
      }
      starts[index] = ++at
      ends[index] = at = afterValue(bytes, at, end)
      last = index
    }
    return true
  }
}

/**
 * Returns up to `maxCount` member names of the valid, compact JSON object in a range, in the order
 * that `JSON.parse` would give them.
 */
export function memberNamesAt(
  bytes: Buffer,
  start: number,
  end: number,
  maxCount: number,
): string[] {
  const names = new Set<string>()
  for (let at = start + 1; at < end && bytes[at] === QUOTE && names.size < maxCount;) {
    const nameEnd = afterString(bytes, at, end)
    names.add(stringAt(bytes, at, nameEnd))
    at = afterValue(bytes, nameEnd + 1, end) + 1
  }
  return Object.keys(Object.fromEntries(names.entries()))
}
