import { giveUp } from '../../sources/read/pieces/job.ts'
import type { Schema } from '../../schema-types/schema.ts'

/** Gives a note, unless one of that kind was given. By default each text is a kind. */
export type NoteOnce = (text: string, kind?: string) => void

/**
 * All that decoders learn from records: schemas, first ids and the notes that they have given. A worker gets a copy, and gives up a
 * piece that adds to it. So only the command reads schemas, asks a registry and gives notes.
 */
export class DecoderFindings {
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

  get isCopy(): boolean {
    return this.#onNote === undefined
  }

  /** Those of one decoder or schema. */
  of(name: string): DecoderFindings {
    return new DecoderFindings(this.#onNote, this.entries, `${this.#prefix}${name}\n`)
  }

  /** A copy for records that the user has not asked for. It gives no notes, and what it learns stays its own. */
  aside(): DecoderFindings {
    return new DecoderFindings(() => undefined, new Map(this.entries), this.#prefix)
  }

  /** The first value that was found under a name. */
  first<T>(name: string, find: () => T): T {
    const key = this.#prefix + name
    const value = (this.entries.get(key) as T | undefined) ?? find()
    if (value !== undefined) this.entries.set(key, value)
    return value
  }

  has(name: string): boolean {
    return this.entries.has(this.#prefix + name)
  }

  readonly note: NoteOnce = (text, kind = text) => {
    this.first(kind, () => {
      this.#onNote?.(text)
      return true
    })
  }

  async schema(load: () => Promise<Schema>): Promise<Schema> {
    // A file may be a pipe, which can be read only once.
    const loaded = this.isCopy || this.has('schema') ? undefined : await load()
    return this.first('schema', () => loaded ?? giveUp())
  }
}
