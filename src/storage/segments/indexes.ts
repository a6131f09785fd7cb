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
 * The three indexes of a segment. An index file is opened, and made, when it is first needed; a segment that is appended
 * to has the offset and the time index.
 */
export class SegmentIndexes {
  readonly #context: SegmentContext
  readonly #baseOffset: bigint
  #suffix: FileSuffix
  #offset: OffsetIndex | undefined
  #time: TimeIndex | undefined
  #txn: TransactionIndex | undefined
  /** The time index gets its full size when it is opened. */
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

  /** A reader does without an offset or time index that the disk does not deliver, and scans the log as it does if one is missing. */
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
   * For a rebuild that no recovery point would make the next opening repeat. The offset index has another name until all three are
   * durable, so that opening finds it missing. Kafka trusts the empty files, and retention takes the segment for one of 1970.
   * @param commit gives the index its name, at once or later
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
      // After a fault of the records the files are as Kafka leaves them.
      const isOurs = error instanceof StorageIoError || error instanceof LossNotAcceptedError
      if (isDataError(error) && !isOurs) finish()
      throw error
    }
    finish()
  }

  /** Forgets the entries after those that are kept, as before a rebuild. */
  reset(kept = { offsetEntries: 0, timeEntries: 0 }): void {
    this.offset.reset(kept.offsetEntries)
    this.time.reset(kept.timeEntries)
    this.txn.reset()
  }

  /** Removes what points at `offset` or after it, and restores the full size of both files. */
  truncateTo(offset: bigint): void {
    this.offset.truncateTo(offset)
    this.time.truncateTo(offset)
    this.txn.truncateTo(offset)
    // Kafka leaves the removed entries in the files, where they would prove a loss after a kill.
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

  /** Whether the time index need not be opened: it has the size of one that was closed. A directory that is new gets both files. */
  #hasUsualTimeIndex(): boolean {
    const size = this.#context.fs.stat(this.#path(timeIndexFileName))?.size
    if (size === undefined || size % TIME_INDEX_ENTRY_BYTES !== 0) return false
    return size <= this.#context.config.segmentIndexBytes
  }

  /** Cuts off what was preallocated of those in use. */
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

  /** Only those in use: an index that was never used is not created just to be flushed. */
  flushOpened(): void {
    this.#offset?.flush()
    this.#time?.flush()
    this.#txn?.flush()
  }

  /** The files got another suffix. */
  updateSuffix(suffix: FileSuffix): void {
    this.#suffix = suffix
    this.#offset?.updatePath(this.#path(offsetIndexFileName))
    this.#time?.updatePath(this.#path(timeIndexFileName))
    this.#txn?.updatePath(this.#path(txnIndexFileName))
  }

  /** Closes the files as they are. */
  closeHandles(): void {
    this.#offset?.closeHandle()
    this.#time?.closeHandle()
    this.#txn?.close()
  }
}
