/** A command that a hint proposes. */
export interface HintCommand {
  readonly name: 'verify' | 'copy' | 'recover' | 'reindex' | 'truncate' | 'restore'
  /** By default the directory of the file that the hint is for. */
  readonly dirs?: readonly string[] | undefined
  /** The command gets a `--from` for each other replica. */
  readonly needsReplica?: boolean
  readonly flags?: readonly string[]
}

export type HintPart = string | HintCommand

/** A hint, with the parts from which it is worded again when more is known. `text/advice.ts` makes one. */
export interface Advice {
  readonly hint: string
  readonly hintParts?: readonly HintPart[] | undefined
}
