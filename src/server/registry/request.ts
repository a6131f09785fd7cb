import type { Setting } from '../../kafka/internal-topics/schemas/records.ts'
import {
  qualified,
  withoutContext,
} from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import { RegistryError } from './errors.ts'
import { versionNumber } from './lookups.ts'

/** The path, the query and the body of an HTTP request to the schema registry. */
export class RegistryRequest {
  /** The JSON body, without its null members. */
  body: Setting = {}
  /**
   * The subject prefix, such as `:.NAME:`, of the context in a path that begins with
   * `/contexts/NAME`. Undefined for other paths.
   */
  readonly context: string | undefined
  readonly #segments: string[]
  readonly #query: URLSearchParams

  constructor(url: string) {
    const [path = ''] = url.split('?', 1)
    this.#query = new URLSearchParams(url.slice(path.length))
    try {
      this.#segments = path.split('/').filter(Boolean).map(decodeURIComponent)
    } catch {
      throw new RegistryError('badRequest', 'the path is not percent-encoded UTF-8')
    }
    const [, name] =
      this.#segments[0] === 'contexts' && this.#segments.length > 2
        ? this.#segments.splice(0, 2)
        : []
    this.context = name && `:.${name.replace(/^:?\.?|:$/g, '')}:`
  }

  /**
   * Whether the path matches a route.
   * @param pattern the segments of a path, in which a word in capitals stands for any segment
   */
  matches(pattern: readonly string[]): boolean {
    return (
      pattern.length === this.#segments.length &&
      pattern.every((word, i) => word === this.#segments[i] || /^[A-Z]/.test(word))
    )
  }

  /** The subject of the path, with its context. It is empty for the global config or mode. */
  get subject(): string {
    return qualified(this.#inContext(this.#segment(1)))
  }

  get version(): number {
    return versionNumber(this.#segment(3))
  }

  /** The id or the GUID of the path. */
  get id(): string {
    return this.#segment(2)
  }

  /**
   * Returns a query parameter that is a subject or the start of one, qualified with the context of
   * the path.
   */
  subjectIn(name: string): string | undefined {
    const subject = this.text(name)
    return subject === undefined ? this.context : this.#inContext(subject)
  }

  text(name: string): string | undefined {
    return this.#query.get(name) ?? undefined
  }

  texts(name: string): string[] {
    return this.#query.getAll(name)
  }

  /**
   * Whether a query parameter is `true`. Case is ignored, because Python's client writes `True`.
   */
  flag(name: string): boolean {
    return this.text(name)?.toLowerCase() === 'true'
  }

  /** Returns the part of a list that the query parameters `offset` and `limit` select. */
  page<T>(list: readonly T[]): T[] {
    const [offset, limit] = [
      Math.max(0, Number(this.text('offset')) || 0),
      Number(this.text('limit')),
    ]
    return list.slice(offset, limit > 0 ? offset + limit : undefined)
  }

  /** Returns a segment of the path, not counting a leading `/compatibility`. */
  #segment(index: number): string {
    return this.#segments[index + Number(this.#segments[0] === 'compatibility')] ?? ''
  }

  #inContext(subject: string): string {
    return subject === withoutContext(subject) ? (this.context ?? '') + subject : subject
  }
}
