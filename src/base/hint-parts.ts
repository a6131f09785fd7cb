/**
 * The structured form of a hint, which is the text of an error or finding that tells the user what
 * to do next. A hint that proposes a command keeps that command as data, so that a caller that
 * knows more, such as the paths of other replicas, can reword it without parsing text
 * (base/text/advice.ts).
 */

/** A command that a hint proposes. */
export interface HintCommand {
  readonly name: 'verify' | 'copy' | 'recover' | 'reindex' | 'truncate' | 'restore'
  /**
   * The directories that the command is run on. The default is the directory of the file that the
   * hint is about.
   */
  readonly dirs?: readonly string[] | undefined
  /** Whether the command needs a `--from` for each other replica. */
  readonly needsReplica?: boolean
  readonly flags?: readonly string[]
}

export type HintPart = string | HintCommand

/**
 * A hint, with the parts from which it can be reworded when more is known. base/text/advice.ts
 * creates one.
 */
export interface Advice {
  readonly hint: string
  readonly hintParts?: readonly HintPart[] | undefined
}
