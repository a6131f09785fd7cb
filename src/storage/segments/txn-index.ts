import assert from 'node:assert/strict'
import {
  CorruptIndexError,
  InvalidArgumentError,
  type Place,
  UnsupportedVersionError,
} from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { unshare } from '../files/hard-links.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * One entry of a `.txnindex` file: an aborted transaction. 34 bytes, big-endian, no checksum.
 *
 *   version           int16   0; readers before Kafka 4.4 look at the first byte only
 *   producerId        int64
 *   firstOffset       int64   first record of the transaction, perhaps in an earlier segment
 *   lastOffset        int64   its abort marker, in this segment
 *   lastStableOffset  int64   the log's, right after the marker
 *
 * Kafka: storage/internals/log/AbortedTxn.java
 */
export const ABORTED_TXN_BYTES = 34
/** Where each field begins, in bytes from the start of the entry. */
export const ABORTED_TXN_LAYOUT = {
  version: 0,
  producerId: 2,
  firstOffset: 10,
  lastOffset: 18,
  lastStableOffset: 26,
} as const
const CURRENT_VERSION = 0

export interface AbortedTxn {
  readonly producerId: bigint
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  readonly lastStableOffset: bigint
}

/** Decodes the entry that begins at `at`, without checking its version. */
export function abortedTxnAt(bytes: DataView, at: number): AbortedTxn {
  return {
    producerId: bytes.getBigInt64(at + ABORTED_TXN_LAYOUT.producerId),
    firstOffset: bytes.getBigInt64(at + ABORTED_TXN_LAYOUT.firstOffset),
    lastOffset: bytes.getBigInt64(at + ABORTED_TXN_LAYOUT.lastOffset),
    lastStableOffset: bytes.getBigInt64(at + ABORTED_TXN_LAYOUT.lastStableOffset),
  }
}

/**
 * Whether Kafka's reader, which knows only version 0, accepts an entry with this version.
 * @param readsWhole whether the reader checks both bytes of the version; see
 * `EngineRules.readsWholeTxnVersion`
 */
export function takesTxnVersion(version: number, readsWhole: boolean): boolean {
  return readsWhole ? version === CURRENT_VERSION : version >> 8 <= CURRENT_VERSION
}

/**
 * Checks the version of the entry at `at`.
 * @param place the file and position of `bytes`, for the error
 * @throws UnsupportedVersionError if {@link takesTxnVersion} refuses the version
 */
export function ensureTxnVersion(
  bytes: DataView,
  at: number,
  { place, readsWhole }: { readonly place: Place; readonly readsWhole: boolean },
): void {
  const version = bytes.getInt16(at + ABORTED_TXN_LAYOUT.version)
  if (takesTxnVersion(version, readsWhole)) return
  const { file, position = 0 } = place
  throw new UnsupportedVersionError('an aborted transaction', version, {
    file,
    position: position + at,
    ...advice`${kafkats('reindex')} rebuilds the index from the log`,
  })
}

export function writeAbortedTxn(bytes: Buffer, at: number, txn: AbortedTxn): void {
  bytes.writeInt16BE(CURRENT_VERSION, at + ABORTED_TXN_LAYOUT.version)
  bytes.writeBigInt64BE(txn.producerId, at + ABORTED_TXN_LAYOUT.producerId)
  bytes.writeBigInt64BE(txn.firstOffset, at + ABORTED_TXN_LAYOUT.firstOffset)
  bytes.writeBigInt64BE(txn.lastOffset, at + ABORTED_TXN_LAYOUT.lastOffset)
  bytes.writeBigInt64BE(txn.lastStableOffset, at + ABORTED_TXN_LAYOUT.lastStableOffset)
}

export interface TransactionIndexOptions {
  readonly baseOffset: bigint
  readonly writable: boolean
  /** See {@link takesTxnVersion}. */
  readonly readsWholeVersion?: boolean | undefined
}

export interface CollectedTxns<Txn = AbortedTxn> {
  readonly abortedTxns: readonly Txn[]
  /** Whether the result is complete, so that the indexes of later segments need not be searched. */
  readonly isComplete: boolean
}

interface EntryPlace {
  readonly bytes: DataView
  readonly at: number
}

/**
 * The number of entries in a chunk, which is the unit in which the index is read and summarized.
 */
const CHUNK_ENTRIES = 240
const CHUNK_BUFFER = new Uint8Array(CHUNK_ENTRIES * ABORTED_TXN_BYTES)
const CHUNKS_PER_STEP = 20
/**
 * The most entries with a marker offset that does not rise that one search accepts. A run of zeros
 * gives such entries, and Kafka lists each as a transaction at offset 0.
 */
const MAX_OUT_OF_ORDER = 10_000

/**
 * The index of the aborted transactions whose markers lie in one segment, in the order of the
 * markers. No file exists until the first abort. Entries are written to the file at once, and
 * {@link TransactionIndex.flush} makes them durable. Open it with {@link TransactionIndex.open},
 * and close it afterwards.
 *
 * Unlike Kafka, this class keeps a summary of each chunk of entries that it has seen, so that
 * searches can skip most chunks.
 *
 * Kafka: storage/internals/log/TransactionIndex.java
 */
export class TransactionIndex {
  readonly baseOffset: bigint
  readonly #fileSystem: FileSystem
  readonly #writable: boolean
  readonly #readsWholeVersion: boolean
  #path: string
  #file: OpenFile | undefined
  /**
   * The number of whole entries. Any bytes after them, left by a torn write, are truncated before
   * the next append.
   */
  #entries: number
  /**
   * The marker offset of the last entry that this object has appended or kept in a truncation. As
   * in Kafka, it is not read from the file on opening.
   */
  #lastOffset: bigint | undefined
  /**
   * The summary of each chunk of the first `#summarizedCount` entries. Without them, every search
   * would read to the end of the index while one long transaction stays open.
   */
  readonly #chunks: { leastFirstOffset: bigint; greatestStableOffset: bigint }[] = []
  #summarizedCount = 0
  /**
   * The number of summarized entries, from the first on, whose marker offsets rise, and the last of
   * those offsets.
   */
  #rising = { count: 0, marker: -1n }

  private constructor(
    fileSystem: FileSystem,
    path: string,
    options: TransactionIndexOptions,
    file: OpenFile | undefined,
  ) {
    this.#fileSystem = fileSystem
    this.#path = path
    this.baseOffset = options.baseOffset
    this.#writable = options.writable
    this.#readsWholeVersion = options.readsWholeVersion ?? false
    this.#file = file
    this.#entries = Math.floor((file?.size() ?? 0) / ABORTED_TXN_BYTES)
  }

  /** Opens the index. An absent file is an empty index, and is not created. */
  static open(
    fileSystem: FileSystem,
    path: string,
    options: TransactionIndexOptions,
  ): TransactionIndex {
    const file = fileSystem.exists(path)
      ? fileSystem.open(path, options.writable ? 'read-write' : 'read')
      : undefined
    return new TransactionIndex(fileSystem, path, options, file)
  }

  get path(): string {
    return this.#path
  }

  /** The number of entries. */
  get entries(): number {
    return this.#entries
  }

  /** @throws InvalidArgumentError unless `txn.lastOffset` is above that of the entry appended before */
  append(txn: AbortedTxn): void {
    assert(this.#writable, `${this.#path} is open for reading only`)
    const last = this.#lastOffset
    if (last !== undefined && txn.lastOffset <= last) {
      throw new InvalidArgumentError(
        `the marker at offset ${txn.lastOffset} is not after ${last}, the last one in the index`,
        { file: this.#path, offset: txn.lastOffset },
      )
    }
    const file = (this.#file ??= this.#fileSystem.open(this.#path, 'create'))
    const end = this.#entries * ABORTED_TXN_BYTES
    if (file.size() > end) file.truncate(end)
    const bytes = zeroedBuffer(ABORTED_TXN_BYTES)
    writeAbortedTxn(bytes, 0, txn)
    file.write(bytes, end)
    this.#summarize(this.#entries++, txn)
    this.#lastOffset = txn.lastOffset
  }

  /** Adds entry `n` to the summaries, if it is the next one that they lack. */
  #summarize(n: number, txn: Omit<AbortedTxn, 'producerId'>): void {
    if (n !== this.#summarizedCount) return
    this.#summarizedCount++
    const { firstOffset, lastOffset, lastStableOffset } = txn
    if (n === this.#rising.count && lastOffset > this.#rising.marker) {
      this.#rising = { count: n + 1, marker: lastOffset }
    }
    const chunk = (this.#chunks[Math.floor(n / CHUNK_ENTRIES)] ??= {
      leastFirstOffset: firstOffset,
      greatestStableOffset: lastStableOffset,
    })
    if (firstOffset < chunk.leastFirstOffset) chunk.leastFirstOffset = firstOffset
    if (lastStableOffset > chunk.greatestStableOffset) chunk.greatestStableOffset = lastStableOffset
  }

  /**
   * Summarizes the entries that no search has read yet, with a step for each 4,800, so that later
   * searches can skip most chunks.
   */
  *summarizeAll(): Generator<void, void, void> {
    while (this.#summarizedCount < this.#entries) {
      let n = this.#summarizedCount
      const end = Math.min(n + CHUNKS_PER_STEP * CHUNK_ENTRIES, this.#entries)
      for (const { bytes, at } of this.#places(n, end))
        this.#summarize(n++, abortedTxnAt(bytes, at))
      if (end < this.#entries) yield
    }
  }

  /**
   * Updates the summaries after the index was truncated to `entries`. The chunks that stay whole
   * keep theirs.
   */
  #truncateSummaries(entries: number): void {
    const chunkCount = Math.floor(Math.min(entries, this.#summarizedCount) / CHUNK_ENTRIES)
    const wasSummarized = entries <= this.#summarizedCount
    this.#entries = entries
    this.#chunks.length = chunkCount
    this.#summarizedCount = chunkCount * CHUNK_ENTRIES
    const count = Math.min(this.#rising.count, this.#summarizedCount)
    const [last] = count === 0 ? [] : this.abortedTxns(count - 1)
    this.#rising = { count, marker: last?.lastOffset ?? -1n }
    if (wasSummarized) runToCompletion(this.summarizeAll())
  }

  /** Yields the entries in order, starting with entry number `first`. */
  *abortedTxns(first = 0): Generator<AbortedTxn, void, void> {
    for (const { bytes, at } of this.#places(first)) yield abortedTxnAt(bytes, at)
  }

  /**
   * Like {@link abortedTxns}, for a caller that keeps the entries in memory or copies them. Throws
   * CorruptIndexError if very many are out of order.
   */
  *checkedTxns(): Generator<AbortedTxn, void, void> {
    const checkOrder = this.#orderCheck()
    for (const txn of this.abortedTxns()) {
      checkOrder(txn.lastOffset)
      yield txn
    }
  }

  /**
   * Returns a check for one search, to be called with the marker offset of each entry. It throws
   * once too many are out of order.
   */
  #orderCheck(): (lastOffset: bigint) => void {
    let previous = -1n
    let count = 0
    return (lastOffset) => {
      if (lastOffset <= previous && ++count > MAX_OUT_OF_ORDER) {
        throw new CorruptIndexError(`the markers of ${count} entries do not rise`, {
          file: this.#path,
          ...advice`${kafkats('reindex')} rebuilds the index from the log`,
        })
      }
      previous = lastOffset
    }
  }

  /**
   * Reads the entries from `first` up to `end` (excluded) chunk by chunk, checks their versions,
   * and yields the location of each in memory. The same object is reused for every entry.
   */
  *#places(first: number, end = this.#entries): Generator<EntryPlace> {
    const file = this.#file
    if (file === undefined) return
    const chunk = Buffer.allocUnsafe(Math.min(CHUNK_ENTRIES, end - first) * ABORTED_TXN_BYTES)
    const found = { bytes: new DataView(chunk.buffer, chunk.byteOffset, chunk.length), at: 0 }
    for (let n = first; n < end; n += CHUNK_ENTRIES) {
      const place = { file: this.#path, position: n * ABORTED_TXN_BYTES }
      const length = Math.min(CHUNK_ENTRIES, end - n) * ABORTED_TXN_BYTES
      const read = file.read(chunk, 0, length, place.position)
      const options = { place, readsWhole: this.#readsWholeVersion }
      for (found.at = 0; found.at < length; found.at += ABORTED_TXN_BYTES) {
        if (found.at + ABORTED_TXN_BYTES > read) {
          const position = place.position + found.at
          throw new CorruptIndexError('the file ends within an entry', { ...place, position })
        }
        ensureTxnVersion(found.bytes, found.at, options)
        yield found
      }
    }
  }

  /**
   * Collects the aborted transactions that overlap a range of offsets.
   * @param fetchOffset the first offset of the range
   * @param upperBoundOffset the end of the range, which is excluded
   * @param read decodes only the fields that the caller needs from an entry, because there may be
   * hundreds of thousands
   * @throws CorruptIndexError if very many entries are out of order
   */
  collectAbortedTxns<Txn>(
    fetchOffset: bigint,
    upperBoundOffset: bigint,
    read: (bytes: DataView, at: number) => Txn,
  ): CollectedTxns<Txn> {
    const abortedTxns: Txn[] = []
    const { firstOffset, lastOffset, lastStableOffset } = ABORTED_TXN_LAYOUT
    const checkOrder = this.#orderCheck()
    for (let n = this.#entryBefore(fetchOffset); n < this.#entries;) {
      const index = Math.floor(n / CHUNK_ENTRIES)
      const end = Math.min((index + 1) * CHUNK_ENTRIES, this.#entries)
      const chunk = end <= this.#summarizedCount ? this.#chunks[index] : undefined
      // All transactions of this chunk begin after the range, so the chunk is not read.
      if (chunk !== undefined && chunk.leastFirstOffset >= upperBoundOffset) {
        if (chunk.greatestStableOffset >= upperBoundOffset) return { abortedTxns, isComplete: true }
        n = end
        continue
      }
      // In a summarized chunk whose markers rise and that cannot end the search, only the
      // transactions that began early enough are decoded.
      const isOrdered = chunk !== undefined && end <= this.#rising.count
      const found =
        isOrdered && chunk.greatestStableOffset < upperBoundOffset
          ? this.#begunUpTo(upperBoundOffset, n, end)
          : this.#places(n, end)
      for (const { bytes, at } of found) {
        const first = bytes.getBigInt64(at + firstOffset)
        const stable = bytes.getBigInt64(at + lastStableOffset)
        const last = bytes.getBigInt64(at + lastOffset)
        this.#summarize(n++, { firstOffset: first, lastOffset: last, lastStableOffset: stable })
        checkOrder(last)
        if (first < upperBoundOffset && last >= fetchOffset) {
          abortedTxns.push(read(bytes, at))
        }
        // All transactions that began below this entry's last stable offset had ended by then, so
        // no later entry can overlap the range.
        if (stable >= upperBoundOffset) return { abortedTxns, isComplete: true }
      }
      n = end
    }
    return { abortedTxns, isComplete: false }
  }

  /**
   * A faster {@link #places} for one chunk that was checked before. It returns at least the entries
   * whose transactions began at or below `offset`, and they are valid until the next call. Each
   * long transaction may end in a chunk of its own, so one search can read thousands of such
   * chunks.
   */
  #begunUpTo(offset: bigint, first: number, end: number): Iterable<EntryPlace> {
    const length = (end - first) * ABORTED_TXN_BYTES
    if (this.#file?.read(CHUNK_BUFFER, 0, length, first * ABORTED_TXN_BYTES) !== length)
      return this.#places(first, end)
    const bytes = new DataView(CHUNK_BUFFER.buffer)
    const maxFirstOffset = Number(offset)
    const found = []
    for (let at = 0; at < length; at += ABORTED_TXN_BYTES) {
      const field = at + ABORTED_TXN_LAYOUT.firstOffset
      if (bytes.getInt32(field) * 2 ** 32 + bytes.getUint32(field + 4) <= maxFirstOffset)
        found.push({ bytes, at })
    }
    return found
  }

  /**
   * Returns, by binary search, the number of an entry before which all markers lie below `offset`.
   * In an intact index it is less than a chunk before the first marker that does not. Kafka scans
   * from the start, so entries that are known to be out of order, and zeros, must not make the
   * search skip any entry.
   */
  #entryBefore(offset: bigint): number {
    const marker = zeroedBuffer(BigInt64Array.BYTES_PER_ELEMENT)
    const { count } = this.#rising
    // If the summaries show an entry out of order, only the rising entries before it are searched.
    let [before, after] = [0, count < this.#summarizedCount ? count : this.#entries]
    while (after - before > CHUNK_ENTRIES) {
      const middle = (before + after) >> 1
      const position = middle * ABORTED_TXN_BYTES + ABORTED_TXN_LAYOUT.lastOffset
      this.#file?.read(marker, 0, marker.length, position)
      const found = marker.readBigInt64BE()
      if (found > 0n && found < offset) before = middle
      else after = middle
    }
    return before
  }

  /** Removes the first entry with a marker at or above `offset`, and all after it. */
  truncateTo(offset: bigint): void {
    // Entries that have not been read yet may be out of order, so the scan then starts at the
    // first.
    let kept = this.#summarizedCount === this.#entries ? this.#entryBefore(offset) : 0
    let lastKept: bigint | undefined
    for (const { lastOffset } of this.abortedTxns(kept)) {
      if (lastOffset >= offset) {
        this.#truncateToEntries(kept)
        this.#lastOffset = lastKept
        return
      }
      kept++
      lastKept = lastOffset
    }
  }

  /** Removes all entries; the file stays, empty. */
  reset(): void {
    this.#truncateToEntries(0)
    this.#lastOffset = undefined
  }

  #truncateToEntries(entries: number): void {
    this.unshare()
    this.#file?.truncate(entries * ABORTED_TXN_BYTES)
    this.#truncateSummaries(entries)
  }

  /**
   * Replaces the file by a copy if it has another hard link.
   * @internal
   */
  unshare(): void {
    assert(this.#writable, `${this.#path} is open for reading only`)
    this.#file &&= unshare(this.#fileSystem, this.#path, this.#file)
  }

  /**
   * Throws a {@link CorruptIndexError} for a marker below the segment's base offset. It also
   * summarizes the entries, so that later searches need not read them all again.
   */
  sanityCheck(): void {
    let position = 0
    for (const txn of this.abortedTxns()) {
      if (txn.lastOffset < this.baseOffset) {
        throw new CorruptIndexError(
          `the marker at offset ${txn.lastOffset} is below the base offset ${this.baseOffset}`,
          { file: this.#path, position, offset: txn.lastOffset },
        )
      }
      this.#summarize(position / ABORTED_TXN_BYTES, txn)
      position += ABORTED_TXN_BYTES
    }
  }

  /** Makes all entries durable. */
  flush(): void {
    this.fileToFlush()?.sync()
  }

  /**
   * Returns the file whose sync makes all entries durable, or undefined if there is nothing to
   * sync.
   */
  fileToFlush(): OpenFile | undefined {
    return this.#writable ? this.#file : undefined
  }

  close(): void {
    this.#file?.close()
    this.#file = undefined
    this.#truncateSummaries(0)
  }

  updatePath(path: string): void {
    this.#path = path
  }
}
