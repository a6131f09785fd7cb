import { CorruptIndexError, LossNotAcceptedError, StorageIoError } from '../../base/errors.ts'
import { isDataError, isFailedRead } from '../../base/machine-failure.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  CLEANED_SUFFIX,
  offsetIndexFileName,
  timeIndexFileName,
  txnIndexFileName,
  type FileSuffix,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import type { IndexOptions } from './index-file.ts'
import { OffsetIndex } from './offset-index.ts'
import type { SegmentContext } from './context.ts'
import { TIME_INDEX_ENTRY_BYTES, TimeIndex } from './time-index.ts'
import { TransactionIndex } from './txn-index.ts'

/**
 * The three indexes of a segment: offset, time and transaction. Each index file is opened, and if
 * necessary created, when it is first needed. A segment that is appended to always has the offset
 * index and the time index.
 */
export class SegmentIndexes {
  readonly #context: SegmentContext
  readonly #baseOffset: bigint
  #suffix: FileSuffix
  #offset: OffsetIndex | undefined
  #time: TimeIndex | undefined
  #txn: TransactionIndex | undefined
  /**
   * Whether the time index gets its full size when it is opened, because {@link reserveFull} has
   * left it closed.
   */
  #reservesTime = false

  constructor(context: SegmentContext, baseOffset: bigint, suffix: FileSuffix) {
    this.#context = context
    this.#baseOffset = baseOffset
    this.#suffix = suffix
  }

  get offset(): OffsetIndex {
    return (this.#offset ??= this.#open(OffsetIndex, this.#path(offsetIndexFileName)))
  }

  get time(): TimeIndex {
    if (this.#time === undefined) {
      this.#time = this.#open(TimeIndex, this.#path(timeIndexFileName))
      if (this.#reservesTime) this.#time.reserve(this.#context.config.segmentIndexBytes)
    }
    return this.#time
  }

  get txn(): TransactionIndex {
    if (this.#txn !== undefined) return this.#txn
    const index = TransactionIndex.open(this.#context.fs, this.#path(txnIndexFileName), {
      baseOffset: this.#baseOffset,
      writable: !this.#context.readOnly,
      readsWholeVersion: this.#context.rules?.readsWholeTxnVersion,
    })
    try {
      this.#context.checkTxnIndex?.(index)
    } catch (error) {
      index.close()
      throw error
    }
    return (this.#txn = index)
  }

  /**
   * Opens the offset or the time index. If a read-only log cannot read the file because of an I/O
   * error, it treats the index as missing, and scans the log instead.
   */
  #open<Index>(
    type: { open(fs: FileSystem, path: string, options: IndexOptions): Index },
    path: string,
  ): Index {
    const { fs, readOnly } = this.#context
    try {
      return type.open(fs, path, this.#options())
    } catch (error) {
      if (!readOnly || !(error instanceof StorageIoError && isFailedRead(error))) throw error
      return type.open(fs, path, { ...this.#options(), ignoresFile: true })
    }
  }

  #options(): IndexOptions {
    return {
      baseOffset: this.#baseOffset,
      maxIndexBytes: this.#context.config.segmentIndexBytes,
      writable: !this.#context.readOnly,
      grows: this.#context.hasTooManySegments !== undefined,
    }
  }

  #path(name: (baseOffset: bigint, suffix: FileSuffix) => string): string {
    return pathIn(this.#context.dir, name(this.#baseOffset, this.#suffix))
  }

  /** Throws CorruptIndexError if the files are missing or cannot belong to this segment. */
  sanityCheck(timeIndexIsNew: boolean): void {
    const path = this.#path(offsetIndexFileName)
    if (!this.#context.fs.exists(path)) {
      throw new CorruptIndexError('the offset index is missing', { file: path })
    }
    if (timeIndexIsNew) this.time.resize(0)
    this.txn.sanityCheck()
  }

  /**
   * Runs `rebuild` so that a crash cannot leave half-built indexes. This is for a segment that the
   * next opening would not recover, because it lies below the recovery point. The offset index has
   * another name until all three indexes are durable, so after a crash the opening finds it
   * missing. Kafka trusts the empty files instead, and its retention then dates the segment to
   * 1970.
   * @param commit must call `rename`, at once or later, which gives the offset index its real name
   */
  *rebuildAtomically(rebuild: Steps<unknown>, commit: (rename: () => void) => void): Steps<void> {
    const { fs, dir } = this.#context
    const path = this.#path(offsetIndexFileName)
    const draft = path + CLEANED_SUFFIX
    if (fs.exists(path)) {
      fs.rename(path, draft)
      fs.syncDirectory(dir)
    }
    this.#offset = OffsetIndex.open(fs, draft, this.#options())
    const finish = (): void => {
      this.flush()
      commit(() => {
        fs.rename(draft, path)
        this.offset.updatePath(path)
      })
    }
    try {
      yield* rebuild
    } catch (error) {
      // If the records themselves are damaged, the rebuild is committed anyway, so that the files
      // are as Kafka leaves them.
      const isIoOrRefusal = error instanceof StorageIoError || error instanceof LossNotAcceptedError
      if (isDataError(error) && !isIoOrRefusal) finish()
      throw error
    }
    finish()
  }

  /** Drops all entries except the first `kept` ones, before a rebuild. */
  reset(kept = { offsetEntries: 0, timeEntries: 0 }): void {
    this.offset.reset(kept.offsetEntries)
    this.time.reset(kept.timeEntries)
    this.txn.reset()
  }

  /**
   * Removes the entries at or above `offset`, and restores the full size of the offset index and
   * the time index.
   */
  truncateTo(offset: bigint): void {
    this.offset.truncateTo(offset)
    this.time.truncateTo(offset)
    this.txn.truncateTo(offset)
    // Kafka leaves the removed entries in the files, where after a crash they would be taken as
    // proof of lost records. Trimming erases them.
    this.offset.trimToValidSize()
    this.time.trimToValidSize()
    this.#resizeToFull()
  }

  /** Sets the offset and the time index to their largest size, as the active segment has them. */
  #resizeToFull(): void {
    const { segmentIndexBytes } = this.#context.config
    this.offset.resize(segmentIndexBytes)
    this.time.resize(segmentIndexBytes)
  }

  /** Gives both indexes their largest size, but changes no file before the next entry is written. */
  reserveFull(): void {
    const { segmentIndexBytes } = this.#context.config
    this.offset.reserve(segmentIndexBytes)
    this.#reservesTime = true
    if (this.#time === undefined && this.#hasUsualTimeIndex()) return
    this.time.reserve(segmentIndexBytes)
  }

  /**
   * Whether the time index exists with a plausible size for a closed one, so that it need not be
   * opened yet. A missing file is created at once, so that a new directory has both indexes.
   */
  #hasUsualTimeIndex(): boolean {
    const size = this.#context.fs.stat(this.#path(timeIndexFileName))?.size
    if (size === undefined || size % TIME_INDEX_ENTRY_BYTES !== 0) return false
    return size <= this.#context.config.segmentIndexBytes
  }

  /** Trims the preallocated space off the indexes that are open. */
  trimOpened(): void {
    this.#offset?.trimToValidSize()
    this.#time?.trimToValidSize()
  }

  open(): readonly [OffsetIndex, TimeIndex, TransactionIndex] {
    return [this.offset, this.time, this.txn]
  }

  flush(): void {
    for (const index of this.open()) index.flush()
  }

  /**
   * Flushes only the indexes that are open, so that an unused index is not created just to be
   * flushed.
   */
  flushOpened(): void {
    this.#offset?.flush()
    this.#time?.flush()
    this.#txn?.flush()
  }

  /** Updates the paths after the files were renamed to another suffix. */
  updateSuffix(suffix: FileSuffix): void {
    this.#suffix = suffix
    this.#offset?.updatePath(this.#path(offsetIndexFileName))
    this.#time?.updatePath(this.#path(timeIndexFileName))
    this.#txn?.updatePath(this.#path(txnIndexFileName))
  }

  /** Closes the files without writing or trimming them. */
  closeHandles(): void {
    this.#offset?.closeHandle()
    this.#time?.closeHandle()
    this.#txn?.close()
  }
}
