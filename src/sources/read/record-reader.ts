import { join } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import {
  CorruptIndexError,
  CorruptSnapshotError,
  OffsetOutOfRangeError,
} from '../../base/errors.ts'
import {
  type FileSystem,
  findOffsetByTimestamp,
  logFileName,
  LogSegment,
  offsetOfFileName,
  parseFileName,
  readSnapshotFile,
  type RemotePart,
  RenamingFileSystem,
  type SegmentContext,
  SNAPSHOT_SUFFIX,
  segmentBases,
} from '../../storage/index.ts'
import type { LogPlace } from '../locate/former-log.ts'
import type { ProducersAt } from '../outcomes/transaction-outcomes.ts'
import { type FalseNames, falseNames, withRightNames } from '../scan/false-names.ts'
import {
  PartitionWalk,
  type PartitionWalkOptions,
  readOnlyContext,
} from '../scan/partition-walk.ts'
import { backwardStarts, type ListedLog } from './backward-starts.ts'
import { isDamage } from './damage.ts'
import { IndexedAborts } from './indexed-aborts.ts'
import { startOfLastRecords } from './last-records.ts'
import { RecordPass, type Selection } from './record-pass.ts'
import type { LogSearch, SearchThreads } from './search-threads.ts'
import { TransactionView } from './transaction-view.ts'
import { endOfSegmentAt } from '../scan/segment-end.ts'

const NO_NAMES: FalseNames = new Map()

export interface RecordReaderOptions {
  readonly fs: FileSystem
  readonly node?: LogPlace['node']
  /** From `log-start-offset-checkpoint`; the first segment's base by default. */
  readonly logStartOffset?: bigint | undefined
  /** From `replication-offset-checkpoint`; the log end by default. */
  readonly highWatermark?: bigint | undefined
  /** Base offset of the one segment to read. */
  readonly segment?: bigint | undefined
  /** Segments that were renamed count by their batches; for those who skip damage. */
  readonly corrects?: boolean | undefined
  /** Search ahead when there is a filter. */
  readonly threads?: SearchThreads | undefined
}

/**
 * Reads the records of a partition directory without opening it as a log: nothing is repaired, one segment is open at a
 * time, damage is reported and can be passed, and what a writer adds can be followed.
 */
export class RecordReader {
  readonly dir: string
  readonly logStartOffset: bigint
  readonly #context: SegmentContext
  readonly #options: RecordReaderOptions
  /** Base offset of the one segment to read. */
  readonly #segment: bigint | undefined
  #logEndOffset: bigint | undefined

  /** Throws NotAPartitionError for a directory without segments. */
  constructor(dir: string, options: RecordReaderOptions) {
    this.dir = dir
    this.#options = options
    const context = readOnlyContext(options.fs, dir)
    const names = options.corrects === true ? falseNames(context.fs, dir) : NO_NAMES
    this.#context = { ...context, fs: withRightNames(context.fs, dir, names) }
    this.#segment =
      options.segment === undefined ? undefined : (names.get(options.segment) ?? options.segment)
    const walker = new PartitionWalk(this.#context, { read: 'headers', startOffset: 0n })
    walker.close()
    const first = this.#bases[0] ?? 0n
    const { logStartOffset = this.#remotePart?.logStartOffset ?? first } = options
    this.logStartOffset = logStartOffset > first ? logStartOffset : first
  }

  get #remotePart(): RemotePart | undefined {
    return this.#context.fs.mounts?.remotePartOf(this.dir)
  }

  get #bases(): readonly bigint[] {
    const bases = segmentBases(this.#context.fs, this.#context.dir)
    const segment = this.#segment
    return segment === undefined ? bases : bases.filter((base) => base === segment)
  }

  /** Base offset of the first segment that is not to be read. */
  get #toSegment(): bigint | undefined {
    const segment = this.#segment
    if (segment === undefined) return undefined
    return segmentBases(this.#context.fs, this.#context.dir).find((base) => base > segment)
  }

  #walker(options: {
    readonly read: 'whole' | 'headers'
    readonly startOffset: bigint
    readonly fromSegment?: bigint | undefined
    readonly follow?: boolean | undefined
    readonly corrects?: boolean | undefined
    readonly passes?: PartitionWalkOptions['passes']
  }): PartitionWalk {
    const fromSegment = options.fromSegment ?? this.#segment
    const toSegment = this.#toSegment
    return new PartitionWalk(this.#context, {
      read: options.read,
      startOffset: options.startOffset,
      ...(fromSegment !== undefined && { fromSegment }),
      ...(toSegment !== undefined && { toSegment }),
      follow: options.follow === true,
      corrects: options.corrects === true && options.follow !== true,
      passes: options.passes,
      reportsGaps: true,
    })
  }

  /** The offset after the last intact batch. */
  get logEndOffset(): bigint {
    return (this.#logEndOffset ??= this.#readEnd())
  }

  /** The highest offset counts, because a false one in the last batch would end reading before it. */
  #readEnd(): bigint {
    const last = this.#bases.at(-1) ?? 0n
    let end = highest(last, this.logStartOffset)
    endOfSegmentAt(this.#context, last, {
      read: 'headers',
      visit: ({ lastOffset }) => {
        if (lastOffset >= end) end = lastOffset + 1n
      },
    })
    return end
  }

  /** An offset, moved into log start .. log end. */
  nearest(offset: bigint): bigint {
    const { logStartOffset, logEndOffset } = this
    if (offset < logStartOffset) return logStartOffset
    return offset > logEndOffset ? logEndOffset : offset
  }

  /** The high watermark, within log start and log end. */
  get highWatermark(): bigint {
    return this.nearest(this.#options.highWatermark ?? this.logEndOffset)
  }

  /** The marker of a transaction may be in a later segment than the one that is read. */
  get #partitionHighWatermark(): bigint {
    if (this.#segment === undefined) return this.highWatermark
    return new RecordReader(this.dir, { ...this.#options, segment: undefined }).highWatermark
  }

  /** Offset of the first record with this time or a later one; undefined if there is none. */
  offsetForTimestamp(timestamp: bigint): bigint | undefined {
    const { logStartOffset } = this
    // Below it are the names of the engine for the start, the end and others.
    if (timestamp < 0n) return logStartOffset
    try {
      for (const base of this.#bases) {
        const segment = LogSegment.open({ ...this.#context, usesUntrimmedIndexes: true }, base)
        try {
          if (segment.largestTimestamp < timestamp) continue
          const found = findOffsetByTimestamp(segment, timestamp, this.logStartOffset)
          if (found !== undefined) return found.offset
        } finally {
          segment.closeHandles()
        }
      }
      return undefined
    } catch (error) {
      if (!isDamage(error) && !(error instanceof CorruptIndexError)) throw error
      return this.#searchTimestamp(timestamp)
    }
  }

  /** The same without indexes, past damage. */
  #searchTimestamp(timestamp: bigint): bigint | undefined {
    const walker = this.#walker({ read: 'whole', startOffset: this.logStartOffset })
    for (const event of walker) {
      if (event.kind !== 'batch' || event.batch.maxTimestamp < timestamp) continue
      try {
        for (const record of event.batch.records()) {
          if (record.timestamp >= timestamp && record.offset >= this.logStartOffset) {
            return record.offset
          }
        }
      } catch (error) {
        if (!isDamage(error)) throw error
      }
    }
    return undefined
  }

  /**
   * Begins to read. Close what it returns.
   *
   * Throws OffsetOutOfRangeError for a start outside log start .. log end.
   */
  read(selection: Selection = {}): RecordPass {
    const { logStartOffset, logEndOffset } = this
    const { startOffset, startTimestamp } = selection
    if (startOffset !== undefined && (startOffset < logStartOffset || startOffset > logEndOffset)) {
      throw new OffsetOutOfRangeError(
        `offset ${startOffset} is outside the log, which begins at ${logStartOffset} and ends at ${logEndOffset}`,
        {
          file: this.dir,
          offset: startOffset,
          hint: '--offset earliest and --offset latest are always valid',
        },
      ).withNearest(this.nearest(startOffset))
    }
    let start = startOffset ?? logStartOffset
    // All records before it are older: the time index has the largest time so far.
    if (startOffset === undefined && startTimestamp !== undefined) {
      start = this.offsetForTimestamp(startTimestamp) ?? logEndOffset
    }
    const follow = selection.follow === true
    const viewTransactions = (): TransactionView => this.#viewTransactions(start, selection)
    const transactions = selection.isolation === 'read_committed' ? viewTransactions() : undefined
    try {
      if (selection.last !== undefined) start = this.#startOfLast(selection, transactions)
    } catch (error) {
      transactions?.close()
      throw error
    }
    // Without it reading would run after a writer for ever.
    const isOpen = follow || selection.corrects === true // the log end may be what is damaged
    const endOffset = smallest(selection.endOffset, isOpen ? undefined : logEndOffset)
    const decidedTo = smallest(endOffset, transactions?.lastStableOffset)
    const search = follow ? undefined : this.#search(start, decidedTo ?? logEndOffset, selection)
    return new RecordPass({
      walker: this.#walker({
        read: 'whole',
        startOffset: start,
        follow,
        corrects: selection.corrects,
        passes: search && ((path, position) => search.quietAt(path, position)),
      }),
      startOffset: start,
      endOffset,
      selection,
      transactions,
      viewTransactions,
      search,
    })
  }

  /** Threads that look for the selected records ahead of the walk. */
  #search(startOffset: bigint, endOffset: bigint, selection: Selection): LogSearch | undefined {
    const { threads } = this.#options
    const { filter, startTimestamp, endTimestamp, control, maxDecompressedBytes } = selection
    if (threads === undefined || filter === undefined) return undefined
    // Threads open files by their names on the disk.
    if (this.#context.fs instanceof RenamingFileSystem) return undefined
    const bases = this.#bases
    const first = bases.findLast((base) => base <= startOffset) ?? 0n
    const logs = bases
      .filter((base) => base >= first && base < endOffset)
      .map((baseOffset) => {
        const path = join(this.dir, logFileName(baseOffset))
        return { path, baseOffset, size: this.#context.fs.stat(path)?.size ?? 0 }
      })
    return threads.search(logs, {
      filter: filter.message,
      startTimestamp,
      endTimestamp,
      control: control === true,
      maxDecompressedBytes,
      endOffset,
    })
  }

  #listed(): ListedLog {
    const { logStartOffset, logEndOffset } = this
    const context = this.#context
    return { context, bases: segmentBases(context.fs, context.dir), logStartOffset, logEndOffset }
  }

  /** See {@link backwardStarts}. */
  backwardStarts({ last = 1, endOffset, isolation }: Selection): Iterable<bigint> {
    return backwardStarts(this.#listed(), {
      startOffset: this.logStartOffset,
      endOffset: this.nearest(endOffset ?? this.logEndOffset),
      count: last,
      // Each pass follows the transactions from a producer snapshot, and those lie between segments.
      isBySegment: isolation === 'read_committed',
    })
  }

  #startOfLast(selection: Selection, transactions: TransactionView | undefined): bigint {
    const stable = transactions?.lastStableOffset
    const endOffset = lowest(this.logEndOffset, selection.endOffset, stable)
    const start = startOfLastRecords(this.#listed(), { selection, endOffset, transactions })
    // Counting may have led the view to batches that contradict the snapshot with which it began.
    return transactions?.lastStableOffset === stable
      ? start
      : this.#startOfLast(selection, transactions)
  }

  #viewTransactions(startOffset: bigint, { last, follow = false }: Selection): TransactionView {
    // Segments that take requests are not walked twice: their transaction indexes are believed.
    const remoteEnd =
      this.#remotePart?.localLogStartOffset ??
      (this.#context.fs.mounts?.isOverNetwork(this.dir) === true ? this.highWatermark : 0n)
    const isFromEnd = last !== undefined && remoteEnd === 0n
    const start = this.#newestSnapshot(
      isFromEnd ? this.highWatermark : highest(remoteEnd, startOffset),
    )
    const isIndexed = !isFromEnd && start.from > startOffset
    return new TransactionView({
      context: this.#context,
      node: this.#options.node,
      start,
      follow,
      earlierStart: isFromEnd ? (offset) => this.#newestSnapshot(offset) : undefined,
      before: isIndexed ? new IndexedAborts(this.#context, start.from) : undefined,
      highWatermark: this.#partitionHighWatermark,
      checkpoint: this.#options.highWatermark,
    })
  }

  /** The state of producers at or below an offset; the log start and no producers if no snapshot can be used. */
  #newestSnapshot(offset: bigint): ProducersAt {
    const { fs, dir } = this.#context
    const names = fs
      .list(dir)
      .filter((name) => name.endsWith(SNAPSHOT_SUFFIX) && parseFileName(name) !== undefined)
    for (const name of names.reverse()) {
      const from = offsetOfFileName(name) ?? 0n
      if (from > offset || from <= this.logStartOffset) continue
      try {
        return { from, producers: readSnapshotFile(fs, join(dir, name)) }
      } catch (error) {
        if (!(error instanceof CorruptSnapshotError)) throw error
      }
    }
    return { from: this.logStartOffset, producers: [] }
  }
}

function smallest(a: bigint | undefined, b: bigint | undefined): bigint | undefined {
  if (a === undefined || b === undefined) return a ?? b
  return a < b ? a : b
}
