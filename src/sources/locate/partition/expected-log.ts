/**
 * The expected log of a partition: the offsets and segments that the log should have according to
 * its side files, which are the indexes, producer snapshots, leader epochs and checkpoints.
 * Comparing it with the `.log` files that exist shows which offsets are lost
 * (sources/losses/missing-offsets.ts), and what a repair has to restore.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { countWhile } from '../../../base/collections/binary-search.ts'
import { highest } from '../../../base/collections/highest.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { NodeLayout } from '../../../kafka/internal-topics/placement/node-layout.ts'
import {
  checkpointedName,
  CLEANED_SUFFIX,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  DELETED_SUFFIX,
  type EpochEntry,
  type FileSystem,
  knownEpochs,
  LOG_SUFFIX,
  logFileName,
  OFFSET_INDEX_SUFFIX,
  OffsetIndex,
  offsetIndexFileName,
  offsetOfPassMark,
  type OffsetPosition,
  offsetsOfFiles,
  type LogDirState,
  SNAPSHOT_SUFFIX,
  storedOffsetsOf,
  SWAP_SUFFIX,
  SwapView,
  TimeIndex,
  timeIndexFileName,
  type TimestampOffset,
} from '../../../storage/index.ts'
import { unlisted } from '../../scan/partition-listing.ts'
import type { PartitionDir } from '../log-place.ts'

/** The contents of a segment according to its offset index and its time index. */
export interface ExpectedSegment {
  readonly entries: readonly OffsetPosition[]
  /** The last entry of the time index, or undefined if it has none. */
  readonly newest: TimestampOffset | undefined
  /** The offset after the last one that the indexes name, or the base offset if they name none. */
  readonly endOffset: bigint
}

interface Index<E> {
  readonly entries: number
  entry(n: number): E
  close(): void
}

type EntryReader = <E extends { readonly offset: bigint }>(
  index: Index<E>,
  keyOf: (entry: E) => number | bigint,
) => E[]

/**
 * The contents of a log before any damage, according to its side files. The constructor reads only
 * the file names and the checkpoints. Indexes and leader epochs are read on demand.
 */
export class ExpectedLog {
  /**
   * The file system in which the `.swap` segments of a finished compaction appear under their final
   * names.
   */
  readonly fs: FileSystem
  /** The file system in which all files have their stored names. */
  readonly storedFs: FileSystem
  readonly dir: string
  /** The entries of the partition directory, as `fs` lists them. */
  readonly names: readonly string[]
  /**
   * The partition's entries in the checkpoints of its log directory. Undefined outside a log
   * directory.
   */
  readonly logDirState: LogDirState | undefined
  /** The offset below which records were deleted on purpose. */
  readonly logStartOffset: bigint
  /** The base offsets of the segments that have a `.log` file, in ascending order. */
  readonly bases: readonly bigint[]
  /**
   * The base offsets of the segments that have an offset index but no `.log` file, in ascending
   * order.
   */
  readonly lostBases: readonly bigint[]
  /**
   * The offsets of the producer snapshots, in ascending order. At each of them a segment began or
   * the log was closed.
   */
  readonly snapshots: readonly bigint[]
  /**
   * The base offsets of the `.log.cleaned`, `.log.swap` and `.log.deleted` files, which the cleaner
   * is writing, is putting in place, or has replaced. Retention creates `.log.deleted` files too.
   */
  readonly cleanerLogs: Readonly<Record<'cleaned' | 'swapped' | 'deleted', readonly bigint[]>>
  /** Gives the cleaner's checkpointed offset as it was when this object was created. */
  readonly #cleanedTo: () => bigint | undefined
  /** Gives the same offset after checking the disk for a newer checkpoint. */
  readonly #readCleanedTo: () => bigint | undefined
  /**
   * The offset that the cleaner has reached according to the files in the partition directory
   * itself.
   */
  readonly #markedBelow: bigint
  #epochs: readonly EpochEntry[] | undefined
  #largestBytes: number | undefined
  #cachedSegment: { readonly base: bigint; readonly segment: ExpectedSegment } | undefined

  /**
   * @param checkpoints `current` checks the disk for newer checkpoints and lists the directory
   * again. `last-read` reuses the checkpoints that the node has already read, and the cached
   * listing of `log.fs`, for a cheap first look at each partition.
   */
  constructor(log: PartitionDir, checkpoints: 'current' | 'last-read' = 'current') {
    // `current` bypasses the cached listing of the partition directory, and shows the files as they
    // are now.
    const current = unlisted(log.fs)
    const fs = checkpoints === 'current' ? current : log.fs
    const { dir, node = new NodeLayout([], { fs: current }), keptStartOffset } = log
    const path = resolve(dir)
    const [logDir, name] = [dirname(path), basename(path)]
    const view =
      checkpoints === 'current' || current !== node.fs
        ? node.currentViewOf(logDir, current)
        : node.viewOf(logDir)
    this.logDirState = view.stateOf(name)
    const listed = fs.list(dir)
    this.fs = listed.some((name) => name.endsWith(SWAP_SUFFIX)) ? SwapView.over(fs, dir) : fs
    this.storedFs = fs
    this.dir = dir
    const names = this.fs === fs ? listed : this.fs.list(dir)
    this.names = names
    this.bases = offsetsOfFiles(names, LOG_SUFFIX)
    // Outside a log directory there is no cleaner checkpoint. If the caller knows that the log is
    // compacted, all its closed segments count as cleaned.
    const assumedCleanedTo = log.isCleaned === true ? this.bases.at(-1) : undefined
    const cleanedToIn = (checkpoints: typeof view): (() => bigint | undefined) => {
      const offsets = checkpoints.checkpoint(CLEANER_OFFSET_CHECKPOINT_NAME)
      return () => offsets.get(checkpointedName(name))
    }
    this.#cleanedTo = this.logDirState === undefined ? () => assumedCleanedTo : cleanedToIn(view)
    this.#readCleanedTo = () => cleanedToIn(node.currentViewOf(logDir, current))()
    const stored = storedOffsetsOf(current, dir, this.logDirState)
    // A pass mark is a file in the partition directory whose name gives the offset up to which a
    // pass of the cleaner compacts.
    const marks = listed.flatMap((each) => offsetOfPassMark(each) ?? [])
    this.#markedBelow = highest(0n, stored.compactedBelow, ...marks)
    const deleted = offsetsOfFiles(names, DELETED_SUFFIX)
    const known = new Set([...this.bases, ...deleted])
    const [firstBase = 0n] = this.bases
    // Retention first renames a segment's files to `.deleted`, and a crash may come before any
    // other file records the new log start.
    const retainedFrom = deleted.some((base) => base < firstBase) ? firstBase : 0n
    this.logStartOffset = highest(retainedFrom, stored.logStartOffset, keptStartOffset)
    this.lostBases = offsetsOfFiles(names, OFFSET_INDEX_SUFFIX).filter((base) => !known.has(base))
    this.snapshots = offsetsOfFiles(names, SNAPSHOT_SUFFIX)
    this.cleanerLogs = {
      cleaned: offsetsOfFiles(listed, LOG_SUFFIX + CLEANED_SUFFIX),
      swapped: offsetsOfFiles(listed, LOG_SUFFIX + SWAP_SUFFIX),
      deleted: offsetsOfFiles(listed, LOG_SUFFIX + DELETED_SUFFIX),
    }
  }

  /**
   * The partition's offset in `cleaner-offset-checkpoint`, or undefined if it has none. A failed
   * read of that file is thrown only here, because a log without gaps does not need it.
   */
  get cleanedTo(): bigint | undefined {
    return this.#cleanedTo()
  }

  /**
   * The offset below which the cleaner may have removed records. Unlike the checkpoint, it does not
   * prove that the offsets above it are uncompacted.
   */
  get compactedBelow(): bigint {
    return highest(this.#markedBelow, this.cleanedTo)
  }

  /**
   * Reads the cleaner's checkpoint again, and returns whether it has reached `offset`. A running
   * cleaner may have finished since the node's checkpoints were read.
   */
  isCleanedByNow(offset: bigint): boolean {
    return this.logDirState !== undefined && (this.#readCleanedTo() ?? 0n) >= offset
  }

  get epochs(): readonly EpochEntry[] {
    return (this.#epochs ??= knownEpochs(this.fs, this.dir))
  }

  /** The size of the largest `.log` file in bytes. */
  get largestBytes(): number {
    return (this.#largestBytes ??= this.bases.reduce(
      (most, base) => Math.max(most, this.fs.stat(join(this.dir, logFileName(base)))?.size ?? 0),
      0,
    ))
  }

  segment(base: bigint): ExpectedSegment {
    if (this.#cachedSegment?.base !== base)
      this.#cachedSegment = { base, segment: this.#read(base, risingEntries) }
    return this.#cachedSegment.segment
  }

  /**
   * Returns the `endOffset` of {@link segment} if it is above `offset`, and otherwise undefined. In
   * the second case, usually only the last entries of the indexes are read.
   */
  indexedBeyond(base: bigint, offset: bigint): bigint | undefined {
    if (this.#read(base, lastEntry).endOffset <= offset) return undefined
    const { endOffset } = this.segment(base)
    return endOffset > offset ? endOffset : undefined
  }

  #read(base: bigint, entriesOf: EntryReader): ExpectedSegment {
    const { fs, dir } = this
    const options = { baseOffset: base, writable: false }
    const entries = withIndex(
      () => OffsetIndex.open(fs, join(dir, offsetIndexFileName(base)), options),
      (index: Index<OffsetPosition>) => entriesOf(index, ({ position }) => position),
    )
    const newest = withIndex(
      () => TimeIndex.open(fs, join(dir, timeIndexFileName(base)), options),
      (index: Index<TimestampOffset>) => entriesOf(index, ({ timestamp }) => timestamp),
    ).at(-1)
    const endOffset = highest(base - 1n, entries.at(-1)?.offset, newest?.offset) + 1n
    return { entries, newest, endOffset }
  }
}

/**
 * Opens an index, reads entries from it and closes it. An index that is absent or damaged proves
 * nothing, and gives no entries.
 */
function withIndex<E>(open: () => Index<E>, read: (index: Index<E>) => E[]): E[] {
  const index = ifIntact(open)
  try {
    return (index && ifIntact(() => read(index))) ?? []
  } finally {
    index?.close()
  }
}

/**
 * Reads the entries of an index up to its preallocated zeros. Returns none if they are out of
 * order.
 */
const risingEntries: EntryReader = (index, keyOf) => {
  const entries: ReturnType<typeof index.entry>[] = []
  for (let n = 0; n < index.entries; n++) {
    const [entry, last] = [index.entry(n), entries.at(-1)]
    if (keyOf(entry) <= 0) break
    if (last !== undefined && (keyOf(entry) <= keyOf(last) || entry.offset < last.offset)) return []
    entries.push(entry)
  }
  return entries
}

/**
 * Reads only the last used entry of an index. The search doubles its step from the start, so that
 * it reads no further into the preallocated zeros than there are entries.
 */
const lastEntry: EntryReader = (index, keyOf) => {
  const isUsed = (n: number): boolean => n < index.entries && keyOf(index.entry(n)) > 0
  let bound = 1
  while (isUsed(bound)) bound *= 2
  const count = countWhile(bound, isUsed)
  return count === 0 ? [] : [index.entry(count - 1)]
}
