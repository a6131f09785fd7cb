/**
 * Tracks whether the fields that flags such as `--key-column` name occur in a JSON input. Single
 * objects may lack such a field, but if no object of the whole input has it, the flag is a mistake.
 */
export class NamedFields {
  /**
   * The pending error for each field that has been missing so far, and undefined for each that has
   * been found.
   */
  readonly #errors = new Map<string, unknown>()

  /**
   * Whether the field has been found or has a pending error, so that an object may lack it without
   * another search.
   */
  isTracked(field: string): boolean {
    return this.#errors.has(field)
  }

  markFound(field: string): void {
    this.#errors.set(field, undefined)
  }

  /**
   * Records that the field has not been found yet. {@link end} throws `error`, unless it is found
   * before.
   */
  expect(field: string, error: unknown): void {
    this.#errors.set(field, error)
  }

  end(): void {
    for (const error of this.#errors.values()) if (error instanceof Error) throw error
  }
}
