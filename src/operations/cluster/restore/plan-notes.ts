import { namesText } from '../../../internal-topics/placement/notes.ts'

/** Makes a note one of a kind, which several topics, partitions or groups can have. */
export interface NoteKind {
  /** The topic, partition or group. */
  readonly name: string
  /** The one note that stands for several of this kind. */
  readonly ofSeveral: (names: string) => string
}

export type OnPlanNote = (text: string, kind?: NoteKind) => void

/** Holds back the notes that have a kind while a restore is planned, so that each kind takes one note. */
export class PlanNotes {
  readonly #onNote: (text: string) => void
  #held: (NoteKind & { readonly text: string })[] | undefined = []

  constructor(onNote: (text: string) => void) {
    this.#onNote = onNote
  }

  readonly add: OnPlanNote = (text, kind) => {
    if (kind === undefined || this.#held === undefined) this.#onNote(text)
    else this.#held.push({ ...kind, text })
  }

  /** Passes on what is held, and every later note at once. */
  close(): void {
    const kinds = Map.groupBy(this.#held ?? [], ({ ofSeveral }) => ofSeveral(''))
    this.#held = undefined
    for (const [first, ...others] of kinds.values()) {
      if (first === undefined) continue
      const names = [...new Set([first, ...others].map(({ name }) => name))]
      const isOne = others.every(({ text }) => text === first.text)
      this.#onNote(isOne ? first.text : first.ofSeveral(namesText(names)))
    }
  }
}
