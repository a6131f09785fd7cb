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
import { findProducersAt, type ProducersAt } from '../outcomes/side-files.ts'
import type { OngoingTransaction } from '../outcomes/open-transactions.ts'
import { type FalseNames, falseNames, withRightNames } from '../scan/false-names.ts'
import {
  PartitionWalk,
  type PartitionWalkOptions,
  readOnlyContext,
} from '../scan/partition-walk.ts'
import { backwardStarts, type ListedLog } from './backward-starts.ts'
import { CommittedRecords, type ReadPlace } from './committed-records.ts'
import { type LookaheadOptions, TransactionLookahead } from './transaction-lookahead.ts'
import type { Batch } from '../../records/batch.ts'
import { IndexedAborts } from '../outcomes/indexed-aborts.ts'
import { startOfLastRecords } from './last-records.ts'
import { RecordPass, type Selection } from './record-pass.ts'
import { TransactionView } from './transaction-view.ts'
import { endOfSegmentAt } from '../scan/segment-end.ts'
import { PartitionListing } from '../scan/partition-listing.ts'
import { searchTime } from '../scan/time-search.ts'
import type { LogPlace } from '../locate/log-place.ts'

const NO_NAMES: FalseNames = new Map()

/** Where the last intact batch ends. */
export interface LogEnd {
  readonly offset: bigint
  /** In the last segment that is read. */
  readonly position: number
}

export interface RecordReaderOptions {
  /** Those of the log that the one segment belongs to, if several readers share them. */
  readonly transactions?: (() => TransactionView) | undefined
  readonly lookahead?: (() => TransactionLookahead) | undefined
  /** From `log-start-offset-checkpoint`; the first segment's base by default. */
  readonly logStartOffset?: bigint | undefined
  /** From `replication-offset-checkpoint`; the log end by default. */
  readonly highWatermark?: bigint | undefined
  /** That of an earlier reader of the same files, so that both end there although the log has grown. */
  readonly end?: LogEnd | undefined
  /** Base offset of the one segment to read. */
  readonly segment?: bigint | undefined
  /** Segments that were renamed count by their batches; for those who skip damage. */
  readonly corrects?: boolean | undefined
}

/**
 * Reads the records of a partition directory without opening it as a log: nothing is repaired, one segment is open at a
 * time, damage is reported and can be passed, and what a writer adds can be followed.
 */
export class RecordReader {
  readonly dir: string
  readonly logStartOffset: bigint
  readonly #log: LogPlace
  readonly #context: SegmentContext
  readonly #options: RecordReaderOptions
  /** Of all segments, also if only one is read. */
  readonly #allBases: readonly bigint[]
  /** Base offset of the one segment to read. */
  readonly #segment: bigint | undefined
  #end: LogEnd | undefined

  /** Throws NotAPartitionError for a directory without segments. */
  constructor(log: LogPlace, options: RecordReaderOptions = {}) {
    const dir = (this.dir = log.dir)
    this.#log = { ...log, fs: PartitionListing.of(log.fs, dir) }
    this.#end = options.end
    this.#options = options
    const context = readOnlyContext(this.#log.fs, dir)
    const names = options.corrects === true ? falseNames(context.fs, dir) : NO_NAMES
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

  /** Base offset of the first segment that is read. */
  get firstBase(): bigint {
    return this.#bases[0] ?? 0n
  }

  /** Base offset of the first segment that is not to be read. */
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

  get end(): LogEnd {
    return (this.#end ??= this.#readEnd())
  }

  /** The highest offset counts, because a false one in the last batch would end reading before it. */
  #readEnd(): LogEnd {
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

  /** An offset, moved into log start .. log end. */
  nearest(offset: bigint): bigint {
    const { logStartOffset, logEndOffset } = this
    if (offset < logStartOffset) return logStartOffset
    return offset > logEndOffset ? logEndOffset : offset
  }

  /**
   * Where a reader begins that wants only what is appended from now on. One that follows committed records begins at
   * the first open transaction, as Kafka's consumer does, or it would get only the rest of that.
   */
  latestOffset({
    follow,
    isolation = 'read_uncommitted',
    highWatermark,
  }: Omit<Selection, 'startOffset'>): bigint {
    const { logEndOffset } = this
    // The writer in this process ends no transaction, and neither is one ended in an earlier segment.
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

  /** The high watermark, within log start and log end. */
  get highWatermark(): bigint {
    return this.nearest(this.#options.highWatermark ?? this.logEndOffset)
  }

  /** The marker of a transaction may be in a later segment than the one that is read. */
  get #partitionHighWatermark(): bigint {
    if (this.#segment === undefined) return this.highWatermark
    return new RecordReader(this.#log, { ...this.#options, segment: undefined, end: undefined })
      .highWatermark
  }

  /** Damaged batches at the end have offsets that no header tells. A pass from the log end reports them. */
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

  /** All records before this offset are older than a time. */
  startOfTime(timestamp: bigint): bigint {
    // Below it are the names of the engine for the start, the end and others.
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
   * Begins to read. Close what it returns.
   *
   * Throws OffsetOutOfRangeError for a start outside log start .. log end.
   * @param place the default isolation needs it
   */
  read(selection: Selection = {}, place?: ReadPlace): RecordPass {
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
    // Without it reading would run after a writer for ever.
    const isOpen = follow || selection.corrects === true // the log end may be what is damaged
    const endOffset = isOpen ? selection.endOffset : lowest(logEndOffset, selection.endOffset)
    try {
      if (selection.last !== undefined)
        start = this.#startOfLast(selection, transactions, committed)
      return new RecordPass({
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
  backwardStarts({ last = 1, endOffset, isolation }: Selection): Iterable<bigint> {
    return backwardStarts(this.#listed(), {
      startOffset: this.logStartOffset,
      endOffset: this.nearest(endOffset ?? this.logEndOffset),
      count: last,
      // Each pass follows the transactions from a producer snapshot, and those lie between segments.
      isBySegment: isolation === 'read_committed',
    })
  }

  #startOfLast(
    selection: Selection,
    transactions: TransactionView | undefined,
    committed: CommittedRecords | undefined,
  ): bigint {
    let end = lowest(this.latestOffset(selection), selection.endOffset, selection.highWatermark?.())
    const isLeftOut = (batch: Batch): boolean => {
      const fate = committed?.fateFor(batch) ?? 'given'
      if (fate === 'held') end = lowest(end, batch.baseOffset)
      return fate !== 'given' || transactions?.isAborted(batch) === true
    }
    for (;;) {
      const endOffset = lowest(end, transactions?.lastStableOffset)
      const start = startOfLastRecords(this.#listed(), { selection, endOffset, isLeftOut })
      // Counting may have met an open transaction, or batches that contradict the snapshot with which the view began.
      if (endOffset === lowest(end, transactions?.lastStableOffset)) return start
    }
  }

  /** Segments below this offset take requests, so they are not walked twice: their transaction indexes are believed. */
  get #remoteEnd(): bigint {
    const { remotePart, isOverNetwork } = this.#log.origin
    return remotePart?.localLogStartOffset ?? (isOverNetwork ? this.highWatermark : 0n)
  }

  /** Decides each transaction when it is asked for it. Close it. */
  lookAhead(follow = false): TransactionLookahead {
    return this.#lookAhead(follow, (from) => {
      const start = from < this.#remoteEnd ? this.#newestSnapshot(this.#remoteEnd) : undefined
      if (start === undefined || start.from <= from) return { start: { from, producers: [] } }
      return { start, before: new IndexedAborts(this.#context, start.from) }
    })
  }

  /** The transactions that have records up to an offset, and were committed after it. */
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

  /** Decides the transactions from an offset on. Close it. */
  viewTransactions(startOffset: bigint, { last, follow = false }: Selection = {}): TransactionView {
    const remoteEnd = this.#remoteEnd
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

  /** The state of producers at or below an offset; the log start and no producers if no snapshot can be used. */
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
  { logStartOffset, logEndOffset }: Pick<RecordReader, 'logStartOffset' | 'logEndOffset'>,
): OffsetOutOfRangeError {
  return new OffsetOutOfRangeError(
    `offset ${offset} is outside the log, which begins at ${logStartOffset} and ends at ${logEndOffset}`,
    { file: dir, offset, hint: '--offset earliest and --offset latest are always valid' },
  ).withNearest(offset < logStartOffset ? logStartOffset : logEndOffset)
}
