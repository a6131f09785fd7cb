import { giveUp } from '../../read/pieces/job.ts'
import type { Schema } from '../../kafka/schema-types/schema.ts'

/**
 * Prints a note, unless one of the same kind was printed before. By default each distinct text is
 * its own kind.
 */
export type NoteOnce = (text: string, kind?: string) => void

/**
 * The cache of everything that decoders learn while they read: schemas, the first schema ids, and
 * the notes that were printed. The scopes that {@link of} creates share one map.
 *
 * A worker thread gets a copy. If a piece, which is the range of a partition that a worker
 * processes (read/pieces/pieces.ts), adds to the copy, the worker gives the piece up and
 * the main thread reads it. Only the main thread therefore loads schemas, asks a registry and
 * prints notes.
 */
export class DecoderCache {
  readonly entries: Map<string, unknown>
  readonly #onNote: ((text: string) => void) | undefined
  readonly #prefix: string

  /** @param onNote undefined for a worker's copy */
  constructor(
    onNote: ((text: string) => void) | undefined,
    entries = new Map<string, unknown>(),
    prefix = '',
  ) {
    this.#onNote = onNote
    this.entries = entries
    this.#prefix = prefix
  }

  /** Whether this is a worker's copy. */
  get isCopy(): boolean {
    return this.#onNote === undefined
  }

  /**
   * Returns a nested scope for one decoder or schema, whose names cannot collide with those of
   * other scopes.
   */
  of(name: string): DecoderCache {
    return new DecoderCache(this.#onNote, this.entries, `${this.#prefix}${name}\n`)
  }

  /**
   * Returns an independent copy for decoding records that the user has not selected. It prints no
   * notes, and its new entries do not reach this cache.
   */
  silentCopy(): DecoderCache {
    return new DecoderCache(() => undefined, new Map(this.entries), this.#prefix)
  }

  /**
   * Returns the value that is cached under `name`, or else calls `find` and caches its result. An
   * undefined result is not cached.
   */
  getOrAdd<T>(name: string, find: () => T): T {
    const key = this.#prefix + name
    const value = (this.entries.get(key) as T | undefined) ?? find()
    if (value !== undefined) this.entries.set(key, value)
    return value
  }

  has(name: string): boolean {
    return this.entries.has(this.#prefix + name)
  }

  readonly note: NoteOnce = (text, kind = text) => {
    this.getOrAdd(kind, () => {
      this.#onNote?.(text)
      return true
    })
  }

  /**
   * Returns the schema of this scope, which is loaded at most once. A worker that lacks it gives up
   * its piece.
   */
  async schema(load: () => Promise<Schema>): Promise<Schema> {
    // The schema file may be a pipe, which can be read only once.
    const loaded = this.isCopy || this.has('schema') ? undefined : await load()
    return this.getOrAdd('schema', () => loaded ?? giveUp())
  }
}
