import assert from 'node:assert/strict'
import { int64ToNumber } from '../../base/bytes/int64.ts'
import {
  CorruptIndexError,
  InvalidArgumentError,
  InvalidConfigError,
  OffsetOverflowError,
} from '../../base/errors.ts'
import { unpooledBuffer, zeroedBuffer } from '../../base/platform/allocation.ts'
import { MAX_OFFSET_DELTA } from '../../records/layout.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { unshare } from '../files/hard-links.ts'
import { isZeroBytes } from '../files/zeros.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** The default of `segment.index.bytes`. */
export const DEFAULT_MAX_INDEX_BYTES = 10_485_760

/**
 * The size of a window, which is a range of an index that is held in memory. It is a multiple of
 * both entry sizes, and holds the whole warm section (`WARM_BYTES`).
 */
const WINDOW_BYTES = 8232
/**
 * The slots that the first steps of a binary search visit are cached, up to this many steps,
 * because every search begins with them.
 */
const CACHED_SEARCH_STEPS = 9
const MAX_PROBES = 1 << CACHED_SEARCH_STEPS
/**
 * The size of the warm section: the end of an index, which a search tries first, because most
 * readers follow the writer closely.
 */
const WARM_BYTES = 8192
/** This many slots of either size lie within the first page of a file. */
const FIRST_PAGE_SLOTS = 256
/**
 * The most cached pages (see `keepPages`) of all indexes together. That is enough for 8 GiB of
 * small batches, and other searches read the file.
 */
const MAX_KEPT_PAGES = 2048
let keptPageCount = 0

export interface IndexOptions {
  /** The base offset of the segment. */
  readonly baseOffset: bigint
  /**
   * If this is false, the file is never created, resized or written, and an absent file is an empty
   * index.
   */
  readonly writable: boolean
  /**
   * The size to which a new file is preallocated, rounded down to whole entries:
   * `segment.index.bytes`.
   */
  readonly maxIndexBytes?: number
  /**
   * Whether the index accepts entries beyond its maximum size, and keeps them when it is resized to
   * less. Kafka refuses both. False by default.
   */
  readonly grows?: boolean
  /** @internal Whether a read-only index is opened as if its file were absent. */
  readonly ignoresFile?: boolean
}

/** The result of {@link openIndexFile}, which the constructor of an index takes. */
export interface OpenedIndex extends Required<Omit<IndexOptions, 'ignoresFile'>> {
  readonly fileSystem: FileSystem
  readonly path: string
  /** The open file, or undefined if a read-only index is absent. */
  readonly file: OpenFile | undefined
  readonly isNew: boolean
}

/** Opens an index's file, or creates and preallocates it when writable. */
export function openIndexFile(
  fileSystem: FileSystem,
  path: string,
  entryBytes: number,
  options: IndexOptions,
): OpenedIndex {
  const { baseOffset, writable, maxIndexBytes = DEFAULT_MAX_INDEX_BYTES, grows = false } = options
  const exists = options.ignoresFile !== true && fileSystem.exists(path)
  const opened = { baseOffset, writable, maxIndexBytes, grows, fileSystem, path, isNew: !exists }
  if (!writable) return { file: exists ? fileSystem.open(path, 'read') : undefined, ...opened }
  if (exists) return { file: fileSystem.open(path, 'read-write'), ...opened }
  if (maxIndexBytes < entryBytes && !grows) {
    throw new InvalidConfigError(
      `segment.index.bytes is ${maxIndexBytes}, which is less than one index entry of ${entryBytes} bytes`,
      { file: path },
    )
  }
  const file = fileSystem.open(path, 'create-new')
  try {
    file.truncate(roundDown(maxIndexBytes, entryBytes))
  } catch (error) {
    file.close()
    throw error
  }
  return { file, ...opened }
}

/** A range of the file that is held in memory. */
interface Window {
  readonly bytes: Buffer
  /** The position in the file of `bytes[0]`. */
  start: number
  length: number
}

/** The location in memory of one slot, which is the fixed-size space of one entry. */
export interface Slot {
  readonly bytes: Buffer
  readonly at: number
}

/**
 * Compares the entry at `at` with a search's target, and returns a number with the sign of (entry -
 * target).
 */
export type SlotComparison = (bytes: Buffer, at: number) => number

/**
 * The base class of the offset index and the time index: fixed-size slots with rising keys, in a
 * file that is preallocated while its segment is active, and trimmed to its entries afterwards.
 *
 * Kafka maps the file into memory. Here new entries collect in `#tail`, and are written when 8 KiB
 * have accumulated, and on flush, resize and close. Entries that are lost in a crash are rebuilt by
 * recovery, which trusts an index only below the recovery point, and that moves only after a flush.
 * Reads are served from `#tail` and three caches: `#pages`, `#window` and `#probes`.
 *
 * Invariants:
 *
 * - `#writtenBytes <= sizeInBytes <= #length`
 * - The tail ends at `sizeInBytes`, and holds everything that is not written yet.
 * - The window and the kept pages end at or before `sizeInBytes`, because later slots may be
 *   rewritten.
 *
 * Kafka: storage/internals/log/AbstractIndex.java
 */
export abstract class IndexFile {
  readonly baseOffset: bigint
  readonly writable: boolean
  readonly maxIndexBytes: number
  readonly #baseNumber: number
  readonly #baseIsExact: boolean
  readonly #fileSystem: FileSystem
  readonly #entryBytes: number
  readonly #grows: boolean
  #file: OpenFile | undefined
  #path: string
  /** The capacity of the index in bytes, including the unused slots. */
  #length: number
  /** The actual size of the file, which is less than `#length` after {@link reserve}. */
  #fileLength: number
  #entries: number
  /** The number of bytes of entries that have been written to the file. */
  #writtenBytes: number
  #usedSlotsBound: number | undefined
  #tail: Window | undefined
  #window: Window | undefined
  /**
   * The pages that were read, by their number. It is undefined unless {@link keepPages} was called.
   */
  #pages: (Window | undefined)[] | undefined
  /** The cache of single slots that searches have read, by slot number. */
  readonly #probes = new Map<number, Buffer>()

  protected constructor(opened: OpenedIndex, entryBytes: number) {
    this.#fileSystem = opened.fileSystem
    this.#path = opened.path
    this.#file = opened.file
    this.#entryBytes = entryBytes
    this.#grows = opened.grows
    this.baseOffset = opened.baseOffset
    this.#baseNumber = Number(opened.baseOffset)
    this.#baseIsExact = Number.isSafeInteger(this.#baseNumber)
    this.writable = opened.writable
    this.maxIndexBytes = opened.maxIndexBytes
    const { file, isNew } = opened
    this.#length = (isNew ? undefined : file?.openedSize) ?? file?.size() ?? 0
    this.#fileLength = this.#length
    // Every slot of an existing file counts, even one of zeros, because a clean shutdown guarantees
    // that the file was trimmed.
    this.#entries = isNew ? 0 : Math.floor(this.#length / entryBytes)
    this.#writtenBytes = this.sizeInBytes
  }

  get path(): string {
    return this.#path
  }

  /**
   * The number of entries. In an existing file that was not trimmed, the unused slots count too.
   */
  get entries(): number {
    return this.#entries
  }

  /**
   * An upper bound of the number of used slots in a read-only file that was not trimmed. A search
   * within this bound reads few zeros.
   * @internal
   */
  get usedSlotsBound(): number {
    if (this.writable) return this.#entries
    if (this.#usedSlotsBound !== undefined) return this.#usedSlotsBound
    let n = FIRST_PAGE_SLOTS
    while (n < this.#entries && !isZeroBytes(this.#probe(n, 0))) n *= 2
    return (this.#usedSlotsBound = Math.min(n, this.#entries))
  }

  /** The number of entries that fit into the file. */
  get maxEntries(): number {
    return Math.floor(this.#length / this.#entryBytes)
  }

  /** The number of entries that can be added before the index {@link isFull}. */
  get room(): number {
    return this.maxEntries - this.#entries
  }

  /** The number of bytes that the entries take. */
  get sizeInBytes(): number {
    return this.#entries * this.#entryBytes
  }

  /** Whether there is no space for another entry, so that the segment must roll. */
  get isFull(): boolean {
    return this.room <= 0
  }

  /** Whether the offset is close enough to the base to be held by an entry. */
  canAppendOffset(offset: bigint): boolean {
    return this.#relativeOffset(offset) !== undefined
  }

  #relativeOffset(offset: bigint): number | undefined {
    const exact = int64ToNumber(offset)
    const relative =
      this.#baseIsExact && Number.isSafeInteger(exact)
        ? exact - this.#baseNumber
        : Number(offset - this.baseOffset)
    return relative >= 0 && relative <= MAX_OFFSET_DELTA ? relative : undefined
  }

  /**
   * Returns the distance of an offset from the base offset. Throws an {@link OffsetOverflowError}
   * if no entry can hold it.
   */
  protected relativeOffset(offset: bigint): number {
    const relative = this.#relativeOffset(offset)
    if (relative === undefined) {
      throw new OffsetOverflowError(
        `offset ${offset} is not within ${MAX_OFFSET_DELTA} of the base offset ${this.baseOffset}`,
        { file: this.#path, offset },
      )
    }
    return relative
  }

  /** Caches every page that is read from now on, for a reader that searches all over the index. */
  protected keepPages(): void {
    this.#pages ??= []
  }

  /** Returns the location of slot `n` in memory, which is valid until the next call. */
  protected slot(n: number): Slot {
    if (!(n >= 0 && n < this.#entries))
      assert.fail(`slot ${n} of ${this.#entries} in ${this.#path}`)
    const { bytes, start } = this.#windowOf(n, n, Infinity)
    return { bytes, at: n * this.#entryBytes - start }
  }

  /**
   * Returns a window that holds slot `n`, and reads it if necessary. The slots from `first` to
   * `last` are likely to be needed next.
   */
  #windowOf(n: number, first: number, last: number): Window {
    const at = n * this.#entryBytes
    return (
      // The sources are tried in this order: the tail, a cached page, a new page if pages are
      // cached, the last window, and the file.
      holding(this.#tail, at) ??
      holding(this.#pages?.[(at / WINDOW_BYTES) | 0], at) ??
      this.#keepPage(at) ??
      holding(this.#window, at) ??
      this.#readWindow(n, first, last)
    )
  }

  #keepPage(at: number): Window | undefined {
    const pages = this.#pages
    if (pages === undefined || keptPageCount >= MAX_KEPT_PAGES) return undefined
    const number = Math.floor(at / WINDOW_BYTES)
    const start = number * WINDOW_BYTES
    const length = Math.min(WINDOW_BYTES, this.#writtenBytes - start)
    const bytes = unpooledBuffer(length)
    this.#read(bytes, start, length)
    if (pages[number] === undefined) keptPageCount++
    return (pages[number] = { bytes, start, length })
  }

  #forgetReadSlots(): void {
    keptPageCount -= this.#pages?.filter(Boolean).length ?? 0
    this.#pages = undefined
    this.#window = undefined
    this.#probes.clear()
  }

  #readWindow(n: number, first: number, last: number): Window {
    const perWindow = WINDOW_BYTES / this.#entryBytes
    const span = last - first
    const isLast = n === this.#entries - 1 && first === n
    if (isLast || (span !== Infinity && span >= perWindow)) {
      // Read only this slot: opening a segment needs just the last entry, and a search over a wide
      // range skips the neighbours.
      const bytes = this.#probes.get(n) ?? this.#probe(n, span)
      return { bytes, start: n * this.#entryBytes, length: this.#entryBytes }
    }
    const start = first * this.#entryBytes
    // Entries that are not written yet are in the tail, so a window ends where the file's entries
    // end.
    const length = Math.min(WINDOW_BYTES, this.#writtenBytes - start)
    // The buffer is long-lived, so it must not be a slice of Node's shared pool.
    const old = this.#window?.bytes
    const bytes = old !== undefined && old.length >= length ? old : unpooledBuffer(length)
    // The old window is dropped first, because a read that fails half-way leaves its buffer
    // invalid.
    this.#window = undefined
    this.#read(bytes, start, length)
    return (this.#window = { bytes, start, length })
  }

  #probe(n: number, span: number): Buffer {
    // The buffer is small, and must not keep Node's shared pool alive.
    const bytes = zeroedBuffer(this.#entryBytes)
    this.#read(bytes, n * this.#entryBytes, this.#entryBytes)
    // The slot is cached only if the search's range is still wide, as it is in the first steps.
    if (span * MAX_PROBES >= this.#entries) {
      // Once the index has grown, searches visit other slots than before, so a full cache is
      // dropped.
      if (this.#probes.size >= MAX_PROBES) this.#probes.clear()
      this.#probes.set(n, bytes)
    }
    return bytes
  }

  #read(target: Buffer, position: number, length: number): void {
    const n = this.#openFile().read(target, 0, length, position)
    if (n < length) {
      throw new CorruptIndexError(
        `the index became shorter while it was open: ${n} of ${length} bytes left`,
        { file: this.#path, position, hint: 'Something else writes to it; try again.' },
      )
    }
  }

  #openFile(): OpenFile {
    assert(this.#file !== undefined, `${this.#path} is absent`)
    return this.#file
  }

  #writableFile(): OpenFile {
    assert(this.writable, `${this.#path} is open for reading only`)
    return this.#openFile()
  }

  /**
   * Returns the greatest slot whose entry is not above the target, or -1 if there is none. `slots`
   * limits the search to that many slots.
   */
  protected lowerBound(compare: SlotComparison, slots?: number): number {
    return this.#search(compare, slots).lower
  }

  /** Returns the smallest slot whose entry is not below the target, or -1 if there is none. */
  protected upperBound(compare: SlotComparison): number {
    return this.#search(compare).upper
  }

  /**
   * Kafka's binary search, reproduced step by step, so that even an index with unsorted (zero)
   * slots gives the same answer.
   */
  #search(compare: SlotComparison, entries = this.#entries): { lower: number; upper: number } {
    if (entries === 0) return { lower: -1, upper: -1 }
    const probe = (n: number, first: number, last: number): number => {
      const { bytes, start } = this.#windowOf(n, first, last)
      return compare(bytes, n * this.#entryBytes - start)
    }
    const firstWarm = Math.max(0, entries - 1 - Math.floor(WARM_BYTES / this.#entryBytes))
    let low = 0
    let high = firstWarm
    if (probe(firstWarm, firstWarm, entries - 1) < 0) {
      low = firstWarm
      high = entries - 1
    } else if (probe(0, 0, firstWarm) > 0) {
      return { lower: -1, upper: 0 }
    }
    while (low < high) {
      const middle = Math.floor((low + high + 1) / 2)
      const order = probe(middle, low, high)
      if (order === 0) return { lower: middle, upper: middle }
      if (order > 0) high = middle - 1
      else low = middle
    }
    return { lower: low, upper: low === entries - 1 ? -1 : low + 1 }
  }

  /**
   * Throws if the index is full, which happens if one append, or the recovery of one segment, needs
   * more entries than fit.
   */
  protected requireRoom(): void {
    if (this.isFull && !this.#grows) throw this.#full()
  }

  #full(): InvalidArgumentError {
    return new InvalidArgumentError(`the index is full with ${this.entries} entries`, {
      file: this.#path,
      hint: 'raise segment.index.bytes or index.interval.bytes (--config segment.index.bytes=…)',
    })
  }

  /** Adds a slot after the last one and returns where to write its bytes. */
  protected appendSlot(): Slot {
    // `assert.fail` is used so that the message is built only on failure, because this runs for
    // every batch.
    if (!this.writable) assert.fail(`${this.#path} is open for reading only`)
    if (this.#entries >= this.maxEntries) {
      if (!this.#grows) throw this.#full()
      this.#length = this.sizeInBytes + this.#entryBytes
    }
    this.#tail ??= { bytes: Buffer.allocUnsafe(WINDOW_BYTES), start: this.sizeInBytes, length: 0 }
    const tail = this.#tail
    if (tail.length === WINDOW_BYTES) {
      this.#writeTail()
      // The newer half stays in memory, because readers near the end of the log search there.
      const dropped = roundDown(WINDOW_BYTES / 2, this.#entryBytes)
      tail.bytes.copyWithin(0, dropped)
      tail.start += dropped
      tail.length -= dropped
    }
    const at = tail.length
    tail.length += this.#entryBytes
    this.#entries++
    return { bytes: tail.bytes, at }
  }

  #writeTail(): void {
    const tail = this.#tail
    if (tail === undefined || this.#writtenBytes === this.sizeInBytes) return
    const from = this.#writtenBytes - tail.start
    const file = this.#writableFile()
    if (this.#fileLength < this.#length) {
      file.truncate(this.#length)
      this.#fileLength = this.#length
    }
    file.write(tail.bytes.subarray(from, tail.length), this.#writtenBytes)
    this.#writtenBytes = this.sizeInBytes
  }

  /**
   * Replaces the file by a copy if it has another hard link.
   * @internal
   */
  unshare(): void {
    this.#file = unshare(this.#fileSystem, this.#path, this.#writableFile())
  }

  /**
   * Drops all entries after the first `entries`. The file keeps its size, and the old bytes of the
   * freed slots.
   */
  protected truncateToEntries(entries: number): void {
    assert(this.writable, `${this.#path} is open for reading only`)
    assert(entries >= 0 && entries <= this.#entries, `${entries} of ${this.#entries} entries`)
    this.unshare()
    this.#entries = entries
    const used = this.sizeInBytes
    this.#writtenBytes = Math.min(this.#writtenBytes, used)
    this.#forgetReadSlots()
    const tail = this.#tail
    if (tail !== undefined) {
      tail.start = Math.min(tail.start, used)
      tail.length = Math.min(tail.length, used - tail.start)
    }
    this.entriesChanged()
  }

  /** Called after entries were removed, so that the subclass can read its last entry again. */
  protected abstract entriesChanged(): void

  /** Removes the entries with offsets at or above `offset`. */
  abstract truncateTo(offset: bigint): void

  /** Changes the size of the file to `bytes`, rounded down to whole entries; returns whether it had another size. */
  resize(bytes: number): boolean {
    const file = this.#writableFile()
    const length = this.#checkedLength(bytes)
    this.#writeTail()
    this.#length = length
    if (length === this.#fileLength) return false
    file.truncate(length)
    this.#fileLength = length
    return true
  }

  /**
   * Like {@link resize}, but leaves the file unchanged until the next entries are written, because
   * most opened logs get none.
   */
  reserve(bytes: number): void {
    this.#length = this.#checkedLength(bytes)
  }

  /**
   * Rounds `bytes` down to whole entries. Throws CorruptIndexError if the existing entries would
   * not fit, unless the index may grow.
   */
  #checkedLength(bytes: number): number {
    const length = roundDown(bytes, this.#entryBytes)
    if (length < this.sizeInBytes) {
      if (this.#grows) return this.sizeInBytes
      throw new CorruptIndexError(
        `the index has ${this.#entries} entries in ${this.sizeInBytes} bytes, more than the ${length} bytes it may have`,
        {
          file: this.#path,
          position: length,
          ...advice`raise segment.index.bytes (--config segment.index.bytes=…), or rebuild the index with ${kafkats('reindex')}`,
        },
      )
    }
    return length
  }

  /** Truncates the unused slots off the file. This is done on roll, on close and after recovery. */
  trimToValidSize(): void {
    this.resize(this.sizeInBytes)
    // The tail buffer is dropped, because appends are rare from here on. Readers use the window.
    this.#tail = undefined
  }

  /** Removes all entries but the first `kept`, and restores the file's full size. */
  reset(kept = 0): void {
    this.truncateToEntries(kept)
    this.resize(this.maxIndexBytes)
  }

  /** Makes all entries durable. */
  flush(): void {
    this.fileToFlush()?.sync()
  }

  /** Writes all entries, and returns the file whose sync makes them durable. */
  fileToFlush(): OpenFile | undefined {
    if (!this.writable) return undefined
    this.#writeTail()
    return this.#writableFile()
  }

  /** Trims a writable index, then closes the file. */
  close(): void {
    try {
      if (this.writable) this.trimToValidSize()
    } finally {
      this.closeHandle()
    }
  }

  /** Closes the file as it is; entries not written yet are dropped. */
  closeHandle(): void {
    this.#file?.close()
    this.#tail = undefined
    this.#forgetReadSlots()
  }

  /** Sets the path of the file after the directory was renamed. */
  updatePath(path: string): void {
    this.#path = path
  }
}

/**
 * Returns `window` if it holds the byte at the position `at` of the file, and otherwise undefined.
 */
function holding(window: Window | undefined, at: number): Window | undefined {
  const isInside = window !== undefined && at >= window.start && at < window.start + window.length
  return isInside ? window : undefined
}

function roundDown(bytes: number, entryBytes: number): number {
  return bytes - (bytes % entryBytes)
}
