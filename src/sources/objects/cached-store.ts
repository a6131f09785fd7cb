import type { KafkatsError } from '../../base/errors.ts'
import { LOG_SUFFIX } from '../../storage/index.ts'
import { ByteCache } from './byte-cache.ts'
import { ObjectReader, type ObjectReaderContext } from './object-reader.ts'
import {
  EMPTY_LISTING,
  joinKey,
  type Listing,
  type PendingResult,
  REQUESTS_AT_ONCE,
  splitKey,
  type ObjectStore,
  type StoredObject,
} from './store.ts'

/** The default cache size, which has room for the read-ahead of two sequential readers. */
const CACHE_BYTES = 48 * 1024 * 1024

/** An object or a directory of a store. It need not exist. */
export interface Location {
  readonly store: CachedStore
  readonly key: string
}

/**
 * Wraps a store, such as an S3 bucket or an archive, so that each directory is listed only once and
 * all objects are read through one cache.
 */
export class CachedStore {
  readonly source: ObjectStore
  readonly #context: ObjectReaderContext
  readonly #listings = new Map<string, Listing>()
  readonly #requested = new Map<string, PendingResult<Listing>>()
  readonly #readers = new WeakMap<StoredObject, ObjectReader>()
  readonly #successors = new WeakMap<StoredObject, StoredObject | undefined>()
  /** The parent of the directory that was listed last. */
  #lastParent: string | undefined

  constructor(source: ObjectStore, cacheBytes = CACHE_BYTES) {
    this.source = source
    this.#context = {
      store: source,
      cache: new ByteCache(cacheBytes),
      after: (object) => this.#after(object),
    }
  }

  /** The error of the first read that has failed, or undefined if none has. */
  get failure(): KafkatsError | undefined {
    return this.#context.failure
  }

  forgetFailure(): void {
    delete this.#context.failure
  }

  nameOf(key: string): string {
    return this.source.nameOf(key)
  }

  list(dir: string): Listing {
    let listing = this.#listings.get(dir)
    if (listing === undefined) {
      const pending = this.#request(dir)
      if (this.source.isOverNetwork) this.#listSiblingsAhead(dir)
      this.#listings.set(dir, (listing = pending()))
    }
    return listing
  }

  /** Returns the object with this key, or undefined if there is none. */
  objectAt(key: string): StoredObject | undefined {
    const { dir, name } = splitKey(key)
    return this.list(dir).objects.get(name)
  }

  open(object: StoredObject): ObjectReader {
    let reader = this.#readers.get(object)
    if (reader === undefined) {
      this.#readers.set(object, (reader = new ObjectReader(this.#context, object)))
    }
    return reader
  }

  /**
   * Returns the reader of the next segment, which is the `.log` object that follows by name in the
   * same directory.
   */
  #after(object: StoredObject): ObjectReader | undefined {
    if (!this.#successors.has(object)) {
      const { objects } = this.#listings.get(splitKey(object.key).dir) ?? EMPTY_LISTING
      const logs = [...objects.values()]
        .filter(({ key }) => key.endsWith(LOG_SUFFIX))
        .sort((a, b) => (a.key < b.key ? -1 : 1))
      this.#successors.set(object, undefined)
      logs.forEach((each, i) => this.#successors.set(each, logs[i + 1]))
    }
    const next = this.#successors.get(object)
    return next && this.open(next)
  }

  #request(dir: string): PendingResult<Listing> {
    let pending = this.#requested.get(dir)
    if (pending === undefined) this.#requested.set(dir, (pending = this.source.list(dir)))
    return pending
  }

  /**
   * Requests the listings of the following sibling directories in advance. A caller that lists two
   * directories with the same parent will probably list all of them, as with the partitions of a
   * log directory.
   */
  #listSiblingsAhead(key: string): void {
    const { dir, name } = splitKey(key)
    const isSecond = dir === this.#lastParent
    this.#lastParent = dir
    if (!isSecond) return
    const siblings = [...(this.#listings.get(dir)?.directories ?? [])]
    const next = siblings.indexOf(name) + 1
    for (const each of siblings.slice(next, next + REQUESTS_AT_ONCE)) {
      this.#request(joinKey(dir, each))
    }
  }
}
