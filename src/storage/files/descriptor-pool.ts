import { StorageIoError } from '../../base/errors.ts'
import type { ByteRange } from '../../base/platform/file-holes.ts'
import { renamesOpenFiles } from '../../base/platform/system.ts'
import { performance, setImmediate } from '../../base/platform/timers.ts'
import { DeferredSyncs } from './deferred-syncs.ts'
import type { FileSystem, FolderEntries, OpenFile, OpenMode } from './file-system.ts'
import { replaceFileAside, syncAside, tryOpen } from './file-operations.ts'
import { ForwardingFileSystem } from './forwarding.ts'
import { isOutOfDescriptors, tryChange } from './io-errors.ts'
import { replacesAnother } from './names.ts'
import type { WriteJob, Writer } from './writer.ts'
import { WriterThread } from './writer-thread.ts'

/** How many descriptors are given up at once, as a part of all: each look for unused files pays for several openings. */
const GIVEN_UP_AT_ONCE = 1 / 16
/** Each takes some milliseconds: so many are no longer than one sync of a busy disk. */
const SYNCED_AT_ONCE = 100
/** After so many bytes a file is synced in the background: what is left for its next sync takes a few hundredths of a second. */
const EARLY_SYNC_BYTES = 32 * 1024 * 1024
/** The disk frees a smaller file in some milliseconds. */
const LARGE_FILE_BYTES = 16 * 1024 * 1024
/** Twenty larger ones, which compaction removes in one step, add up to a stall. */
const SMALL_FILE_BYTES = 1024 * 1024
/** While so many files wait to be freed, only large ones join them. */
const MAX_FREEING = 64
/** Each takes 10 to 20 µs. */
const CLOSED_AT_ONCE = 200
/** Writes that another thread has taken. Each holds a descriptor, so they are an eighth of all at most. */
const MAX_WRITES_AHEAD = 64

interface PoolOptions {
  readonly writer?: Writer | undefined
  /** A file that has grown by so many bytes is synced in the background. */
  readonly earlySyncBytes?: number
}

/**
 * Another file system whose files share a number of descriptors. A file stays open for who opened it; if others
 * need its descriptor, it gets a new one when it is used next. So thousands of partitions can be open in a process that may
 * have a few hundred files open.
 *
 * What was written and not synced is safe meanwhile: a sync on a new descriptor covers the whole file, and Linux
 * reports a failed write to the next descriptor that asks.
 */
export class DescriptorPool extends ForwardingFileSystem {
  readonly writer: Writer
  readonly #maxOpen: number
  readonly #earlySyncBytes: number
  /** Those with a descriptor, the ones that may lose it first at the beginning. */
  readonly #open = new Set<PooledFile>()
  /** All that were not closed, by path: a file that is renamed must be found again. */
  readonly #byPath = new Map<string, PooledFile[]>()
  /** Of calls of {@link syncLater}. */
  #syncs = 0
  #isSyncedLater = false
  #isSyncingAhead = false
  #freesAtOnce = false
  /** See {@link closeInTurns}. */
  #closesLeft = Infinity
  readonly #unclosed: OpenFile[] = []
  /** The files that were removed and are not freed yet, one after the other. */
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

  /** Opens a file of the other file system once there is a descriptor for it. */
  openBelow(path: string, mode: OpenMode): OpenFile {
    this.#closeUnclosed(1)
    if (this.#open.size >= this.#maxOpen) this.#giveUp()
    return this.#withDescriptor(() => super.open(path, mode))
  }

  reopened(file: PooledFile): void {
    this.#open.add(file)
  }

  /** @param below its descriptor, if it has one */
  close(file: PooledFile, below: OpenFile | undefined): void {
    this.#open.delete(file)
    const others = (this.#byPath.get(file.path) ?? []).filter((other) => other !== file)
    if (others.length === 0) this.#byPath.delete(file.path)
    else this.#byPath.set(file.path, others)
    if (below === undefined) return
    if (this.#closesLeft-- > 0) below.close()
    else if (this.#unclosed.push(below) === 1) setImmediate(this.#closeNext)
  }

  /** Gives up a log. If it has thousands of files, most descriptors are closed in later turns, or when they are needed. */
  closeInTurns(work: () => void): void {
    // The directory may be renamed next.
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

  /** @returns how many */
  #closeUnclosed(most: number): number {
    const files = this.#unclosed.splice(-most)
    for (const file of files) {
      try {
        file.close()
      } catch {
        // Its log was given up, and the system frees a descriptor in any case.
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

  override entries(dir: string): FolderEntries | undefined {
    return this.#withDescriptor(() => super.entries(dir))
  }

  override copy(from: string, to: string): void {
    this.#withDescriptor(() => super.copy(from, to))
  }

  override syncDirectory(dir: string): void {
    if (!this.#leavesSync(dir)) this.#withDescriptor(() => super.syncDirectory(dir))
  }

  override syncDirectoryAside(dir: string): Promise<void> | undefined {
    return super.syncDirectoryAside(dir)?.catch((error: unknown) => {
      this.#makeRoomAfter(error)
      return super.syncDirectoryAside(dir)
    })
  }

  /** {@link replaceFileAside} */
  replaceAside(
    path: string,
    pieces: readonly Uint8Array[],
    isWanted: () => boolean,
  ): Promise<boolean> {
    const replace = (): Promise<boolean> => replaceFileAside(this.below, path, pieces, isWanted)
    return replace().catch((error: unknown) => {
      this.#makeRoomAfter(error)
      return isWanted() && replace()
    })
  }

  /**
   * Does something for one of many logs. When it has synced some files, further ones are left to {@link syncDisk}, if the system can
   * sync a whole disk. Until then a power loss can damage them; the caller recovers the logs in that case.
   */
  syncLater<T>(work: () => T): T {
    this.#isSyncedLater = true
    try {
      return work()
    } finally {
      this.#isSyncedLater = false
    }
  }

  /** Makes durable what {@link syncLater} has left out. */
  syncDisk(): void {
    this.#deferred.sync()
  }

  /** Whether the sync of a file is left to {@link syncDisk}. */
  defersSync(path: string): boolean {
    const isLeft = this.#leavesSync(path)
    if (isLeft) this.#deferred.add(path)
    return isLeft
  }

  #leavesSync(path: string): boolean {
    if (!this.#isSyncedLater || replacesAnother(path)) return false
    return ++this.#syncs > SYNCED_AT_ONCE && this.#deferred.takes(path)
  }

  /**
   * Syncs a file that has grown in the background, unless another has its turn: they share a disk. Nobody waits for
   * that, and the file's next write or sync throws its failure.
   */
  syncIfDue(file: PooledFile, unsyncedBytes: number): void {
    if (unsyncedBytes < this.#earlySyncBytes || this.#isSyncingAhead) return
    this.#isSyncingAhead = true
    const ended = (): void => void (this.#isSyncingAhead = false)
    this.writer.noteSync(file.syncAhead().then(ended, ended))
  }

  /** Its name goes at once; what a large file has on the disk is freed in the background, where nobody waits for it. */
  override remove(path: string): void {
    const file = this.#freesAtOnce ? undefined : this.#openLarge(path)
    try {
      super.remove(path)
    } finally {
      if (file?.closeAside === undefined) file?.close()
      else {
        const free = file.closeAside.bind(file)
        // The file is gone for everybody, whatever the disk says.
        const freed = (): void => void this.#freeingCount--
        this.#freeingCount++
        this.#freeing = this.#freeing.then(free).then(freed, freed)
      }
    }
  }

  #openLarge(path: string): OpenFile | undefined {
    const stat = super.stat(path)
    // Each holds a descriptor beside those of the pool.
    const leastBytes =
      this.#freeingCount < Math.min(MAX_FREEING, this.#maxOpen / 8)
        ? SMALL_FILE_BYTES
        : LARGE_FILE_BYTES
    const isLarge = stat?.isFile === true && (stat.allocatedBytes ?? stat.size) >= leastBytes
    // One that cannot be opened can be removed all the same.
    return isLarge ? tryOpen(this.below, path) : undefined
  }

  /** Does something that has to make space on the disk before it returns. */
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

  /** Others in the process use descriptors, too: if the system has none left, files give up theirs. */
  #withDescriptor<T>(work: () => T): T {
    try {
      return work()
    } catch (error) {
      this.#makeRoomAfter(error)
      return work()
    }
  }

  /** @throws the error, unless descriptors were lacking and some are free now */
  #makeRoomAfter(error: unknown): void {
    if (!isOutOfDescriptors(error) || this.#giveUp() === 0) throw error
  }

  /** Takes descriptors from files that were not used since they were last looked at. @returns how many */
  #giveUp(): number {
    if (this.#unclosed.length > 0) return this.#closeUnclosed(CLOSED_AT_ONCE)
    const wanted = Math.max(1, Math.floor(this.#open.size * GIVEN_UP_AT_ONCE))
    let looksLeft = this.#open.size * 2
    let count = 0
    // Files that are put to the end come again.
    for (const file of this.#open) {
      if (count === wanted || looksLeft-- === 0) break
      this.#open.delete(file)
      if (file.giveUp()) count++
      else this.#open.add(file)
    }
    return count
  }
}

class PooledFile implements OpenFile {
  path: string
  readonly #pool: DescriptorPool
  readonly #mode: OpenMode
  readonly #inode: number | undefined
  readonly openedSize: number | undefined
  readonly writer: Writer | undefined
  syncing: Promise<void> | undefined
  /** Undefined while it has no descriptor. */
  #file: OpenFile | undefined
  #wasUsed = true
  /** A sync that fails keeps its hold, because a new descriptor would know nothing of the failure. */
  #holds = 0
  #isClosed = false
  #unsyncedBytes = 0
  /** Counts changes, */
  #changes = 1
  /** and those that another thread has synced, which a new descriptor would not know. */
  #syncedChanges = 0
  /** Why closing its descriptor has failed. A new one may know nothing of that. */
  #failure: unknown
  #ahead:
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

  /** @returns false if the file was used since the last call, or must keep its descriptor */
  giveUp(): boolean {
    if (this.#wasUsed || this.#holds > 0) {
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

  #use(): OpenFile {
    this.#wasUsed = true
    return this.#file ?? this.#reopen()
  }

  #change(): OpenFile {
    this.takeBack()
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

  dataRanges(range: ByteRange): readonly ByteRange[] {
    return this.#use().dataRanges?.(range) ?? [range]
  }

  prefetch(position: number, length: number): Promise<void> | undefined {
    return this.#use().prefetch?.(position, length)
  }

  write(bytes: Uint8Array, position: number): void {
    const ahead = this.#ahead
    if (ahead?.bytes === bytes && ahead.position === position && ahead.job.stop() === 'written') {
      // A new descriptor counts as written to.
      this.#file?.markWritten?.(position)
      this.#ahead = undefined
      this.#changes++
    } else {
      const startMs = performance.now()
      this.#change().write(bytes, position)
      this.#pool.writer.noteWrite(performance.now() - startMs)
    }
    this.#written(bytes.length)
  }

  writeAhead(bytes: Uint8Array, position: number): Promise<void> {
    this.takeBack()
    const job = this.#pool.writer.write(bytes, position, () => ({
      fd: this.fd,
      release: this.hold(),
    }))
    this.#ahead = { bytes, position, job }
    return job.done
  }

  /** If the cut fails, the next change tries it again. */
  takeBack(): void {
    if (this.#ahead === undefined) return
    if (this.#ahead.job.stop() !== 'not begun') {
      this.#changes++
      this.#use().truncate(this.#ahead.position)
    }
    this.#ahead = undefined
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

  syncAhead(): Promise<void> {
    const synced = this.#syncHeld()
    const ended = (): void => {
      if (this.syncing === syncing) this.syncing = undefined
    }
    const syncing = (this.syncing = synced.then(ended, ended))
    return synced
  }

  async #syncHeld(): Promise<void> {
    const changes = this.#changes
    if (changes === this.#syncedChanges) return
    const file = this.#use()
    this.#unsyncedBytes = 0
    this.#holds++
    await syncAside(file)
    this.#holds--
    this.#syncedChanges = changes
  }

  truncate(length: number): void {
    this.#change().truncate(length)
  }

  sync(): void {
    this.#unsyncedBytes = 0
    if (this.#changes === this.#syncedChanges || this.#pool.defersSync(this.path)) return
    const file = this.#use()
    this.#holds++
    file.sync()
    this.#holds--
  }

  size(): number {
    this.takeBack()
    return this.#use().size()
  }

  isUntouched(bytes: number): boolean {
    return this.#file?.isUntouched?.(bytes) === true
  }

  hold(): () => void {
    const release = this.#use().hold?.()
    this.#holds++
    let isHeld = true
    return () => {
      if (isHeld) this.#holds--
      isHeld = false
      release?.()
    }
  }

  close(): void {
    if (this.#isClosed) return
    // Only a log that is given up closes a file in that state, and its recovery checks what stays.
    tryChange(() => this.takeBack())
    this.#ahead = undefined
    this.#isClosed = true
    this.#pool.close(this, this.#file)
  }
}
