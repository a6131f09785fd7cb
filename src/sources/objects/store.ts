import { StoreError } from '../../base/errors.ts'

/**
 * A place in which objects are kept: a directory, an S3 bucket or an archive. A store can only list
 * and read.
 *
 * A key is the path of an object or a directory in the store, with `/` between its parts and none
 * at its ends. The key of the top directory is the empty string.
 */
export interface ObjectStore {
  /** Whether each call is a request over the network. */
  readonly isOverNetwork: boolean
  /** Returns the name of a key for messages, such as its URL. */
  nameOf(key: string): string
  /**
   * Lists the direct children of a directory. The listing is empty if the directory does not exist.
   */
  list(dir: string): PendingResult<Listing>
  /**
   * Reads exactly `length` bytes, which must lie inside the object. The returned buffer belongs to
   * the caller.
   */
  read(object: StoredObject, position: number, length: number): PendingResult<Buffer>
  close(): void
}

export interface StoredObject {
  readonly key: string
  /** The size in bytes. */
  readonly size: number
  readonly mtimeMs: number
  /** A tag that changes with the content. Undefined if the store has none. */
  readonly etag?: string | undefined
}

/** The direct children of a directory, by their names within it. */
export interface Listing {
  readonly objects: ReadonlyMap<string, StoredObject>
  readonly directories: ReadonlySet<string>
}

export const EMPTY_LISTING: Listing = { objects: new Map(), directories: new Set() }

/**
 * A function that returns the result of a call to a store, and blocks the thread until it is
 * available. A network request is already under way when the store returns this function, so
 * several can be started before waiting for the first. Other stores do their work only when it is
 * called.
 *
 * @throws StoreError, CorruptObjectError, and WouldBlock where blocking is not allowed
 */
export type PendingResult<T> = () => T

/** The number of requests for small objects that are made at once. */
export const REQUESTS_AT_ONCE = 16

export function joinKey(dir: string, name: string): string {
  return dir === '' ? name : `${dir}/${name}`
}

export function splitKey(key: string): { readonly dir: string; readonly name: string } {
  const slash = key.lastIndexOf('/')
  return { dir: key.slice(0, Math.max(slash, 0)), name: key.slice(slash + 1) }
}

/** Thrown if the credentials are valid, but do not allow the request. */
export class AccessDeniedError extends StoreError {}

export function objectChangedError(name: string): StoreError {
  return new StoreError(`${name} has changed while it was read`, {
    file: name,
    hint: 'run the command again when nothing writes there',
  })
}
