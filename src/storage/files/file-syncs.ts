/**
 * Makes every fsync of the real disk, and is the only place that handles a failed one. After a
 * failed sync, Linux keeps the bytes in its cache, marks them clean, and lets the next sync succeed
 * without them. Every later reader, in this process or another, would take them for durable.
 *
 * The bytes are therefore written again before the failure is reported, so that a later successful
 * sync covers them. The failure is reported all the same, and the open file accepts no more writes:
 * the cache may have dropped some of the bytes meanwhile, which only the checksums of a recovery
 * can show.
 */
import * as fs from 'node:fs'
import { promisify } from 'node:util'
import { StorageIoError } from '../../base/errors.ts'
import type { OpenFile } from './file-system.ts'
import { type SyncError, syncError } from './io-errors.ts'

const fsync = promisify(fs.fsync)

type SyncedFile = Required<Pick<OpenFile, 'path' | 'fd' | 'inode' | 'pin' | 'writeAgain'>>

/**
 * The inodes of the files that could not be written again after a failed sync. Their next sync, on
 * whichever descriptor, must rewrite them first.
 */
const INODES_TO_REWRITE = new Set<number | undefined>()

/**
 * Makes the syncs of one descriptor. They never overlap on it, because Linux would report a failed
 * write to only one of them.
 */
export class FileSyncs {
  readonly #file: SyncedFile
  /**
   * The position of the first byte that may not be on the disk, or Infinity if all are. It begins
   * at 0, because another process may have written the file without a sync.
   */
  #unsyncedFrom = 0
  /**
   * The position of the first byte that has changed since the background sync began, or Infinity if
   * none has.
   */
  #changedFrom = Infinity
  #failure: SyncError | undefined
  #running: Promise<void> | undefined
  /** The sync that will follow the running one. All callers that arrive meanwhile share it. */
  #next: Promise<void> | undefined
  /**
   * A second descriptor of the file, for a synchronous caller that cannot wait for the running
   * background sync. Linux reports each failure to both descriptors.
   */
  #spare: number | undefined

  constructor(file: SyncedFile) {
    this.#file = file
  }

  /** Throws the failure of an earlier sync, if there was one. */
  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Records that the file is being written or truncated at a position. */
  changed(position: number): void {
    if (position < this.#unsyncedFrom) this.#unsyncedFrom = position
    if (position < this.#changedFrom) this.#changedFrom = position
  }

  /**
   * Syncs the file. After an earlier failure it still syncs, so that a truncation becomes durable,
   * and then throws that failure.
   */
  sync(): void {
    this.#syncAtOnce()
    this.throwIfFailed()
  }

  /**
   * Syncs on the calling thread, and records a failure instead of throwing it. The second try is
   * for the bytes that were written again. If it fails too, they stay dirty in the cache for the
   * next sync.
   */
  #syncAtOnce(): void {
    // A file without unsynced bytes is skipped, because a busy disk is slow even for a sync that
    // has nothing to do.
    for (let tries = 0; tries < 2 && this.#unsyncedFrom !== Infinity; tries++) {
      try {
        if (INODES_TO_REWRITE.has(this.#file.inode)) this.#writeAgain(0)
        fs.fsyncSync(this.#spare ?? this.#file.fd)
        this.#unsyncedFrom = this.#changedFrom = Infinity
      } catch (error) {
        this.#fail(error, this.#unsyncedFrom)
      }
    }
  }

  /** Works as {@link sync} in another thread. The file may be closed meanwhile. */
  async syncAhead(): Promise<void> {
    // A running sync covers this call only if the file has not changed since it began. Otherwise
    // another sync must follow it.
    if (this.#running === undefined) await this.#begin()
    else if (this.#changedFrom === Infinity) await this.#running
    else await (this.#next ??= this.#follow(this.#running))
    this.throwIfFailed()
  }

  async #follow(running: Promise<void>): Promise<void> {
    const release = this.#file.pin()
    await running
    this.#next = undefined
    await (this.#running ?? this.#begin())
    release()
  }

  /**
   * Begins a background sync if one is needed. The promise never rejects, because a failure is
   * recorded in `#failure`.
   */
  #begin(): Promise<void> | undefined {
    if (this.#unsyncedFrom === Infinity || this.#failure !== undefined) return undefined
    // The spare descriptor must be opened before the sync, because a new descriptor is not told of
    // a failure that was already reported.
    const spare = (this.#spare = openSpare(this.#file.fd))
    // Without a spare descriptor, a synchronous sync could overlap this one and miss its failure,
    // so the file is synced on this thread.
    if (spare === undefined && reportsToEachDescriptor()) return void this.#syncAtOnce()
    const release = this.#file.pin()
    this.#running = this.#syncInThread().then(() => {
      this.#running = this.#spare = undefined
      if (spare !== undefined) fs.closeSync(spare)
      release()
    })
    return this.#running
  }

  async #syncInThread(): Promise<void> {
    for (let tries = 0; tries < 2; tries++) {
      const from = this.#unsyncedFrom
      try {
        if (INODES_TO_REWRITE.has(this.#file.inode)) this.#writeAgain(0)
        this.#changedFrom = Infinity
        await fsync(this.#file.fd)
        this.#unsyncedFrom = this.#changedFrom
        return
      } catch (error) {
        this.#fail(error, from)
      }
    }
  }

  #fail(error: unknown, from: number): void {
    this.#failure ??= syncError('sync', this.#file.path, error)
    try {
      if (!INODES_TO_REWRITE.has(this.#file.inode)) this.#writeAgain(from)
    } catch (second) {
      if (!(second instanceof StorageIoError)) throw second
    }
  }

  #writeAgain(from: number): void {
    // The inode stays in the set if the rewrite throws.
    INODES_TO_REWRITE.add(this.#file.inode)
    this.#file.writeAgain(from)
    INODES_TO_REWRITE.delete(this.#file.inode)
  }
}

/**
 * Syncs a directory. Its entries cannot be written again, and a file system that has lost some
 * accepts no further change. After a failure the sync is therefore only tried a second time, for
 * the sake of the next writer, which will find the entries and have no reason to sync them. The
 * first failure is thrown in any case.
 */
export function syncDirectoryFd(dir: string, fd: number): void {
  try {
    fs.fsyncSync(fd)
  } catch (error) {
    try {
      fs.fsyncSync(fd)
    } catch {
      // The caller must see the first failure.
    }
    throw syncError('sync directory', dir, error)
  }
}

/** Works as {@link syncDirectoryFd} in another thread. */
export function syncDirectoryFdInBackground(dir: string, fd: number): Promise<void> {
  return fsync(fd).catch(async (error: unknown) => {
    await fsync(fd).catch(() => undefined)
    throw syncError('sync directory', dir, error)
  })
}

/**
 * Whether the system reports a failed write to every open descriptor of the file. Elsewhere a
 * second descriptor would not help.
 */
function reportsToEachDescriptor(): boolean {
  return process.platform === 'linux'
}

/**
 * Opens a second descriptor of a file through `/proc`, because the file may have been renamed.
 * Returns undefined if that fails, as when the process has no descriptor left, or would not help.
 */
function openSpare(fd: number): number | undefined {
  if (!reportsToEachDescriptor()) return undefined
  try {
    return fs.openSync(`/proc/self/fd/${fd}`, 'r')
  } catch {
    return undefined
  }
}
