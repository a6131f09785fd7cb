import { sep } from 'node:path'
import { type FileSystem, PARTITION_LOCK_NAME } from '../../storage/index.ts'
import type { CachedStore } from './cached-store.ts'
import { type Mounted, ReadOnlyMount } from './read-only-mount.ts'
import { AccessDeniedError, EMPTY_LISTING, type Listing, splitKey } from './store.ts'

/**
 * The size up to which an index is fetched in a single request. A lookup reads all over an index,
 * so one request is cheaper than several.
 */
const MAX_WHOLE_INDEX_BYTES = 4 * 1024 * 1024

/**
 * Presents the objects of a store, such as an S3 bucket or an archive, as read-only files below a
 * path.
 */
export class StoreMount extends ReadOnlyMount {
  /** The absolute path at which the store is mounted. */
  readonly root: string
  readonly store: CachedStore
  /** The keys of the directories that the user named. */
  readonly #named = new Set<string>()

  constructor(below: FileSystem, root: string, store: CachedStore) {
    super(below)
    this.root = root
    this.store = store
  }

  /** Returns the key for an absolute path, or undefined if the path is outside the mount. */
  keyOf(path: string): string | undefined {
    if (path === this.root) return ''
    if (!path.startsWith(this.root + sep)) return undefined
    return path.slice(this.root.length + 1).replaceAll(sep, '/')
  }

  /**
   * Registers a key that the user named, and lists it at once, so that a bucket that cannot be read
   * fails here.
   */
  addNamed(key: string): void {
    const { objects, directories } = this.store.list(key)
    if (objects.size + directories.size > 0) this.#named.add(key)
  }

  protected find(path: string): Mounted {
    const key = this.keyOf(path)
    if (key === undefined) return 'below'
    const { dir, name } = splitKey(key)
    // The root, a named directory and its ancestors exist without a listing of their parent, which
    // the credentials may not allow.
    const isKnown = key === '' || [...this.#named].some((named) => isWithin(named, key))
    if (isKnown || this.#list(dir).directories.has(name)) {
      return { kind: 'directory', names: () => namesOf(this.#list(key)) }
    }
    const object = this.#list(dir).objects.get(name)
    if (object === undefined || isLock(name)) return 'absent'
    return {
      kind: 'file',
      size: () => object.size,
      mtimeMs: object.mtimeMs,
      open: () => {
        const reader = this.store.open(object)
        if (name.endsWith('index') && object.size <= MAX_WHOLE_INDEX_BYTES) reader.prefetch()
        return reader
      },
    }
  }

  /**
   * Lists a directory, and treats it as empty if access is denied outside the named directories.
   * Commands also look above and beside those, which credentials for a single prefix do not allow.
   */
  #list(dir: string): Listing {
    try {
      return this.store.list(dir)
    } catch (error) {
      const isNeeded = [...this.#named].some((named) => isWithin(dir, named))
      if (error instanceof AccessDeniedError && !isNeeded) return EMPTY_LISTING
      throw error
    }
  }
}

function isWithin(key: string, dir: string): boolean {
  return dir === '' || key === dir || key.startsWith(`${dir}/`)
}

function namesOf({ objects, directories }: Listing): string[] {
  return [...directories, ...objects.keys()].filter((name) => !isLock(name))
}

/**
 * Whether a name is that of a lock file, which is hidden. In a backup of a running broker it locks
 * nothing, and would make the backup appear to be in use.
 */
function isLock(name: string): boolean {
  return name === PARTITION_LOCK_NAME
}
