/**
 * The result of the checks that look for likely mistakes in `--where`
 * (read/mistaken-conditions/check.ts).
 */
import type { FieldComparison, TextSpan } from '../where/condition-syntax.ts'

/** A correction of a condition: a range of its text, and the text that was probably meant there. */
export interface Edit extends TextSpan {
  readonly meant: string
}

/** A comparison that no record supports. It is refused only if the selection depends on it. */
export interface Suspect {
  readonly comparison: FieldComparison
  /** The message that says what seems to be wrong. */
  readonly cause: string
  /** The advice for the user, or the edits that correct the condition. */
  readonly remedy: string | readonly Edit[]
  /**
   * Whether the edits give the only other possible meaning. The comparison is then accepted if both
   * meanings select the same records.
   */
  readonly isRespelled?: true
}
