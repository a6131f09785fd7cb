import { sep } from 'node:path'
import { type FileSystem, PARTITION_LOCK_NAME } from '../../storage/index.ts'
import type { CachedStore } from './cached-store.ts'
import { type Mounted, ReadOnlyMount } from './read-only-mount.ts'
import { AccessDeniedError, EMPTY_LISTING, type Listing, splitKey } from './store.ts'

/** Indexes are searched all over, so one request for all of a small one is cheaper than several. */
const MAX_WHOLE_INDEX_BYTES = 4 * 1024 * 1024

/** Shows the objects of a store as the files below a path. */
export class StoreMount extends ReadOnlyMount {
  /** Absolute. */
  readonly root: string
  readonly store: CachedStore
  /** The directories that the user named. */
  readonly #named = new Set<string>()

  constructor(below: FileSystem, root: string, store: CachedStore) {
    super(below)
    this.root = root
    this.store = store
  }

  /** Undefined for an absolute path outside of the mount. */
  keyOf(path: string): string | undefined {
    if (path === this.root) return ''
    if (!path.startsWith(this.root + sep)) return undefined
    return path.slice(this.root.length + 1).replaceAll(sep, '/')
  }

  /** Lists what the user named, so that a bucket that cannot be read fails here. */
  name(key: string): void {
    const { objects, directories } = this.store.list(key)
    if (objects.size + directories.size > 0) this.#named.add(key)
  }

  protected find(path: string): Mounted {
    const key = this.keyOf(path)
    if (key === undefined) return 'below'
    const { dir, name } = splitKey(key)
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

  /** Commands also look above and beside what was named, which credentials for one prefix do not allow. */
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

/** The lock file in a backup of a running broker locks nothing, and would make the backup seem to be written right now. */
function isLock(name: string): boolean {
  return name === PARTITION_LOCK_NAME
}
