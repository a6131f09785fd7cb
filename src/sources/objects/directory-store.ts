import { closeSync, fstatSync, openSync, readdirSync, readSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { StoreError } from '../../base/errors.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { errorCodeOf, systemErrorReason } from '../../base/platform/system-errors.ts'
import {
  objectChangedError,
  EMPTY_LISTING,
  joinKey,
  type Listing,
  type PendingResult,
  type ObjectStore,
  type StoredObject,
} from './store.ts'

/**
 * Presents the files below a directory of the disk as the objects of a {@link ObjectStore}, so that a
 * copy of a bucket is read like the bucket. Symbolic links are followed.
 */
export class DirectoryStore implements ObjectStore {
  readonly isOverNetwork = false
  readonly #root: string

  constructor(root: string) {
    this.#root = root
  }

  nameOf(key: string): string {
    return join(this.#root, key)
  }

  list(dir: string): PendingResult<Listing> {
    return () => {
      const objects = new Map<string, StoredObject>()
      const directories = new Set<string>()
      try {
        for (const name of readdirSync(this.nameOf(dir))) {
          const object = this.#find(joinKey(dir, name))
          if (object === 'directory') directories.add(name)
          else if (object !== undefined) objects.set(name, object)
        }
      } catch (cause) {
        if (['ENOENT', 'ENOTDIR'].includes(errorCodeOf(cause) ?? '')) return EMPTY_LISTING
        throw this.#failure('list', dir, cause)
      }
      return { objects, directories }
    }
  }

  /**
   * Returns undefined for an entry that is neither a file nor a directory, such as a dangling link.
   */
  #find(key: string): StoredObject | 'directory' | undefined {
    try {
      const stats = statSync(this.nameOf(key))
      if (stats.isDirectory()) return 'directory'
      return stats.isFile() ? { key, size: stats.size, mtimeMs: stats.mtimeMs } : undefined
    } catch (error) {
      if (['ENOENT', 'ELOOP'].includes(errorCodeOf(error) ?? '')) return undefined
      throw error
    }
  }

  read(object: StoredObject, position: number, length: number): PendingResult<Buffer> {
    return () => {
      const path = this.nameOf(object.key)
      let fd: number | undefined
      try {
        fd = openSync(path, 'r')
        const bytes = unpooledBuffer(length)
        for (let done = 0, count = -1; done < length && count !== 0; done += count) {
          count = readSync(fd, bytes, done, length - done, position + done)
        }
        const { size, mtimeMs } = fstatSync(fd)
        if (size === object.size && mtimeMs === object.mtimeMs) return bytes
      } catch (cause) {
        throw this.#failure('read', object.key, cause)
      } finally {
        if (fd !== undefined) closeSync(fd)
      }
      throw objectChangedError(path)
    }
  }

  #failure(action: string, key: string, cause: unknown): StoreError {
    const file = this.nameOf(key)
    return new StoreError(`cannot ${action} ${file}: ${systemErrorReason(cause)}`, { file, cause })
  }

  close(): void {
    // No file stays open between two calls.
  }
}
