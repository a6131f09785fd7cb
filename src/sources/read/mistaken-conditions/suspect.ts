import type { Comparison, Span } from '../where/condition-syntax.ts'

/** A part of a condition, with the text that takes its place. */
export interface Edit extends Span {
  readonly meant: string
}

/** A comparison that no record bears out. It is refused only if the selection depends on it. */
export interface Suspect {
  readonly comparison: Comparison
  readonly cause: string
  /** What to do about it, or the edits that correct it. */
  readonly remedy: string | readonly Edit[]
  /** The edits give the only other meaning, so the comparison is right if both select the same records. */
  readonly isRespelled?: true
}
