/**
 * The input of a serializer: one key or value as JSON, with what is known about how it was written.
 *
 * Where the input is ambiguous, a serializer takes one reading and records a guess. The first guess
 * of each kind becomes a note that tells the user what was assumed
 * (formats/encode/part-encoder.ts).
 */
import { shortName } from '../../kafka/schema-types/short-name.ts'
import { isRecord } from '../../kafka/schema-types/is-record.ts'
import type { JsonNodes } from './json-nodes.ts'
import type { Mismatch } from './mismatch.ts'

/** How the input writes its values, where that differs from what `read` prints. */
export interface Notation {
  /**
   * Whether the input is in the format's own JSON (`--native-json`): Avro's JSON encoding, or the
   * JSON mapping of proto3.
   */
  readonly isNative: boolean
  /** Whether bytes may be in PostgreSQL's hex format (`--bytea`). */
  readonly isBytea: boolean
}

export const AS_PRINTED: Notation = { isNative: false, isBytea: false }

/**
 * The producer of the JSON: a user's program, the conversion of text cells
 * (formats/encode/cells.ts), or kafkats itself from typed data.
 */
export type Author = 'user' | 'cells' | 'kafkats'

/** An interpretation of ambiguous input that may not be the one the user intended. */
export interface Guess {
  /**
   * Any value that identifies the kind of guess. Only the first guess of each kind becomes a note.
   */
  readonly kind: unknown
  /** The JSON node that the guess is about, or the path to it. */
  readonly place: number | Mismatch['path']
  /** Returns the rest of the note's sentence, which begins with the name of the field. */
  readonly predicate: () => string
}

/**
 * A key or value that is being serialized, with the types that its input record names and the
 * guesses made so far.
 */
export class GivenValue {
  readonly json: JsonNodes
  readonly notation: Notation
  readonly author: Author
  /**
   * The guesses made so far. A serializer that tries several types removes the guesses of the types
   * that it rejects.
   */
  readonly guesses: Guess[] = []
  /** The kinds of guesses that have been reported already. */
  readonly #noted: ReadonlySet<unknown> | undefined
  /**
   * The type name that the input record gives for each node. `isFollowed` says whether the
   * serializer has written the node as that type.
   */
  #types: Map<number, { readonly name: string; isFollowed: boolean }> | undefined

  /**
   * @param noted The kinds of guesses that have been reported already. If it is undefined, no
   * guesses are collected.
   */
  constructor(json: JsonNodes, notation: Notation, author: Author, noted?: ReadonlySet<unknown>) {
    this.json = json
    this.notation = notation
    this.author = author
    this.#noted = noted
  }

  /** Whether a guess of this kind would still be reported, and is therefore worth looking for. */
  wantsGuess(kind: unknown): boolean {
    return this.#noted?.has(kind) === false
  }

  guess(kind: unknown, place: Guess['place'], predicate: Guess['predicate']): void {
    if (this.wantsGuess(kind)) this.guesses.push({ kind, place, predicate })
  }

  /** Whether the input might be in the format's own JSON, and no note has told the user so yet. */
  get mayBeNative(): boolean {
    return !this.notation.isNative && this.author !== 'kafkats' && this.wantsGuess('native')
  }

  /** Records that a node was read as `taken`, but would mean `other` in the format's own JSON. */
  guessNotation(node: number, taken: string, other: string): void {
    if (this.mayBeNative)
      this.guess('native', node, () => `is read as ${taken}; if it is ${other}, add --native-json`)
  }

  /**
   * Records the type names that the input record's `valueType` or `keyType` field gives for a node
   * and its descendants. `names` is that field, parsed; formats/decode/avro/type-names.ts describes
   * its form.
   *
   * @returns Whether the value has every member and item that `names` refers to.
   */
  setTypeNames(node: number, names: unknown): boolean {
    const { json } = this
    // `names` is a type's name, an object with the names for the members or items, or a pair of
    // both.
    const [name, inner] = Array.isArray(names) ? (names as unknown[]) : [names, names]
    if (typeof name === 'string') (this.#types ??= new Map()).set(node, { name, isFollowed: false })
    if (!isRecord(inner)) return typeof name === 'string'
    const kind = json.kindOf(node)
    const items = kind === 'list' ? json.itemsOf(node) : undefined
    const members = kind === 'object' ? json.membersOf(node) : undefined
    let hasAll = true
    for (const [step, each] of Object.entries(inner)) {
      const part = members?.get(step) ?? items?.[Number(step)]
      if (part === undefined || !this.setTypeNames(part, each)) hasAll = false
    }
    return hasAll
  }

  /** Returns the name of the type that the input record gives for a node, if any. */
  typeAt(node: number): string | undefined {
    return this.#types?.get(node)?.name
  }

  /** Records that a node is written as the type with this full name. */
  writesAs(node: number, fullName: string): void {
    const type = this.#types?.get(node)
    if (type !== undefined) type.isFollowed = `.${fullName}`.endsWith(`.${type.name}`)
  }

  /** Returns the first node that was written as another type than the input record names. */
  findRetyped(): number | undefined {
    for (const [node, { isFollowed }] of this.#types ?? []) if (!isFollowed) return node
    return undefined
  }
}

/**
 * Returns the types that a name can mean: the one with that full name, or else all whose full names
 * end with it.
 */
export function typesNamed<T>(name: string, types: readonly T[], nameOf: (type: T) => string): T[] {
  const exact = types.filter((type) => nameOf(type) === name)
  return exact.length > 0 ? exact : types.filter((type) => nameOf(type).endsWith(`.${name}`))
}

/**
 * Like {@link typesNamed}, for a name from an input record. That may come from a schema with
 * another namespace, so its last component is tried too.
 */
export function typesNamedInRecord<T>(
  name: string,
  types: readonly T[],
  nameOf: (type: T) => string,
): T[] {
  const named = typesNamed(name, types, nameOf)
  return named.length > 0 ? named : typesNamed(shortName(name), types, nameOf)
}
