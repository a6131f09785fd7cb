/**
 * Reads one listing of a partition directory, which is its files as they were at one moment
 * (sources/scan/partition-listing.ts). `ListingReader` finds the log's start and end, resolves a
 * time or a count of last records to an offset, sets up the scan for transactions, and opens a
 * `ListingPass`, which delivers the batches. It does not handle a broker's changes:
 * `LivePartitionReader` creates a new one for each listing.
 */
import assert from 'node:assert/strict'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { NotAPartitionError, OffsetOutOfRangeError } from '../../base/errors.ts'
import {
  offsetsOfFiles,
  segmentBases,
  type SegmentContext,
  SNAPSHOT_SUFFIX,
} from '../../storage/index.ts'
import { findProducersAt, type ProducersAt } from '../../sources/outcomes/side-files.ts'
import type { OngoingTransaction } from '../../sources/outcomes/open-transactions.ts'
import {
  type MisnamedSegments,
  findMisnamedSegments,
  withRightNames,
} from '../../sources/scan/misnamed-segments.ts'
import {
  PartitionWalk,
  type PartitionWalkOptions,
  readOnlyContext,
} from '../../sources/scan/partition-walk.ts'
import { backwardStarts, type ListedLog } from '../last/backward-starts.ts'
import { CommittedRecords, type TransactionContext } from '../transactions/committed-records.ts'
import {
  type LookaheadOptions,
  TransactionLookahead,
} from '../transactions/transaction-lookahead.ts'
import type { Batch } from '../../records/batch.ts'
import { IndexedAborts } from '../../sources/outcomes/indexed-aborts.ts'
import { startOfLastRecords } from '../last/last-records.ts'
import { ListingPass, type PassSelection } from './listing-pass.ts'
import { TransactionView } from '../transactions/transaction-view.ts'
import { endOfSegmentAt } from '../../sources/scan/segment-end.ts'
import { PartitionListing } from '../../sources/scan/partition-listing.ts'
import { searchTime } from '../../sources/scan/time-search.ts'
import type { LogPlace } from '../../sources/locate/log-place.ts'

const NO_NAMES: MisnamedSegments = new Map()

/** The end of the last intact batch: the offset after it, and the byte position after it. */
export interface ListingEnd {
  readonly offset: bigint
  /** The byte position, in the last segment that is read. */
  readonly position: number
}

export interface ListingReaderOptions {
  /**
   * Returns the transactions of the whole log, if the readers of several of its files share them.
   * `lookahead` does that for the default isolation.
   */
  readonly transactions?: (() => TransactionView) | undefined
  readonly lookahead?: (() => TransactionLookahead) | undefined
  /**
   * The log start from `log-start-offset-checkpoint`; the first segment's base offset by default.
   */
  readonly logStartOffset?: bigint | undefined
  /** The high watermark from `replication-offset-checkpoint`; the log end by default. */
  readonly highWatermark?: bigint | undefined
  /**
   * The log end of an earlier reader of the same files, so that both end there even if the log has
   * grown.
   */
  readonly end?: ListingEnd | undefined
  /** The base offset of the one segment to read; undefined to read all segments. */
  readonly segment?: bigint | undefined
  /**
   * Whether a misnamed segment is placed by the offsets of its batches
   * (sources/scan/misnamed-segments.ts). It is set by the readers that skip damage.
   */
  readonly corrects?: boolean | undefined
}

/**
 * Reads the records of a partition directory without opening it as a `Log`. Nothing is repaired,
 * one segment is open at a time, damage is reported and can be skipped, and a writer's appends can
 * be followed.
 */
export class ListingReader {
  readonly dir: string
  readonly logStartOffset: bigint
  readonly #log: LogPlace
  readonly #context: SegmentContext
  readonly #options: ListingReaderOptions
  /** The base offsets of all segments, even if only one is read. */
  readonly #allBases: readonly bigint[]
  /** The base offset of the one segment to read; undefined to read all segments. */
  readonly #segment: bigint | undefined
  #end: ListingEnd | undefined

  /** Throws NotAPartitionError for a directory without segments. */
  constructor(log: LogPlace, options: ListingReaderOptions = {}) {
    const dir = (this.dir = log.dir)
    this.#log = { ...log, fs: PartitionListing.of(log.fs, dir) }
    this.#end = options.end
    this.#options = options
    const context = readOnlyContext(this.#log.fs, dir)
    const names = options.corrects === true ? findMisnamedSegments(context.fs, dir) : NO_NAMES
    this.#context = { ...context, fs: withRightNames(context.fs, dir, names) }
    this.#segment =
      options.segment === undefined ? undefined : (names.get(options.segment) ?? options.segment)
    this.#allBases = segmentBases(this.#context.fs, dir)
    if (this.#allBases.length === 0)
      throw new NotAPartitionError(`${dir} holds no .log file`, { file: dir })
    const first = this.firstBase
    const { logStartOffset = log.origin.remotePart?.logStartOffset ?? first } = options
    this.logStartOffset = logStartOffset > first ? logStartOffset : first
  }

  get #bases(): readonly bigint[] {
    return this.#segment === undefined ? this.#allBases : [this.#segment]
  }

  /** The base offset of the first segment that is read. */
  get firstBase(): bigint {
    return this.#bases[0] ?? 0n
  }

  /**
   * The base offset of the segment after the one that is read; undefined if all are read, or none
   * follows.
   */
  get nextSegment(): bigint | undefined {
    const segment = this.#segment
    if (segment === undefined) return undefined
    return this.#allBases.find((base) => base > segment)
  }

  #rangeFrom(
    startOffset: bigint,
  ): Pick<PartitionWalkOptions, 'startOffset' | 'bases' | 'fromSegment' | 'toSegment'> {
    return {
      startOffset,
      bases: this.#allBases,
      fromSegment: this.#segment,
      toSegment: this.nextSegment,
    }
  }

  /** The offset after the last intact batch. */
  get logEndOffset(): bigint {
    return this.end.offset
  }

  get end(): ListingEnd {
    return (this.#end ??= this.#readEnd())
  }

  /**
   * Finds the log end in the last segment. The highest offset of any batch counts, because a
   * falsely low one in the last batch would end reading before that batch.
   */
  #readEnd(): ListingEnd {
    const last = this.#bases.at(-1) ?? 0n
    const end = { offset: highest(last, this.logStartOffset), position: 0 }
    endOfSegmentAt(this.#context, last, {
      read: 'headers',
      visit: ({ lastOffset, sizeInBytes }, position) => {
        if (lastOffset >= end.offset) end.offset = lastOffset + 1n
        end.position = position + sizeInBytes
      },
    })
    return end
  }

  /** Returns an offset clamped to the range from the log start to the log end. */
  nearest(offset: bigint): bigint {
    const { logStartOffset, logEndOffset } = this
    if (offset < logStartOffset) return logStartOffset
    return offset > logEndOffset ? logEndOffset : offset
  }

  /**
   * Returns the offset for `--offset latest`, where a read begins that wants only what is appended
   * from now on. A read that follows committed records begins at the first open transaction, as
   * Kafka's consumer does, or it would get only the rest of that transaction.
   */
  latestOffset({
    follow,
    isolation = 'read_uncommitted',
    highWatermark,
  }: Omit<PassSelection, 'startOffset'>): bigint {
    const { logEndOffset } = this
    // Open transactions matter only if they can still end. The writer in this process ends none,
    // and none ends in a segment that is not the last.
    const mayGoOn = follow === true && highWatermark === undefined && this.nextSegment === undefined
    if (!mayGoOn || isolation === 'read_uncommitted') return logEndOffset
    const start = this.#newestSnapshot(logEndOffset)
    const lookahead = this.#lookAhead(true, () => ({ start }))
    try {
      const open = lookahead.openAfter(logEndOffset - 1n)
      return this.nearest(lowest(logEndOffset, ...open.map(({ firstOffset }) => firstOffset)))
    } finally {
      lookahead.close()
    }
  }

  /** The high watermark, clamped to the log's range. */
  get highWatermark(): bigint {
    return this.nearest(this.#options.highWatermark ?? this.logEndOffset)
  }

  /**
   * The high watermark of the whole partition, even if only one segment is read, because a
   * transaction's marker may be in a later segment.
   */
  get #partitionHighWatermark(): bigint {
    if (this.#segment === undefined) return this.highWatermark
    return new ListingReader(this.#log, { ...this.#options, segment: undefined, end: undefined })
      .highWatermark
  }

  /**
   * Whether an offset beyond the log end may belong to damaged batches there, whose offsets no
   * header shows. A pass from the log end reports that damage.
   */
  mayBeInDamagedEnd(offset: bigint | undefined): boolean {
    if (offset === undefined || offset <= this.logEndOffset) return false
    const walk = new PartitionWalk(this.#context, {
      ...this.#rangeFrom(this.logEndOffset),
      read: 'whole',
      doubtsBelow: MAX_INT64,
    })
    const [first] = walk
    return first?.kind === 'damage'
  }

  /** Returns an offset before which all records are older than `timestamp`. */
  startOfTime(timestamp: bigint): bigint {
    // Negative timestamps have special meanings in the engine, such as earliest and latest, and
    // must not reach the search.
    if (timestamp < 0n) return this.logStartOffset
    const { found, gaps, damage } = searchTime(
      this.#context,
      timestamp,
      this.#rangeFrom(this.logStartOffset),
    )
    const first = lowest(found?.offset ?? this.logEndOffset, damage?.offset, gaps[0]?.from)
    return highest(first, this.logStartOffset)
  }

  /**
   * Opens a pass over the selected records. Close it.
   *
   * Throws OffsetOutOfRangeError for a start offset outside the range from the log start to the log
   * end.
   * @param place the facts about the log that the default isolation needs; required with that
   * isolation
   */
  read(selection: PassSelection = {}, place?: TransactionContext): ListingPass {
    const { logStartOffset, logEndOffset } = this
    const { startTimestamp } = selection
    const startOffset = this.mayBeInDamagedEnd(selection.startOffset)
      ? logEndOffset
      : selection.startOffset
    if (startOffset !== undefined && (startOffset < logStartOffset || startOffset > logEndOffset)) {
      throw outOfRangeError(this.dir, startOffset, this)
    }
    let start = startOffset ?? logStartOffset
    if (startOffset === undefined && startTimestamp !== undefined) {
      start = this.startOfTime(startTimestamp)
    }
    const follow = selection.follow === true
    const viewTransactions = (): TransactionView =>
      this.#options.transactions?.() ?? this.viewTransactions(start, selection)
    const transactions = selection.isolation === 'read_committed' ? viewTransactions() : undefined
    let committed: CommittedRecords | undefined
    if (selection.isolation === 'default') {
      assert(place !== undefined)
      const lookahead = this.#options.lookahead?.() ?? this.lookAhead(follow)
      committed = new CommittedRecords(lookahead, place, selection)
    }
    // A pass normally ends at the present log end, or it would run after a busy writer for ever.
    // A pass that corrects offsets does not stop there, because the log end itself may be damaged.
    const isOpenEnded = follow || selection.corrects === true
    const endOffset = isOpenEnded ? selection.endOffset : lowest(logEndOffset, selection.endOffset)
    try {
      if (selection.last !== undefined)
        start = this.#startOfLast(selection, transactions, committed)
      return new ListingPass({
        walker: new PartitionWalk(this.#context, {
          ...this.#rangeFrom(start),
          read: 'whole',
          follow,
          corrects: selection.corrects === true && !follow,
          readAheadBytes: selection.readAheadBytes,
          reportsGaps: true,
          doubtsBelow: selection.endOffset ?? MAX_INT64,
        }),
        startOffset: start,
        endOffset,
        selection,
        transactions,
        committed,
        viewTransactions,
        usesPool: true,
      })
    } catch (error) {
      transactions?.close()
      committed?.close()
      throw error
    }
  }

  #listed(): ListedLog {
    const { logStartOffset, logEndOffset } = this
    const context = this.#context
    return { context, bases: this.#allBases, logStartOffset, logEndOffset }
  }

  /** See {@link backwardStarts}. */
  backwardStarts({ last = 1, endOffset, isolation }: PassSelection): Iterable<bigint> {
    return backwardStarts(this.#listed(), {
      startOffset: this.logStartOffset,
      endOffset: this.nearest(endOffset ?? this.logEndOffset),
      count: last,
      // With `read_committed`, each pass scans the transactions from a producer snapshot, and
      // snapshots lie between segments.
      isBySegment: isolation === 'read_committed',
    })
  }

  /**
   * Returns the offset of the first of the last `selection.last` records that the isolation
   * delivers.
   */
  #startOfLast(
    selection: PassSelection,
    transactions: TransactionView | undefined,
    committed: CommittedRecords | undefined,
  ): bigint {
    let end = lowest(this.latestOffset(selection), selection.endOffset, selection.highWatermark?.())
    const isLeftOut = (batch: Batch): boolean => {
      const fate = committed?.fateFor(batch) ?? 'given'
      // A batch is held if its transaction is still open. The pass will stop there.
      if (fate === 'held') end = lowest(end, batch.baseOffset)
      return fate !== 'given' || transactions?.isAborted(batch) === true
    }
    for (;;) {
      const endOffset = lowest(end, transactions?.lastStableOffset)
      const start = startOfLastRecords(this.#listed(), { selection, endOffset, isLeftOut })
      // The count is repeated if it has lowered the end: it may have found an open transaction, or
      // batches that contradict the snapshot with which the transaction view began.
      if (endOffset === lowest(end, transactions?.lastStableOffset)) return start
    }
  }

  /**
   * The offset below which segments are read over a network. They are not scanned a second time for
   * markers: their transaction indexes are trusted.
   */
  get #remoteEnd(): bigint {
    const { remotePart, isOverNetwork } = this.#log.origin
    return remotePart?.localLogStartOffset ?? (isOverNetwork ? this.highWatermark : 0n)
  }

  /** Returns a lookahead, which decides each transaction only when it is asked for it. Close it. */
  lookAhead(follow = false): TransactionLookahead {
    return this.#lookAhead(follow, (from) => {
      const start = from < this.#remoteEnd ? this.#newestSnapshot(this.#remoteEnd) : undefined
      // Local segments are scanned from `from`. Remote ones below a producer snapshot are judged by
      // their transaction indexes instead.
      if (start === undefined || start.from <= from) return { start: { from, producers: [] } }
      return { start, before: new IndexedAborts(this.#context, start.from) }
    })
  }

  /**
   * Returns the transactions that have records at or below `offset`, and were committed after it.
   */
  committedAcross(offset: bigint): OngoingTransaction[] {
    const start = this.#newestSnapshot(offset)
    const lookahead = this.#lookAhead(false, () => ({ start }))
    try {
      return lookahead.openAfter(offset).filter(({ producerId }) => {
        const batch = { isTransactional: true, isControl: false, producerId, baseOffset: offset }
        return lookahead.outcomeOf(batch) === 'committed'
      })
    } finally {
      lookahead.close()
    }
  }

  #lookAhead(follow: boolean, startFor: LookaheadOptions['startFor']): TransactionLookahead {
    return new TransactionLookahead({ log: this.#log, context: this.#context, follow, startFor })
  }

  /**
   * Scans the log to its end, and returns the outcomes of the transactions from `startOffset` on.
   * Close the result.
   */
  viewTransactions(
    startOffset: bigint,
    { last, follow = false }: PassSelection = {},
  ): TransactionView {
    const remoteEnd = this.#remoteEnd
    // For the last records of a local log, the scan begins at the newest snapshot, and goes back to
    // earlier ones on demand. Otherwise any offsets below its snapshot are judged by the
    // transaction indexes.
    const isFromEnd = last !== undefined && remoteEnd === 0n
    const start = this.#newestSnapshot(
      isFromEnd ? this.highWatermark : highest(remoteEnd, startOffset),
    )
    const isIndexed = !isFromEnd && start.from > startOffset
    return new TransactionView({
      log: this.#log,
      context: this.#context,
      start,
      follow,
      earlierStart: isFromEnd ? (offset) => this.#newestSnapshot(offset) : undefined,
      before: isIndexed ? new IndexedAborts(this.#context, start.from) : undefined,
      highWatermark: this.#partitionHighWatermark,
      checkpoint: this.#options.highWatermark,
    })
  }

  /**
   * Returns the producer state of the newest usable snapshot at or below `offset`. Without one, it
   * returns the log start and no producers.
   */
  #newestSnapshot(offset: bigint): ProducersAt {
    const { fs, dir } = this.#context
    for (const from of offsetsOfFiles(fs.list(dir), SNAPSHOT_SUFFIX).reverse()) {
      if (from > offset || from <= this.logStartOffset) continue
      const found = findProducersAt(this.#context, from)
      if (found !== undefined) return found
    }
    return { from: this.logStartOffset, producers: [] }
  }
}

export function outOfRangeError(
  dir: string,
  offset: bigint,
  { logStartOffset, logEndOffset }: Pick<ListingReader, 'logStartOffset' | 'logEndOffset'>,
): OffsetOutOfRangeError {
  return new OffsetOutOfRangeError(
    `offset ${offset} is outside the log, which begins at ${logStartOffset} and ends at ${logEndOffset}`,
    { file: dir, offset, hint: '--offset earliest and --offset latest are always valid' },
  ).withNearest(offset < logStartOffset ? logStartOffset : logEndOffset)
}
