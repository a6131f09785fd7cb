/** Keeps track of the fields that flags name, because one that no object of the whole input has is a mistake. */
export class NamedFields {
  /** The error for each field that has been missed, and undefined for each that has been found. */
  readonly #errors = new Map<string, unknown>()

  /** Whether an object may lack the field without a further search. */
  isExpected(field: string): boolean {
    return this.#errors.has(field)
  }

  markFound(field: string): void {
    this.#errors.set(field, undefined)
  }

  /** @param error is thrown at the end, unless the field has been found by then */
  expect(field: string, error: unknown): void {
    this.#errors.set(field, error)
  }

  end(): void {
    for (const error of this.#errors.values()) if (error instanceof Error) throw error
  }
}
