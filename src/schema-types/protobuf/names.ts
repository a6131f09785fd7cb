/** A package, a message or an enum, with the names inside it. The root has no outer namespace. */
export class Namespace<T> {
  definition: T | undefined
  readonly #inner = new Map<string, Namespace<T>>()
  readonly #outer: Namespace<T> | undefined

  constructor(outer?: Namespace<T>) {
    this.#outer = outer
  }

  /** The namespace of that name inside this one. It is added if it is missing. */
  inner(name: string): Namespace<T> {
    const namespace = this.#inner.get(name) ?? new Namespace<T>(this)
    this.#inner.set(name, namespace)
    return namespace
  }

  /**
   * What the name of a type means here. As in protoc, the search goes outwards, never into another
   * message, and past the types of files that are not imported.
   */
  find(name: string, isVisible: (definition: T) => boolean): T | undefined {
    const outer = this.#outer
    const found = name.startsWith('.') && outer !== undefined ? undefined : this.#below(name)
    return found !== undefined && isVisible(found) ? found : outer?.find(name, isVisible)
  }

  #below(name: string): T | undefined {
    const dot = name.indexOf('.')
    if (dot === -1) return this.#inner.get(name)?.definition
    const next = dot === 0 ? this : this.#inner.get(name.slice(0, dot))
    return next && next.#below(name.slice(dot + 1))
  }
}
