import { namesText } from '../../kafka/internal-topics/placement/notes.ts'

/**
 * Marks a note to the user as one that can be merged with the same note about other topics,
 * partitions or groups.
 */
export interface NoteKind {
  /** The name of the topic, partition or group that the note is about. */
  readonly name: string
  /**
   * Returns the text of the merged note for a list of names. Notes with the same such text are of
   * one kind.
   */
  readonly ofSeveral: (names: string) => string
}

export type OnPlanNote = (text: string, kind?: NoteKind) => void

/**
 * Buffers the notes that have a kind while a restore is planned, so that the user gets one note for
 * each kind. Other notes are passed on at once.
 */
export class PlanNotes {
  readonly #onNote: (text: string) => void
  #buffered: (NoteKind & { readonly text: string })[] | undefined = []

  constructor(onNote: (text: string) => void) {
    this.#onNote = onNote
  }

  readonly add: OnPlanNote = (text, kind) => {
    if (kind === undefined || this.#buffered === undefined) this.#onNote(text)
    else this.#buffered.push({ ...kind, text })
  }

  /** Merges the buffered notes, and passes them on. Every later note is passed on at once. */
  close(): void {
    const kinds = Map.groupBy(this.#buffered ?? [], ({ ofSeveral }) => ofSeveral(''))
    this.#buffered = undefined
    for (const [first, ...others] of kinds.values()) {
      if (first === undefined) continue
      const names = [...new Set([first, ...others].map(({ name }) => name))]
      const isOne = others.every(({ text }) => text === first.text)
      this.#onNote(isOne ? first.text : first.ofSeveral(namesText(names)))
    }
  }
}
