import { Views } from '../../base/bytes/views.ts'
import {
  afterBlanks,
  afterColon,
  afterStringIn,
  afterValue,
  CLOSE_LIST,
  CLOSE_OBJECT,
  COMMA,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  NOT_JSON,
  OPEN_LIST,
  OPEN_OBJECT,
  QUOTE,
  stringAt,
} from '../../base/text/json-scan.ts'
import { MAX_JSON_DEPTH } from '../input/limits.ts'
import { quotedExcerpt } from '../input/record-groups.ts'
import { Mismatch } from './mismatch.ts'

export type JsonNodeKind = 'null' | 'boolean' | 'number' | 'string' | 'list' | 'object'

/** The node of the whole value. */
export const ROOT = 0
/**
 * The number of entries in `#nodes` for each node: its start position, its end position, and the
 * first node that is not inside it.
 */
const ENTRIES_PER_NODE = 3
/**
 * The most nodes in one value. The schema libraries make an object for each, and more could fill
 * the heap.
 */
const MAX_NODES = 5_000_000

/**
 * An index of one JSON value, from which the serializers read it. Unlike `JSON.parse`, it keeps
 * only byte positions, so numbers keep all their digits and strings can be copied as bytes.
 *
 * A node is an integer, counted in the order of the text. The nodes inside an object or list follow
 * it, and each member of an object has one node for its name and one for its value. An instance is
 * reused for many values.
 */
export class JsonNodes {
  source = new Views()
  #nodes = new Int32Array(ENTRIES_PER_NODE * 16)
  #count = 0
  /** The ranges that {@link assemble} was given. Undefined if the JSON is contiguous text. */
  #parts: readonly number[] | undefined

  /**
   * Indexes the JSON in `[start, end)` of the source, replacing the previous value. Throws Mismatch
   * if it is invalid or exceeds a limit.
   */
  scan(source: Views, start = 0, end = source.length): this {
    this.source = source
    this.#count = 0
    this.#parts = undefined
    const { bytes } = source
    const after = this.#add(afterBlanks(bytes, start, end), end, 0)
    if (after !== NOT_JSON && afterBlanks(bytes, after, end) === end) return this
    throw new Mismatch(`${quotedExcerpt(bytes.toString('utf8', start, end))} is not JSON`)
  }

  scanText(json: string): this {
    return this.scan(new Views(Buffer.from(json)))
  }

  /**
   * Indexes an object whose names and values are scattered over the source, which must begin with
   * `{`. Only {@link jsonOf} returns the text of such an object. Throws Mismatch if it exceeds a
   * limit.
   *
   * @param parts The start and end position of each name and each value, all of which must be valid
   * JSON.
   */
  assemble(source: Views, parts: readonly number[]): void {
    this.source = source
    this.#count = 1
    this.#parts = parts
    for (let i = 0; i < parts.length; i += 2) {
      const start = parts[i] ?? 0
      const end = parts[i + 1] ?? 0
      const first = source.bytes[start]
      if (first === OPEN_OBJECT || first === OPEN_LIST) this.#add(start, end, 1)
      else this.#close(this.#open(), start, end)
    }
    // The root's range is only the `{` at the start of the source, from which `kindOf` sees an
    // object.
    this.#close(ROOT, 0, 1)
  }

  /** Allocates the next node, and returns the index of its entries in `#nodes`. */
  #open(): number {
    if (this.#count === MAX_NODES)
      throw new Mismatch(`it has more than ${MAX_NODES} names and values, which is the limit`)
    const at = ENTRIES_PER_NODE * this.#count++
    if (at === this.#nodes.length) {
      const longer = new Int32Array(2 * at)
      longer.set(this.#nodes)
      this.#nodes = longer
    }
    return at
  }

  #close(at: number, start: number, end: number): void {
    const nodes = this.#nodes
    nodes[at] = start
    nodes[at + 1] = end
    nodes[at + 2] = this.#count
  }

  /** Indexes the value at `start`, and returns the position after it, or `NOT_JSON`. */
  #add(start: number, end: number, depth: number): number {
    if (start === NOT_JSON || start >= end) return NOT_JSON
    const at = this.#open()
    const { bytes, words } = this.source
    const first = bytes[start]
    const after =
      first === QUOTE
        ? afterStringIn(words, bytes, start, end)
        : first === OPEN_OBJECT || first === OPEN_LIST
          ? this.#addItems(start, end, depth + 1)
          : afterValue(bytes, start, end)
    this.#close(at, start, after)
    return after
  }

  #addItems(start: number, end: number, depth: number): number {
    if (depth > MAX_JSON_DEPTH)
      throw new Mismatch(`it is nested more than ${MAX_JSON_DEPTH} levels deep, which is the limit`)
    const { bytes } = this.source
    const close = bytes[start] === OPEN_OBJECT ? CLOSE_OBJECT : CLOSE_LIST
    let at = afterBlanks(bytes, start + 1, end)
    if (at < end && bytes[at] === close) return at + 1
    for (; ; at = afterBlanks(bytes, at + 1, end)) {
      if (close === CLOSE_OBJECT)
        at = bytes[at] === QUOTE ? afterColon(bytes, this.#add(at, end, depth), end) : NOT_JSON
      at = this.#add(at, end, depth)
      if (at === NOT_JSON || (at = afterBlanks(bytes, at, end)) >= end) return NOT_JSON
      if (bytes[at] !== COMMA) return bytes[at] === close ? at + 1 : NOT_JSON
    }
  }

  startOf(node: number): number {
    return this.#nodes[ENTRIES_PER_NODE * node] ?? 0
  }

  endOf(node: number): number {
    return this.#nodes[ENTRIES_PER_NODE * node + 1] ?? 0
  }

  /** Returns the first node after this one that is not inside it. */
  after(node: number): number {
    return this.#nodes[ENTRIES_PER_NODE * node + 2] ?? 0
  }

  kindOf(node: number): JsonNodeKind {
    switch (this.source.bytes[this.startOf(node)] ?? 0) {
      case QUOTE:
        return 'string'
      case OPEN_OBJECT:
        return 'object'
      case OPEN_LIST:
        return 'list'
      case LETTER_N:
        return 'null'
      case LETTER_T:
      case LETTER_F:
        return 'boolean'
      default:
        return 'number'
    }
  }

  jsonOf(node: number): string {
    const { bytes } = this.source
    const parts = node === ROOT ? this.#parts : undefined
    if (parts === undefined) return bytes.toString('utf8', this.startOf(node), this.endOf(node))
    let members = ''
    for (let i = 0; i < parts.length; i += 2) {
      if (i > 0) members += i % 4 === 0 ? ',' : ':'
      members += bytes.toString('utf8', parts[i], parts[i + 1])
    }
    return `{${members}}`
  }

  /** Returns the unescaped text of a string, or the JSON of any other node. */
  textOf(node: number): string {
    return this.kindOf(node) === 'string'
      ? stringAt(this.source.bytes, this.startOf(node), this.endOf(node))
      : this.jsonOf(node)
  }

  /** Whether a node is written with exactly these bytes. */
  is(node: number, json: Buffer): boolean {
    const { bytes } = this.source
    const start = this.startOf(node)
    if (this.endOf(node) - start !== json.length) return false
    for (let i = 0; i < json.length; i++) if (bytes[start + i] !== json[i]) return false
    return true
  }

  /** Returns the nodes of a list's items. Throws Mismatch unless the node is a list. */
  itemsOf(node: number): number[] {
    if (this.kindOf(node) !== 'list') throw this.mismatch(node, 'is not a list')
    const items: number[] = []
    for (let item = node + 1; item < this.after(node); item = this.after(item)) items.push(item)
    return items
  }

  /**
   * Returns the nodes of an object's values, by their names. Throws Mismatch if the node is no
   * object, or repeats a name.
   */
  membersOf(node: number): Map<string, number> {
    if (this.kindOf(node) !== 'object') throw this.mismatch(node, 'is not an object')
    const members = new Map<string, number>()
    for (let at = node + 1; at < this.after(node); at = this.after(at + 1)) {
      const name = this.textOf(at)
      if (members.has(name)) throw new Mismatch('it is given twice', undefined, [name])
      members.set(name, at + 1)
    }
    return members
  }

  /**
   * Whether an object has exactly these members, in this order. Most objects do, and this test
   * spares turning their names into strings.
   */
  hasInOrder(node: number, members: readonly { readonly quotedName: Buffer }[]): boolean {
    const end = this.after(node)
    let name = node + 1
    if (this.kindOf(node) !== 'object') return false
    for (const { quotedName } of members) {
      if (name === end || !this.is(name, quotedName)) return false
      name = this.after(name + 1)
    }
    return name === end
  }

  /** Whether every member of an object is in `names`. True for a node that is no object. */
  hasOnly(node: number, names: ReadonlyMap<string, unknown>): boolean {
    if (this.kindOf(node) !== 'object') return true
    for (let at = node + 1; at < this.after(node); at = this.after(at + 1))
      if (!names.has(this.textOf(at))) return false
    return true
  }

  /** Returns the member names and list indexes that lead from the root to a node. */
  pathOf(node: number): Mismatch['path'] {
    const path: (string | number)[] = []
    for (let outer = ROOT; outer < node;) {
      const parts = this.kindOf(outer) === 'list' ? this.itemsOf(outer) : this.membersOf(outer)
      const [step = '', part = node] =
        [...parts.entries()].find(([, at]) => node < this.after(at)) ?? []
      path.push(step)
      outer = part
    }
    return path
  }

  /**
   * Returns an error whose message is the node's value followed by `predicate`, such as `"abc" is
   * not a number`.
   */
  mismatch(node: number, predicate: string, hint?: string): Mismatch {
    const kind = this.kindOf(node)
    if (kind === 'object' || kind === 'list')
      return new Mismatch(`${kind === 'list' ? 'a list' : 'an object'} ${predicate}`, hint)
    const text = quotedExcerpt(this.textOf(node))
    return new Mismatch(`${kind === 'string' ? text : text.slice(1, -1)} ${predicate}`, hint)
  }
}
