const MAX_FIELD_LENGTH = 75

/** A key or value does not comply with its schema. The message says why, and whoever passes it on adds where. */
export class Mismatch extends Error {
  readonly hint: string | undefined
  /** The names and list positions that lead to the field. */
  readonly path: readonly (string | number)[]

  constructor(reason: string, hint?: string, path: Mismatch['path'] = []) {
    // A union tries its branches for every record, and a stack trace would take most of that time.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    super(reason)
    Error.stackTraceLimit = stackTraceLimit
    this.hint = hint
    this.path = path
  }

  /** The same error with a further hint. */
  withHint(hint: string): Mismatch {
    return new Mismatch(this.message, [this.hint ?? [], hint].flat().join('; '), this.path)
  }
}

/** A path as in `items[0].price`, and of a long one only the end. */
export function fieldAt(path: Mismatch['path']): string {
  const field = path
    .map((step, i) => (typeof step === 'number' ? `[${step}]` : i === 0 ? step : `.${step}`))
    .join('')
  return field.length > MAX_FIELD_LENGTH ? `…${field.slice(-MAX_FIELD_LENGTH)}` : field
}

/** The error of a field or an item as that of the value around it. Any other error stays as it is. */
export function inside(step: string | number, error: unknown): unknown {
  return error instanceof Mismatch
    ? new Mismatch(error.message, error.hint, [step, ...error.path])
    : error
}
