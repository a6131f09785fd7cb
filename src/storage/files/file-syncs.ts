/**
 * The one owner of a failed sync. After one, Linux keeps the bytes in its cache, marks them clean, and lets the next sync
 * succeed without them. Every later reader, in this process or another, would take them for durable.
 *
 * So the bytes are written again before anybody learns of the failure. A sync that succeeds later then covers them.
 * The failure is reported all the same, and the open file takes no more writes: the cache may have dropped some of the
 * bytes meanwhile, which only the checksums of a recovery can show.
 */
import * as fs from 'node:fs'
import { promisify } from 'node:util'
import { StorageIoError } from '../../base/errors.ts'
import type { OpenFile } from './file-system.ts'
import { type SyncError, syncError } from './io-errors.ts'

const fsync = promisify(fs.fsync)

type SyncedFile = Required<Pick<OpenFile, 'path' | 'fd' | 'inode' | 'hold' | 'writeAgain'>>

/** The inodes of files that could not be written again. Their next sync, on whichever descriptor, must do that first. */
const UNWRITTEN = new Set<number | undefined>()

/** The syncs of one descriptor. They never overlap, because Linux reports a failed write to only one of them. */
export class FileSyncs {
  readonly #file: SyncedFile
  /** The first byte that may not be on the disk. At first that is any byte, because others may have written it. */
  #unsyncedFrom = 0
  /** The first byte that has changed since the sync in the background began. */
  #changedFrom = Infinity
  #failure: SyncError | undefined
  #running: Promise<void> | undefined
  /** The sync that follows the running one. All who ask meanwhile share it. */
  #next: Promise<void> | undefined
  /** A second descriptor, for a caller who cannot wait for the running sync. It learns of the same failures. */
  #spare: number | undefined

  constructor(file: SyncedFile) {
    this.#file = file
  }

  /** Throws the failure of an earlier sync. */
  ensureSound(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  changed(position: number): void {
    if (position < this.#unsyncedFrom) this.#unsyncedFrom = position
    if (position < this.#changedFrom) this.#changedFrom = position
  }

  /** After a failure it still syncs, so that a truncation becomes durable, and then throws that failure. */
  sync(): void {
    this.#syncAtOnce()
    this.ensureSound()
  }

  /** The second try is for the bytes that were written again. If it fails too, they wait in the cache for the next. */
  #syncAtOnce(): void {
    // A busy disk takes its time also for a sync that has nothing to do.
    for (let tries = 0; tries < 2 && this.#unsyncedFrom !== Infinity; tries++) {
      try {
        if (UNWRITTEN.has(this.#file.inode)) this.#writeAgain(0)
        fs.fsyncSync(this.#spare ?? this.#file.fd)
        this.#unsyncedFrom = this.#changedFrom = Infinity
      } catch (error) {
        this.#fail(error, this.#unsyncedFrom)
      }
    }
  }

  /** {@link sync} in another thread. The file may be closed meanwhile. */
  async syncAhead(): Promise<void> {
    if (this.#running === undefined) await this.#begin()
    else if (this.#changedFrom === Infinity) await this.#running
    else await (this.#next ??= this.#follow(this.#running))
    this.ensureSound()
  }

  async #follow(running: Promise<void>): Promise<void> {
    const release = this.#file.hold()
    await running
    this.#next = undefined
    await (this.#running ?? this.#begin())
    release()
  }

  /** Never rejects. */
  #begin(): Promise<void> | undefined {
    if (this.#unsyncedFrom === Infinity || this.#failure !== undefined) return undefined
    // The spare must be older than the sync, because a new descriptor learns nothing of a failure that was reported.
    const spare = (this.#spare = openSpare(this.#file.fd))
    if (spare === undefined && reportsToEachDescriptor()) return void this.#syncAtOnce()
    const release = this.#file.hold()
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
        if (UNWRITTEN.has(this.#file.inode)) this.#writeAgain(0)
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
      if (!UNWRITTEN.has(this.#file.inode)) this.#writeAgain(from)
    } catch (second) {
      if (!(second instanceof StorageIoError)) throw second
    }
  }

  #writeAgain(from: number): void {
    UNWRITTEN.add(this.#file.inode)
    this.#file.writeAgain(from)
    UNWRITTEN.delete(this.#file.inode)
  }
}

/**
 * Syncs a directory. Names cannot be written again, and a file system that has lost some takes no further change. So a
 * failure is followed by a second try, for the next writer, who finds the names and has no reason to sync them.
 */
export function syncNames(dir: string, fd: number): void {
  try {
    fs.fsyncSync(fd)
  } catch (error) {
    try {
      fs.fsyncSync(fd)
    } catch {
      // The caller is to see the first failure.
    }
    throw syncError('sync directory', dir, error)
  }
}

/** {@link syncNames} in another thread. */
export function syncNamesAside(dir: string, fd: number): Promise<void> {
  return fsync(fd).catch(async (error: unknown) => {
    await fsync(fd).catch(() => undefined)
    throw syncError('sync directory', dir, error)
  })
}

/** On other systems a second descriptor would not help. */
function reportsToEachDescriptor(): boolean {
  return process.platform === 'linux'
}

/** Undefined if the process has no descriptor left. The file may have been renamed, so its path is not used. */
function openSpare(fd: number): number | undefined {
  if (!reportsToEachDescriptor()) return undefined
  try {
    return fs.openSync(`/proc/self/fd/${fd}`, 'r')
  } catch {
    return undefined
  }
}
