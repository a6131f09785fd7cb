import assert from 'node:assert/strict'
import { decodeVarint } from '../../base/bytes/varint.ts'
import { NamePattern } from '../../base/text/name-pattern.ts'

/**
 * The size limit of the cache of decisions by header name. A topic has few names, unless its
 * producers put data into them.
 */
const MAX_KNOWN_NAMES = 4096

/** The record headers that a copy leaves out (`--drop-header`). */
export class DroppedHeaders {
  readonly #names: ReadonlySet<string>
  readonly #patterns: readonly NamePattern[]
  readonly #isDroppedByName = new Map<string, boolean>()

  /**
   * @param texts header names, or regular expressions that match whole names
   * @throws InvalidArgumentError for an invalid expression
   */
  constructor(texts: readonly string[]) {
    this.#names = new Set(texts)
    this.#patterns = texts.map((text) => new NamePattern(text, '--drop-header', 'header'))
  }

  /**
   * Removes the dropped headers in place from a record's encoded headers, and returns the count and
   * byte length of the rest.
   * @throws InvalidArgumentError for a header that would stay only because the user wrote a shell
   * wildcard, which means something else in a regular expression
   */
  removeFrom(bytes: Buffer, start: number, length: number): { count: number; length: number } {
    const end = start + length
    const fieldAt = (at: number): { readonly value: number; readonly next: number } =>
      decodeVarint(bytes, at, end) ?? assert.fail(`a header at ${at} is cut off at ${end}`)
    let [count, keptEnd] = [0, start]
    for (let at = start; at < end;) {
      const name = fieldAt(at)
      const value = fieldAt(name.next + name.value)
      const next = value.next + Math.max(0, value.value)
      if (!this.#isDropped(bytes.toString('utf8', name.next, name.next + name.value))) {
        if (keptEnd < at) bytes.copyWithin(keptEnd, at, next)
        keptEnd += next - at
        count++
      }
      at = next
    }
    return { count, length: keptEnd - start }
  }

  #isDropped(name: string): boolean {
    const known = this.#isDroppedByName.get(name)
    if (known !== undefined) return known
    const isDropped = this.#names.has(name) || this.#patterns.some((it) => it.matches(name))
    const mistaken = isDropped ? undefined : this.#patterns.find((it) => it.mayMean(name))
    if (mistaken !== undefined) throw mistaken.leftOutError(name)
    if (this.#isDroppedByName.size === MAX_KNOWN_NAMES) this.#isDroppedByName.clear()
    this.#isDroppedByName.set(name, isDropped)
    return isDropped
  }
}
