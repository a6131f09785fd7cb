/**
 * Reads the values of a `server.properties` file, and records which names were asked for, so that
 * the unused ones can be reported.
 */
export class PropertyReader {
  readonly #values: ReadonlyMap<string, string>
  readonly #read = new Set<string>()

  constructor(values: ReadonlyMap<string, string>) {
    this.#values = values
  }

  /** Returns a value without surrounding whitespace, or undefined if it is missing or empty. */
  get(name: string): string | undefined {
    this.#read.add(name)
    const value = this.#values.get(name)?.trim()
    return value === '' ? undefined : value
  }

  /** Returns the listener's own value if it has one, or else the value for all listeners. */
  ofListener(listener: string, name: string): string | undefined {
    const common = this.get(name)
    return this.ofListenerAlone(listener, name) ?? common
  }

  /**
   * Returns the value of `listener.name.LISTENER.NAME`, without falling back to the common value.
   */
  ofListenerAlone(listener: string, name: string): string | undefined {
    return this.get(`listener.name.${listener.toLowerCase()}.${name}`)
  }

  /** Returns the non-empty items of a comma-separated value. */
  list(name: string): readonly string[] {
    const values = (this.get(name) ?? '').split(',').map((each) => each.trim())
    return values.filter((each) => each !== '')
  }

  /** The names that were never asked for, in the order of the file. */
  get unread(): readonly string[] {
    return [...this.#values.keys()].filter((name) => !this.#read.has(name))
  }
}
