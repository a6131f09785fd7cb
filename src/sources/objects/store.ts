import { StoreError } from '../../base/errors.ts'

/**
 * Where objects are kept: a directory, an S3 bucket or an archive. A store can only list and read.
 *
 * A key is the path of an object or directory in the store, with `/` between its parts and none at its ends; the top is ''.
 */
export interface Store {
  /** Each call is a request over the network. */
  readonly isOverNetwork: boolean
  /** How messages name a key. */
  nameOf(key: string): string
  /** What is directly in a directory; nothing if it does not exist. */
  list(dir: string): Pending<Listing>
  /** Exactly `length` bytes, which lie inside the object, in a buffer that belongs to the caller. */
  read(object: StoredObject, position: number, length: number): Pending<Buffer>
  close(): void
}

export interface StoredObject {
  readonly key: string
  /** In bytes. */
  readonly size: number
  readonly mtimeMs: number
  /** Changes with the content. Undefined if the store has none. */
  readonly etag?: string | undefined
}

/** By name. */
export interface Listing {
  readonly objects: ReadonlyMap<string, StoredObject>
  readonly directories: ReadonlySet<string>
}

export const EMPTY_LISTING: Listing = { objects: new Map(), directories: new Set() }

/**
 * Returns the result of a call to a store, and blocks the thread until it is there. A request over the network is under way from the
 * moment of the call, so several can be made before the first is waited for. Other stores do their work only now.
 *
 * @throws StoreError, CorruptObjectError, and WouldBlock where blocking is not allowed
 */
export type Pending<T> = () => T

/** How many requests for small objects are made at once. */
export const REQUESTS_AT_ONCE = 16

export function keyIn(dir: string, name: string): string {
  return dir === '' ? name : `${dir}/${name}`
}

export function splitKey(key: string): { readonly dir: string; readonly name: string } {
  const slash = key.lastIndexOf('/')
  return { dir: key.slice(0, Math.max(slash, 0)), name: key.slice(slash + 1) }
}

/** The credentials are valid, and do not allow it. */
export class AccessDeniedError extends StoreError {}

export function changedError(name: string): StoreError {
  return new StoreError(`${name} has changed while it was read`, {
    file: name,
    hint: 'run the command again when nothing writes there',
  })
}
