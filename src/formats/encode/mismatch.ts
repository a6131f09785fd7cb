const MAX_FIELD_LENGTH = 75

/**
 * The error for a key or value that does not comply with its schema. The message says why, and
 * callers add the field and the input's line.
 */
export class Mismatch extends Error {
  readonly hint: string | undefined
  /** The member names and list indexes that lead to the offending field. */
  readonly path: readonly (string | number)[]

  constructor(reason: string, hint?: string, path: Mismatch['path'] = []) {
    // A union tries its branches for every record, and capturing stack traces would take most of
    // that time.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    super(reason)
    Error.stackTraceLimit = stackTraceLimit
    this.hint = hint
    this.path = path
  }

  /** Returns a copy of the error with one more hint. */
  withHint(hint: string): Mismatch {
    return new Mismatch(this.message, [this.hint ?? [], hint].flat().join('; '), this.path)
  }
}

/** Formats a path like `items[0].price`. A long path is cut to its end. */
export function fieldAt(path: Mismatch['path']): string {
  const field = path
    .map((step, i) => (typeof step === 'number' ? `[${step}]` : i === 0 ? step : `.${step}`))
    .join('')
  return field.length > MAX_FIELD_LENGTH ? `…${field.slice(-MAX_FIELD_LENGTH)}` : field
}

/**
 * Prepends a member name or list index to the path of a Mismatch, as it passes to the enclosing
 * value. Any other error is returned as it is.
 */
export function withPathStep(step: string | number, error: unknown): unknown {
  return error instanceof Mismatch
    ? new Mismatch(error.message, error.hint, [step, ...error.path])
    : error
}
