/**
 * A node in the tree of Protobuf's scopes, in which type names are resolved. It stands for a
 * package, a message or an enum. The root has no outer namespace.
 */
export class Namespace<T> {
  definition: T | undefined
  readonly #inner = new Map<string, Namespace<T>>()
  readonly #outer: Namespace<T> | undefined

  constructor(outer?: Namespace<T>) {
    this.#outer = outer
  }

  /** Returns the namespace of that name inside this one, and adds it if it is missing. */
  inner(name: string): Namespace<T> {
    const namespace = this.#inner.get(name) ?? new Namespace<T>(this)
    this.#inner.set(name, namespace)
    return namespace
  }

  /**
   * Resolves a type name that is used in this namespace. As in protoc, the search goes outwards,
   * never into another message, and skips the types of files that are not imported, for which
   * `isVisible` is false.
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
