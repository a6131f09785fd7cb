/**
 * The file system through which a `LogManager` uses the files of its logs. Besides sharing
 * descriptors, it keeps slow disk work off the event loop: it hands writes to a writer thread,
 * syncs growing files early, frees large removed files in the background, and can replace many
 * syncs by one sync of the disk.
 */
import { StorageIoError } from '../../base/errors.ts'
import type { FileExtent } from '../../base/platform/file-holes.ts'
import { renamesOpenFiles } from '../../base/platform/system.ts'
import { performance, setImmediate } from '../../base/platform/timers.ts'
import { DeferredSyncs } from './deferred-syncs.ts'
import type { FileSystem, DirEntries, OpenFile, OpenMode } from './file-system.ts'
import { replaceFileInBackground, syncInBackground, tryOpen } from './file-operations.ts'
import { ForwardingFileSystem } from './forwarding.ts'
import { isOutOfDescriptors, tryChange } from './io-errors.ts'
import { replacesAnother } from './names.ts'
import type { WriteJob, BackgroundWriter } from './background-writer.ts'
import { WriterThread } from './writer-thread.ts'

/**
 * The share of the open descriptors that is evicted at once, so that one search for unused files
 * pays for several openings.
 */
const EVICTED_SHARE = 1 / 16
/**
 * The number of syncs that {@link DescriptorPool.withDeferredSyncs} still makes one by one. Each
 * takes some milliseconds, so together they take no longer than one sync of a busy disk.
 */
const SYNCED_AT_ONCE = 100
/**
 * The unsynced bytes after which a file is synced in the background. The rest that is left for its
 * next sync then takes a few hundredths of a second.
 */
const EARLY_SYNC_BYTES = 32 * 1024 * 1024
/**
 * The size from which a removed file is always freed in the background. The disk frees a smaller
 * file in some milliseconds.
 */
const LARGE_FILE_BYTES = 16 * 1024 * 1024
/**
 * The size from which a removed file is freed in the background if few others wait. Twenty larger
 * files, which compaction removes in one step, add up to a stall.
 */
const SMALL_FILE_BYTES = 1024 * 1024
/** While this many removed files wait to be freed, only those of `LARGE_FILE_BYTES` join them. */
const MAX_FREEING = 64
/** The most descriptors that are closed in one turn of the event loop. Each takes 10 to 20 µs. */
const CLOSED_AT_ONCE = 200
/**
 * The most writes that the writer thread has at a time. Each pins a descriptor, so they are also
 * limited to an eighth of the pool.
 */
const MAX_WRITES_AHEAD = 64

interface PoolOptions {
  readonly writer?: BackgroundWriter | undefined
  /** The unsynced bytes after which a file is synced in the background. */
  readonly earlySyncBytes?: number
}

/**
 * Wraps a file system so that its open files share a limited number of descriptors. A file stays
 * open for its user. If the pool evicts its descriptor, it gets a new one when it is used next.
 * Thousands of partitions can thus be open in a process that may have only a few hundred files
 * open.
 *
 * Data that was written and not synced is safe meanwhile: a sync on a new descriptor covers the
 * whole file, and Linux reports a failed write to the next descriptor that syncs.
 */
export class DescriptorPool extends ForwardingFileSystem {
  readonly writer: BackgroundWriter
  readonly #maxOpen: number
  readonly #earlySyncBytes: number
  /** The files that have a descriptor, with the next candidates for eviction first. */
  readonly #open = new Set<PooledFile>()
  /**
   * All files that were not closed, by path. A rename must update their paths, so that they can be
   * reopened.
   */
  readonly #byPath = new Map<string, PooledFile[]>()
  /** The number of syncs that were requested inside {@link withDeferredSyncs}. */
  #syncCount = 0
  #isDeferringSyncs = false
  #isSyncingAhead = false
  #freesAtOnce = false
  /**
   * How many more descriptors may be closed synchronously. The others wait in `#unclosed`. See
   * {@link closeInTurns}.
   */
  #closesLeft = Infinity
  readonly #unclosed: OpenFile[] = []
  /** The chain of background closes that free the space of removed files, one after the other. */
  #freeing = Promise.resolve()
  #freeingCount = 0
  readonly #deferred = new DeferredSyncs(this)

  constructor(below: FileSystem, maxOpen: number, options: PoolOptions = {}) {
    super(below)
    const { writer, earlySyncBytes = EARLY_SYNC_BYTES } = options
    this.#earlySyncBytes = earlySyncBytes
    this.writer = writer ?? new WriterThread(Math.min(MAX_WRITES_AHEAD, Math.ceil(maxOpen / 8)))
    this.#maxOpen = maxOpen
  }

  /** How many files have a descriptor now. */
  get openCount(): number {
    return this.#open.size
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const file = new PooledFile(this, path, mode, this.openBelow(path, mode))
    this.#open.add(file)
    this.#byPath.set(path, [...(this.#byPath.get(path) ?? []), file])
    return file
  }

  /** Opens a file of the wrapped file system, after evicting descriptors if the pool is full. */
  openBelow(path: string, mode: OpenMode): OpenFile {
    this.#closeUnclosed(1)
    if (this.#open.size >= this.#maxOpen) this.#evict()
    return this.#withDescriptor(() => super.open(path, mode))
  }

  /** Records that a file whose descriptor was evicted has a new one. */
  reopened(file: PooledFile): void {
    this.#open.add(file)
  }

  /**
   * Removes a closed file from the pool.
   * @param below the file's descriptor, or undefined if that was evicted
   */
  close(file: PooledFile, below: OpenFile | undefined): void {
    this.#open.delete(file)
    const others = (this.#byPath.get(file.path) ?? []).filter((other) => other !== file)
    if (others.length === 0) this.#byPath.delete(file.path)
    else this.#byPath.set(file.path, others)
    if (below === undefined) return
    if (this.#closesLeft-- > 0) below.close()
    else if (this.#unclosed.push(below) === 1) setImmediate(this.#closeNext)
  }

  /**
   * Runs `work`, which abandons a log. If the log has thousands of files, most of their descriptors
   * are closed in later turns of the event loop, or earlier if the pool needs them.
   */
  closeInTurns(work: () => void): void {
    // The directory may be renamed next, so closes are postponed only on systems that can rename
    // open files.
    if (renamesOpenFiles()) this.#closesLeft = CLOSED_AT_ONCE
    try {
      work()
    } finally {
      this.#closesLeft = Infinity
    }
  }

  readonly #closeNext = (): void => {
    this.#closeUnclosed(CLOSED_AT_ONCE)
    if (this.#unclosed.length > 0) setImmediate(this.#closeNext)
  }

  /** Closes up to `most` of the descriptors whose close was postponed, and returns their number. */
  #closeUnclosed(most: number): number {
    const files = this.#unclosed.splice(-most)
    for (const file of files) {
      try {
        file.close()
      } catch {
        // The file's log was abandoned, and the system frees a descriptor even if its close fails.
      }
    }
    return files.length
  }

  override readFile(path: string, maxBytes: number): Buffer {
    return this.#withDescriptor(() => super.readFile(path, maxBytes))
  }

  override list(dir: string, enough?: number): string[] {
    return this.#withDescriptor(() => super.list(dir, enough))
  }

  override entries(dir: string): DirEntries | undefined {
    return this.#withDescriptor(() => super.entries(dir))
  }

  override copy(from: string, to: string): void {
    this.#withDescriptor(() => super.copy(from, to))
  }

  override syncDirectory(dir: string): void {
    if (!this.#shouldDeferSync(dir)) this.#withDescriptor(() => super.syncDirectory(dir))
  }

  override syncDirectoryInBackground(dir: string): Promise<void> | undefined {
    return super.syncDirectoryInBackground(dir)?.catch((error: unknown) => {
      this.#makeRoomAfter(error)
      return super.syncDirectoryInBackground(dir)
    })
  }

  /**
   * Works as {@link replaceFileInBackground}, and tries again after evicting descriptors if the
   * process had none left.
   */
  replaceInBackground(
    path: string,
    pieces: readonly Uint8Array[],
    isWanted: () => boolean,
  ): Promise<boolean> {
    const replace = (): Promise<boolean> =>
      replaceFileInBackground(this.below, path, pieces, isWanted)
    return replace().catch((error: unknown) => {
      this.#makeRoomAfter(error)
      return isWanted() && replace()
    })
  }

  /**
   * Runs `work` for one of many logs. After the first `SYNCED_AT_ONCE` syncs of all such calls,
   * further syncs are left to {@link syncDisk}, if the system can sync a whole disk. Until then a
   * power loss can damage those files, in which case the caller must recover the logs.
   */
  withDeferredSyncs<T>(work: () => T): T {
    this.#isDeferringSyncs = true
    try {
      return work()
    } finally {
      this.#isDeferringSyncs = false
    }
  }

  /** Makes durable all files whose syncs {@link withDeferredSyncs} has skipped. */
  syncDisk(): void {
    this.#deferred.sync()
  }

  /** Returns whether the sync of a file is left to {@link syncDisk}, and records the file if so. */
  defersSync(path: string): boolean {
    const isDeferred = this.#shouldDeferSync(path)
    if (isDeferred) this.#deferred.add(path)
    return isDeferred
  }

  #shouldDeferSync(path: string): boolean {
    if (!this.#isDeferringSyncs || replacesAnother(path)) return false
    return ++this.#syncCount > SYNCED_AT_ONCE && this.#deferred.covers(path)
  }

  /**
   * Syncs a file in the background once it has enough unsynced bytes. Only one such sync runs at a
   * time, because the files share a disk. Nobody waits for it, and the file's next write or sync
   * throws its failure.
   */
  syncIfDue(file: PooledFile, unsyncedBytes: number): void {
    if (unsyncedBytes < this.#earlySyncBytes || this.#isSyncingAhead) return
    this.#isSyncingAhead = true
    const ended = (): void => void (this.#isSyncingAhead = false)
    this.writer.noteSync(file.syncAhead().then(ended, ended))
  }

  /**
   * Removes the name at once. The blocks of a large file are freed in the background: the file is
   * kept open while its name is removed, and then closed in another thread.
   */
  override remove(path: string): void {
    const file = this.#freesAtOnce ? undefined : this.#openLarge(path)
    try {
      super.remove(path)
    } finally {
      if (file?.closeInBackground === undefined) file?.close()
      else {
        const free = file.closeInBackground.bind(file)
        // A failed close is ignored, because the file's name is gone in any case.
        const freed = (): void => void this.#freeingCount--
        this.#freeingCount++
        this.#freeing = this.#freeing.then(free).then(freed, freed)
      }
    }
  }

  #openLarge(path: string): OpenFile | undefined {
    const stat = super.stat(path)
    // Each file that waits to be freed uses a descriptor in addition to those of the pool.
    const leastBytes =
      this.#freeingCount < Math.min(MAX_FREEING, this.#maxOpen / 8)
        ? SMALL_FILE_BYTES
        : LARGE_FILE_BYTES
    const isLarge = stat?.isFile === true && (stat.allocatedBytes ?? stat.size) >= leastBytes
    // A file that cannot be opened is still removed, and freed synchronously.
    return isLarge ? tryOpen(this.below, path) : undefined
  }

  /** Runs `work` so that the files that it removes have freed their space when it returns. */
  freeAtOnce<T>(work: () => T): T {
    this.#closeUnclosed(Infinity)
    this.#freesAtOnce = true
    try {
      return work()
    } finally {
      this.#freesAtOnce = false
    }
  }

  override rename(from: string, to: string): void {
    super.rename(from, to)
    const moved = this.#byPath.get(from)
    if (moved === undefined) return
    this.#byPath.delete(from)
    for (const file of moved) file.path = to
    this.#byPath.set(to, [...(this.#byPath.get(to) ?? []), ...moved])
  }

  /**
   * Runs `work`, and again after evicting descriptors if the system had none left. Other code in
   * the process uses descriptors too.
   */
  #withDescriptor<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      this.#makeRoomAfter(error)
      return work()
    }
  }

  /**
   * Evicts descriptors if the error says that there are none left. Throws the error if it is
   * another, or nothing could be evicted.
   */
  #makeRoomAfter(error: unknown): void {
    if (!isOutOfDescriptors(error) || this.#evict() === 0) throw error
  }

  /**
   * Frees some descriptors, and returns their number. It prefers those whose close was postponed.
   * Otherwise it uses the second-chance algorithm, and evicts files that were not used since it
   * last visited them.
   */
  #evict(): number {
    if (this.#unclosed.length > 0) return this.#closeUnclosed(CLOSED_AT_ONCE)
    const wanted = Math.max(1, Math.floor(this.#open.size * EVICTED_SHARE))
    let visitsLeft = this.#open.size * 2
    let count = 0
    // A file that is added to the end of the set is visited again in this loop.
    for (const file of this.#open) {
      if (count === wanted || visitsLeft-- === 0) break
      this.#open.delete(file)
      if (file.evict()) count++
      else this.#open.add(file)
    }
    return count
  }
}

/**
 * An open file of a {@link DescriptorPool}, which reopens its path whenever its descriptor was
 * evicted.
 */
class PooledFile implements OpenFile {
  path: string
  readonly #pool: DescriptorPool
  readonly #mode: OpenMode
  readonly #inode: number | undefined
  readonly openedSize: number | undefined
  readonly writer: BackgroundWriter | undefined
  syncing: Promise<void> | undefined
  /** The descriptor. It is undefined while it is evicted. */
  #file: OpenFile | undefined
  #wasUsed = true
  /**
   * The number of pins, which prevent an eviction. A sync that fails never releases its pin,
   * because a new descriptor would not know of the failure.
   */
  #pinCount = 0
  #isClosed = false
  #unsyncedBytes = 0
  /** The number of changes of the file. It begins at 1, so that the first sync is never skipped. */
  #changes = 1
  /**
   * The value of `#changes` that the last background sync has covered. A new descriptor would not
   * know that those changes are synced.
   */
  #syncedChanges = 0
  /**
   * The error with which closing the evicted descriptor has failed. It is thrown at the next use,
   * because a new descriptor may not report it.
   */
  #failure: unknown
  /** The write that {@link writeAhead} has begun, and that `write` has not confirmed yet. */
  #writtenAhead:
    | { readonly bytes: Uint8Array; readonly position: number; readonly job: WriteJob }
    | undefined

  constructor(pool: DescriptorPool, path: string, mode: OpenMode, file: OpenFile) {
    this.#pool = pool
    this.path = path
    this.#mode = mode === 'read' ? 'read' : 'read-write'
    this.#file = file
    this.#inode = file.inode
    this.writer = file.markWritten && pool.writer
    this.openedSize = file.openedSize
  }

  get inode(): number | undefined {
    return this.#inode
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /**
   * Evicts the descriptor. Returns false instead if the file was used since the last call, or is
   * pinned.
   */
  evict(): boolean {
    if (this.#wasUsed || this.#pinCount > 0) {
      this.#wasUsed = false
      return false
    }
    const file = this.#file
    this.#file = undefined
    try {
      file?.close()
    } catch (error) {
      this.#failure = error
    }
    return true
  }

  /**
   * Returns the descriptor, after reopening the file if it was evicted, and protects it from the
   * next eviction.
   */
  #use(): OpenFile {
    this.#wasUsed = true
    return this.#file ?? this.#reopen()
  }

  /**
   * Works as `#use` before a write or a truncation. It also discards an unconfirmed write, and
   * counts the change.
   */
  #change(): OpenFile {
    this.discardWriteAhead()
    this.#changes++
    return this.#use()
  }

  #reopen(): OpenFile {
    const { path } = this
    if (this.#failure !== undefined) throw this.#failure as Error
    if (this.#isClosed) {
      throw new StorageIoError(`cannot use ${path}: the file is closed`, { file: path })
    }
    const file = this.#pool.openBelow(path, this.#mode)
    if (file.inode !== this.#inode) {
      file.close()
      throw new StorageIoError(`another file has taken the place of ${path}`, {
        file: path,
        hint: 'Another process is changing the directory. Stop it, and then restart.',
      })
    }
    this.#file = file
    this.#pool.reopened(this)
    return file
  }

  get fd(): number {
    return this.#use().fd
  }

  read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    return this.#use().read(target, targetStart, length, position)
  }

  dataRanges(range: FileExtent): readonly FileExtent[] {
    return this.#use().dataRanges?.(range) ?? [range]
  }

  prefetch(position: number, length: number): Promise<void> | undefined {
    return this.#use().prefetch?.(position, length)
  }

  write(bytes: Uint8Array, position: number): void {
    const ahead = this.#writtenAhead
    if (ahead?.bytes === bytes && ahead.position === position && ahead.job.stop() === 'written') {
      // The writer thread has written the bytes already. If the descriptor was evicted since, its
      // successor counts as written to anyway.
      this.#file?.markWritten?.(position)
      this.#writtenAhead = undefined
      this.#changes++
    } else {
      const startMs = performance.now()
      this.#change().write(bytes, position)
      this.#pool.writer.noteWrite(performance.now() - startMs)
    }
    this.#written(bytes.length)
  }

  writeAhead(bytes: Uint8Array, position: number): Promise<void> {
    this.discardWriteAhead()
    const job = this.#pool.writer.write(bytes, position, () => ({
      fd: this.fd,
      release: this.pin(),
    }))
    this.#writtenAhead = { bytes, position, job }
    return job.done
  }

  /**
   * Stops a write of {@link writeAhead} that `write` has not confirmed, and truncates the bytes
   * that it may have written. If the truncation fails, the next change of the file tries it again.
   */
  discardWriteAhead(): void {
    if (this.#writtenAhead === undefined) return
    if (this.#writtenAhead.job.stop() !== 'not begun') {
      this.#changes++
      this.#use().truncate(this.#writtenAhead.position)
    }
    this.#writtenAhead = undefined
  }

  writev(buffers: readonly Uint8Array[], position: number): void {
    this.#change().writev(buffers, position)
    for (const { length } of buffers) this.#written(length)
  }

  writeAgain(from: number): void {
    this.#change().writeAgain?.(from)
  }

  #written(bytes: number): void {
    this.#unsyncedBytes += bytes
    if (this.#file?.syncAhead !== undefined) this.#pool.syncIfDue(this, this.#unsyncedBytes)
  }

  /** Syncs the file in another thread, and sets `syncing` until that has ended. */
  syncAhead(): Promise<void> {
    const synced = this.#syncPinned()
    const ended = (): void => {
      if (this.syncing === syncing) this.syncing = undefined
    }
    const syncing = (this.syncing = synced.then(ended, ended))
    return synced
  }

  async #syncPinned(): Promise<void> {
    const changes = this.#changes
    if (changes === this.#syncedChanges) return
    const file = this.#use()
    this.#unsyncedBytes = 0
    this.#pinCount++
    await syncInBackground(file)
    this.#pinCount--
    this.#syncedChanges = changes
  }

  truncate(length: number): void {
    this.#change().truncate(length)
  }

  sync(): void {
    this.#unsyncedBytes = 0
    if (this.#changes === this.#syncedChanges || this.#pool.defersSync(this.path)) return
    const file = this.#use()
    this.#pinCount++
    file.sync()
    this.#pinCount--
  }

  size(): number {
    this.discardWriteAhead()
    return this.#use().size()
  }

  isUntouched(bytes: number): boolean {
    return this.#file?.isUntouched?.(bytes) === true
  }

  pin(): () => void {
    const release = this.#use().pin?.()
    this.#pinCount++
    let isPinned = true
    return () => {
      if (isPinned) this.#pinCount--
      isPinned = false
      release?.()
    }
  }

  close(): void {
    if (this.#isClosed) return
    // Only an abandoned log closes a file with an unconfirmed write. If the truncation fails, that
    // log's recovery checks the bytes that stay.
    tryChange(() => this.discardWriteAhead())
    this.#writtenAhead = undefined
    this.#isClosed = true
    this.#pool.close(this, this.#file)
  }
}
