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

/** How much of an index is kept in memory at one place: a multiple of both entry sizes that holds the warm end whole. */
const WINDOW_BYTES = 8232
/** Of the slots that searches step on, those of the first steps are remembered: every search begins with them. */
const REMEMBERED_STEPS = 9
const MAX_PROBES = 1 << REMEMBERED_STEPS
/** The end of an index that a search tries first, as most readers follow the writer closely. */
const WARM_BYTES = 8192
/** So many slots of either size lie in the first page of a file. */
const FIRST_PAGE_SLOTS = 256
/** The kept pages of all indexes together. That is enough for 8 GiB of small batches, and other searches read the file. */
const MAX_KEPT_PAGES = 2048
let keptPageCount = 0

export interface IndexOptions {
  /** Base offset of the segment. */
  readonly baseOffset: bigint
  /** Without it the file is never created, resized or written, and an absent one is an empty index. */
  readonly writable: boolean
  /** `segment.index.bytes`: what a new file is preallocated to, rounded down to whole entries. */
  readonly maxIndexBytes?: number
  /** It takes more entries than fit, and keeps them at any size; Kafka refuses both. False by default. */
  readonly grows?: boolean
  /** @internal A read-only index is opened as if its file were absent. */
  readonly ignoresFile?: boolean
}

/** What {@link openIndexFile} found or made, for the constructor of an index. */
export interface OpenedIndex extends Required<Omit<IndexOptions, 'ignoresFile'>> {
  readonly fileSystem: FileSystem
  readonly path: string
  /** Undefined if a read-only index is absent. */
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

/** Bytes of the file from `start` on that are in memory. */
interface Window {
  readonly bytes: Buffer
  /** Position in the file of `bytes[0]`. */
  start: number
  length: number
}

/** Where the bytes of one slot are. */
export interface Slot {
  readonly bytes: Buffer
  readonly at: number
}

/** The sign of (entry - target), for a search. */
export type SlotComparison = (bytes: Buffer, at: number) => number

/**
 * What the offset index and the time index have in common: fixed slots with rising keys in a file that is
 * preallocated while its segment is written, and trimmed to its entries when it is not.
 *
 * Kafka maps the file into memory; here new entries gather in `#tail` and go to the file when 8 KiB have come together,
 * on flush, on resize and on close. What is lost with the process is rebuilt by recovery, which trusts
 * an index only below the recovery point, and that only moves after a flush.
 *
 * Invariants: `#writtenBytes <= sizeInBytes <= length`; the tail ends at `sizeInBytes` and holds everything not written yet;
 * the window and the kept pages end at or before `sizeInBytes`, for slots after it may be rewritten.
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
  #length: number
  /** Less than `#length` after {@link reserve}. */
  #fileLength: number
  #entries: number
  #writtenBytes: number
  #usedSlotsBound: number | undefined
  #tail: Window | undefined
  #window: Window | undefined
  /** After {@link keepPages}: the pages that were read, by their number. */
  #pages: (Window | undefined)[] | undefined
  /** Slots read one by one. */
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
    // Every slot of an existing file counts, zeros too: a clean stop promises that it was trimmed.
    this.#entries = isNew ? 0 : Math.floor(this.#length / entryBytes)
    this.#writtenBytes = this.sizeInBytes
  }

  get path(): string {
    return this.#path
  }

  /** Number of entries; in a file that was not trimmed, unused slots count. */
  get entries(): number {
    return this.#entries
  }

  /**
   * A number of slots that includes the used ones of a read-only file that was not trimmed. A search within it reads few zeros.
   * @internal
   */
  get usedSlotsBound(): number {
    if (this.writable) return this.#entries
    if (this.#usedSlotsBound !== undefined) return this.#usedSlotsBound
    let n = FIRST_PAGE_SLOTS
    while (n < this.#entries && !isZeroBytes(this.#probe(n, 0))) n *= 2
    return (this.#usedSlotsBound = Math.min(n, this.#entries))
  }

  /** How many entries fit into the file. */
  get maxEntries(): number {
    return Math.floor(this.#length / this.#entryBytes)
  }

  /** How many more entries fit before the index {@link isFull}. */
  get room(): number {
    return this.maxEntries - this.#entries
  }

  /** Bytes that entries take. */
  get sizeInBytes(): number {
    return this.#entries * this.#entryBytes
  }

  /** No space for another entry: time to roll the segment. */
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

  /** The distance of an offset from the base; throws an {@link OffsetOverflowError} when no entry can hold it. */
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

  /** Keeps what is read from now on in memory, for a reader that searches all over the index. */
  protected keepPages(): void {
    this.#pages ??= []
  }

  /** Where slot `n` lies in memory, valid until the next call. */
  protected slot(n: number): Slot {
    if (!(n >= 0 && n < this.#entries))
      assert.fail(`slot ${n} of ${this.#entries} in ${this.#path}`)
    const { bytes, start } = this.#windowOf(n, n, Infinity)
    return { bytes, at: n * this.#entryBytes - start }
  }

  /** The slots from `first` to `last` are likely to be wanted next. */
  #windowOf(n: number, first: number, last: number): Window {
    const at = n * this.#entryBytes
    return (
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
      // The last entry is all that opening a segment asks for, and a search over a wide range skips the neighbours.
      const bytes = this.#probes.get(n) ?? this.#probe(n, span)
      return { bytes, start: n * this.#entryBytes, length: this.#entryBytes }
    }
    const start = first * this.#entryBytes
    // What is not written yet is in the tail, so a window ends where the file's entries end.
    const length = Math.min(WINDOW_BYTES, this.#writtenBytes - start)
    // It stays, so it must not be a part of the shared pool.
    const old = this.#window?.bytes
    const bytes = old !== undefined && old.length >= length ? old : unpooledBuffer(length)
    this.#window = undefined // it holds nothing should reading fail half-way
    this.#read(bytes, start, length)
    return (this.#window = { bytes, start, length })
  }

  #probe(n: number, span: number): Buffer {
    const bytes = zeroedBuffer(this.#entryBytes) // small, and must not hold on to a shared pool
    this.#read(bytes, n * this.#entryBytes, this.#entryBytes)
    if (span * MAX_PROBES >= this.#entries) {
      // Searches of an index that grows step on other slots than before.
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

  /** Greatest slot that compares as not above the target; -1 when there is none. */
  protected lowerBound(compare: SlotComparison, slots?: number): number {
    return this.#search(compare, slots).lower
  }

  /** Smallest slot that compares as not below the target; -1 when there is none. */
  protected upperBound(compare: SlotComparison): number {
    return this.#search(compare).upper
  }

  /** The search of Kafka, step by step, so that even an index with unsorted (zero) slots returns the same answer. */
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

  /** Throws if the index is full: one append, or one segment being recovered, needs more entries than fit. */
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
    // A message is only built if it is needed: this runs for every batch.
    if (!this.writable) assert.fail(`${this.#path} is open for reading only`)
    if (this.#entries >= this.maxEntries) {
      if (!this.#grows) throw this.#full()
      this.#length = this.sizeInBytes + this.#entryBytes
    }
    this.#tail ??= { bytes: Buffer.allocUnsafe(WINDOW_BYTES), start: this.sizeInBytes, length: 0 }
    const tail = this.#tail
    if (tail.length === WINDOW_BYTES) {
      this.#writeOut()
      // The newer half stays: readers close to the end look there.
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

  #writeOut(): void {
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

  /** Forgets all entries after the first `entries`; the file keeps its size and what is in the freed slots. */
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

  /** Called when entries were removed, to read again what is known of the last one. */
  protected abstract entriesChanged(): void

  /** Removes the entries with offsets at or above `offset`. */
  abstract truncateTo(offset: bigint): void

  /** Changes the size of the file to `bytes`, rounded down to whole entries; returns whether it had another size. */
  resize(bytes: number): boolean {
    const file = this.#writableFile()
    const length = this.#checkedLength(bytes)
    this.#writeOut()
    this.#length = length
    if (length === this.#fileLength) return false
    file.truncate(length)
    this.#fileLength = length
    return true
  }

  /** {@link resize} that leaves the file alone until the next entries are written: most logs are opened and get none. */
  reserve(bytes: number): void {
    this.#length = this.#checkedLength(bytes)
  }

  /** `bytes` rounded down to whole entries. */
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

  /** Cuts what no entry uses off the file; done on roll, on close and after recovery. */
  trimToValidSize(): void {
    this.resize(this.sizeInBytes)
    this.#tail = undefined // entries no longer come in often; the window serves readers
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
    this.#writeOut()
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

/** The window, if it has the byte at this position of the file. */
function holding(window: Window | undefined, at: number): Window | undefined {
  const isInside = window !== undefined && at >= window.start && at < window.start + window.length
  return isInside ? window : undefined
}

function roundDown(bytes: number, entryBytes: number): number {
  return bytes - (bytes % entryBytes)
}
