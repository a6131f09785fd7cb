/**
 * Defines a pass, and implements the innermost one.
 *
 * A pass (`PartitionPass`) is one ordered walk over the selected records of a partition. It
 * delivers `ReadEvent`s: batches, and reports of damage, gaps and changes. A note is only
 * informative, whereas an omission means that the answer lacks records (sources/omission.ts).
 * read/consume.ts is the usual loop over the events, and read/partition-source.ts
 * lists the layers that wrap each other.
 *
 * `ListingPass` reads one listing of a partition directory, which is its files as they were at one
 * moment. It takes the batches from a `PartitionWalk`, and applies the offset range, the isolation
 * and the filter.
 *
 * Two kinds of events serve speed. A window has the records of many batches at once
 * (read/selection/record-window.ts). A cut is a point between two batches at which the pass can skip
 * a piece, a byte range that a worker thread has read (read/pieces/pieces.ts).
 */
import { highest, lowest } from '../../base/collections/highest.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import type { RecordBatch } from '../../records/record-batch.ts'
import type { LogRecord } from '../../records/record.ts'
import type { TransactionInDoubt } from '../../sources/outcomes/lost-marker.ts'
import type { BatchClaim } from '../../sources/scan/later-batches.ts'
import type { PartitionWalk, WalkEvent } from '../../sources/scan/partition-walk.ts'
import type { TransactionPart } from '../../sources/outcomes/open-transactions.ts'
import type {
  CommittedOptions,
  CommittedRecords,
  ReadIsolation,
} from '../transactions/committed-records.ts'
import type { LeftOutBatch } from '../transactions/left-out.ts'
import type { RecordFilter } from '../filter/record-filter.ts'
import { type RecordRange, RecordWindow } from '../selection/record-window.ts'
import {
  QuietCounter,
  mayHoldSelected,
  SelectedRecords,
  wholeCountOf,
} from '../selection/selected-records.ts'
import type { TimeRange } from '../selection/time-range.ts'
import type { PieceCut, FinishedPiece, PieceOutput, PieceRange } from '../pieces/piece-cut.ts'
import type { TransactionView } from '../transactions/transaction-view.ts'
import type { ChosenOffsets } from '../selection/chosen-offsets.ts'
import type { WalkedGap } from '../../sources/scan/walked-range.ts'
import { isPlaceholder } from '../../records/placeholder.ts'
import type { Omission } from '../../sources/omission.ts'

/**
 * After this many bytes without a selected batch, the pass emits a `passed` event, so that its
 * consumer can pause or stop.
 */
const PASSED_BYTES = 8 * 1024 * 1024

/** The records that a `ListingPass` delivers, and how it reads them. */
export interface PassSelection extends TimeRange, CommittedOptions {
  /** The first offset to read; the log start by default. */
  readonly startOffset?: bigint | undefined
  /** The number of records before the end at which reading begins. */
  readonly last?: number | undefined
  /** The offset before which reading stops. */
  readonly endOffset?: bigint | undefined
  /**
   * The isolation. If it is absent, all records are read, as a repair needs them. A user's read
   * takes it from `isolationOf`.
   */
  readonly isolation?: ReadIsolation | undefined
  /**
   * Receives each batch that the default isolation leaves out.
   * @internal
   */
  readonly onLeftOut?: ((batch: LeftOutBatch) => void) | undefined
  /**
   * Whether the consumer may stop within a window. A window then ends before a batch that is left
   * out, so that batches beyond the stop are not reported to `onLeftOut`.
   * @internal
   */
  readonly mayEndEarly?: boolean | undefined
  /**
   * Which batches come as events under the default isolation, in place of the committed ones. With
   * `none`, the pass only finds out whether the read would be refused.
   * @internal
   */
  readonly delivers?: 'left-out' | 'none' | undefined
  /** Whether control records are delivered too. */
  readonly control?: boolean | undefined
  /**
   * Whether a damaged batch is delivered if only its header was false, and exactly one value fits;
   * see {@link PartitionWalkOptions}. It is set by the readers that skip damage.
   */
  readonly corrects?: boolean | undefined
  /**
   * Whether the consumer will call `isCommitted` of the batches. The pass then scans the
   * transactions early, while it can still list the directory again after a change.
   */
  readonly asksCommitted?: boolean | undefined
  readonly maxDecompressedBytes?: number | undefined
  /** The filter that a record must pass. */
  readonly filter?: RecordFilter | undefined
  /**
   * The offsets of the only records to deliver.
   * @internal
   */
  readonly chosen?: ChosenOffsets | undefined
  /**
   * Whether a pass over files begins with a `cut` event.
   * @internal
   */
  readonly hasCuts?: boolean | undefined
  /**
   * The maximum number of bytes that a pass over files reads at once, unless one batch has more.
   * @internal
   */
  readonly readAheadBytes?: number | undefined
}

/**
 * The records to read from a `PartitionSource`. It has `startAt` in place of a start offset, which
 * may not be known before the source is opened.
 */
export interface SourceSelection extends Omit<PassSelection, 'startOffset'> {
  /** Whether `startAt` must lie in this source, even if that is one of several files of a log. */
  readonly startsInFile?: boolean | undefined
  readonly startAt?: bigint | 'earliest' | 'latest' | undefined
  /**
   * Whether `startAt` was found by a search from the log start that would have taken earlier
   * records too. Records that are missing before it are then reported.
   */
  readonly wantsEarlier?: boolean | undefined
  /**
   * Whether the records below the log start offset are read too, as far as the directory still has
   * them.
   */
  readonly includesDeleted?: boolean | undefined
  /**
   * For a pass that follows, a callback that replaces the note that a compaction or a truncation
   * may have removed records from an offset on.
   * @internal
   */
  readonly onRemoved?: ((from: bigint) => void) | undefined
  /**
   * The maximum number of records that the consumer takes, so that a pass pins (keeps open) only
   * the segments that are likely to have them.
   * @internal
   */
  readonly maxRecords?: number | undefined
  /**
   * Whether the pass looks for the latest record of each key. In a cluster it then goes beyond the
   * end that the log had at first, if a compaction may have replaced records by later ones.
   * @internal
   */
  readonly findsLatest?: boolean | undefined
  /**
   * Present if the consumer takes the events `cut` and `piece`. It describes the output that worker
   * threads may make for it.
   * @internal
   */
  readonly output?: PieceOutput | undefined
}

/** The name of a partition. */
export interface PartitionName {
  /** `topic-partition`, or the name of the directory. */
  readonly name: string
  readonly topic: string
  readonly partition: number
}

/** A batch and those of its records that were selected. Both are valid until the next event is requested. */
export interface SelectedBatch {
  readonly kind: 'batch'
  readonly batch: Batch
  /** The name of the batch's `.log` file. `position` is the batch's byte position in it. */
  readonly segment: string
  readonly position: number
  /** The batch's partition, if the pass merges several. */
  readonly source?: PartitionName | undefined
  /** The number of selected records, if the header is enough to know it. */
  readonly count?: number | undefined
  /**
   * Returns whether the batch's transaction, if it has one, was committed. It is absent where the
   * source cannot know that.
   */
  readonly isCommitted?: (() => boolean) | undefined
  /**
   * Returns the selected records. They are decoded and checked when they are first asked for, which
   * throws for damage.
   */
  readonly records: () => Iterable<LogRecord>
}

/**
 * An event of a pass. The events of `WalkEvent` report damage and a torn tail
 * (sources/scan/partition-walk.ts).
 */
export type ReadEvent =
  | SelectedBatch
  /**
   * A window. This event comes only after a call of `nextWindow`, from a pass that could not return
   * the window at once.
   */
  | { readonly kind: 'window'; readonly window: RecordWindow }
  | Exclude<WalkEvent, { kind: 'batch' | 'damage' | 'stop' | 'gap' }>
  | ({ readonly kind: 'gap' } & WalkedGap)
  | PieceCut
  | FinishedPiece
  /**
   * The size of batches that do not come as events, because none of their records is selected or a
   * worker has read them.
   */
  | { readonly kind: 'passed'; readonly bytes: number; readonly hasTransaction?: boolean }
  | { readonly kind: 'damage'; readonly error: KafkatsError }
  /** A report that some selected records will not come. Reading continues. */
  | ({ readonly kind: 'omission' } & Omission)
  /**
   * A message on records that may be missing from the log or, with `isOfChange`, on what a broker
   * has done to the log during this pass.
   */
  | {
      readonly kind: 'note'
      readonly text: string
      readonly isOfChange?: true
      /** The offset of an open transaction, beyond which the pass does not go. */
      readonly stopsAt?: bigint
    }

/**
 * One ordered walk over the selected records of a partition, on the disk or in a cluster. Close it.
 */
export interface PartitionPass {
  /** The log end at the time when the pass began, if the pass is over files and ends there. */
  readonly endOffset?: bigint | undefined
  /** Whether the selection has ended, so that nothing that is appended can belong to it. */
  readonly isDone: boolean
  /**
   * Returns the next event, or undefined at the end. With `follow`, it may be called again after
   * `refresh`.
   */
  next(): ReadEvent | undefined | Promise<ReadEvent | undefined>
  /**
   * Returns the following batches that are already in memory as one window, in place of their
   * events. Call it only right after a batch or a window. Undefined means that {@link next} has to
   * continue. The first transactional batch always comes as an event, so that an observer of the
   * events sees it.
   */
  nextWindow(): RecordWindow | undefined
  /** Makes the pass see what was appended since it reached the end. */
  refresh(): void
  close(): void
}

/**
 * The interface of `TransactionView`, through which a pass learns the outcomes of transactions. A
 * worker thread has its own implementation.
 */
export type Transactions = Pick<TransactionView, keyof TransactionView>

/**
 * Returns the gap that a placeholder batch stands for. A mirror writes such a batch for offsets
 * that it has missed.
 */
function gapFilledBy({ baseOffset, lastOffset }: BatchClaim): ReadEvent {
  return { kind: 'gap', from: baseOffset, to: lastOffset + 1n, isFilled: true }
}

/**
 * A pass over one listing of a partition directory. {@link ListingReader.read} opens it. Close it.
 */
export class ListingPass {
  /** The offset at which reading begins. */
  readonly startOffset: bigint
  readonly #walker: PartitionWalk
  readonly #endOffset: bigint | undefined
  readonly #selection: PassSelection
  /** The transactions for `read_committed`; undefined with any other isolation. */
  readonly #transactions: Transactions | undefined
  /** The judge of transactions for the default isolation; undefined with any other. */
  readonly #committed: CommittedRecords | undefined
  readonly #viewTransactions: () => Transactions
  /**
   * The result of `#viewTransactions`, which answers `isCommitted` if the isolation judges no
   * transactions.
   */
  #transactionsOnDemand: Transactions | undefined
  readonly #range: RecordRange
  readonly #window: RecordWindow
  readonly #counter: QuietCounter
  #hasDeliveredTransaction = false
  /** The number of doubts that `newDoubts` has already gone through. */
  #reportedDoubtCount = 0
  #cutCount = 0
  /** The event that the next call of `next` returns before the walk continues. */
  #waiting: ReadEvent | undefined
  #isDone = false
  /** Whether the batch that was read last has reached the end of the selected time range. */
  isPastEndTime = false

  constructor(params: {
    readonly walker: PartitionWalk
    readonly startOffset: bigint
    readonly endOffset: bigint | undefined
    readonly selection: PassSelection
    readonly transactions: Transactions | undefined
    readonly committed?: CommittedRecords | undefined
    /**
     * Scans the transactions. It is called at most once, when a consumer first asks whether a batch
     * is committed.
     */
    readonly viewTransactions: () => Transactions
    /** See {@link RecordWindow.usesPool}. */
    readonly usesPool: boolean
  }) {
    this.startOffset = params.startOffset
    this.#walker = params.walker
    this.#endOffset = params.endOffset
    this.#selection = params.selection
    this.#transactions = params.transactions
    this.#committed = params.committed
    this.#viewTransactions = params.viewTransactions
    const { startTimestamp, endTimestamp, maxDecompressedBytes, filter, chosen } = params.selection
    this.#range = {
      startOffset: params.startOffset,
      endOffset: params.endOffset,
      startTimestamp,
      endTimestamp,
      maxDecompressedBytes,
      filter,
      chosen,
      onEnd: () => (this.#isDone = true),
    }
    this.#window = new RecordWindow(this.#range, ({ context: { producerId }, offset }) =>
      this.#isCommitted({
        isTransactional: true,
        isControl: false,
        producerId,
        baseOffset: BigInt(offset),
      }),
    )
    this.#counter = new QuietCounter(this.#range)
    this.#window.usesPool = params.usesPool
    if (params.selection.hasCuts === true) this.#walker.stopAt(this.#walker.at)
  }

  /** Whether the selection has ended, so that nothing that is appended can belong to it. */
  get isDone(): boolean {
    return this.#isDone
  }

  /** The offset below which all batches have been passed. */
  get nextOffset(): bigint {
    if (this.#waiting?.kind !== 'batch') return this.#walker.wantedOffset
    return highest(this.#waiting.batch.baseOffset, this.startOffset)
  }

  /**
   * Returns the next event, or undefined at the end. With `follow`, it may be called again after
   * {@link refresh}.
   */
  next(): ReadEvent | undefined {
    const { follow, highWatermark, onLeftOut, delivers = 'given' } = this.#selection
    const endOffset = this.#endOffset
    const waiting = this.#waiting
    this.#waiting = undefined
    if (waiting !== undefined) return waiting
    let passedBytes = 0
    while (!this.#isDone) {
      if (passedBytes >= PASSED_BYTES) return { kind: 'passed', bytes: passedBytes }
      // A pass that follows would otherwise wait for a batch beyond its end.
      this.#isDone = follow === true && endOffset !== undefined && this.nextOffset >= endOffset
      if (this.#isDone || (highWatermark && this.nextOffset >= highWatermark())) break
      const event = this.#walker.next()
      if (event?.kind === 'damage') this.#committed?.damaged()
      // The walk stops where a cut was asked for. Its other events, and its end, are passed on as
      // they are.
      if (event?.kind !== 'batch') return event?.kind === 'stop' ? this.#cut(passedBytes) : event
      const { batch, claim } = event
      const stable = this.#transactions?.lastStableOffset ?? highWatermark?.()
      // The batch is beyond the last stable offset or the high watermark. It is put back, because a
      // refresh may raise that limit.
      if (stable !== undefined && claim.lastOffset >= stable) {
        this.#walker.unread()
        return undefined
      }
      if (
        endOffset !== undefined &&
        // The header of a compressed message of magic 0 or 1 has only its last offset, so its
        // records have to show where the range ends.
        claim.baseOffset >= endOffset &&
        batch.magic >= MAGIC_VALUE_V2
      ) {
        this.#isDone = true
        return undefined
      }
      passedBytes += batch.sizeInBytes
      const gap = isPlaceholder(batch) ? gapFilledBy(claim) : undefined
      if (!this.#selects(batch)) {
        if (gap === undefined) continue
        return gap
      }
      // Under the default isolation a batch is `given` to the consumer, `left-out` because of its
      // transaction, or `held` because that transaction is still open. A held batch ends the pass,
      // or is read again later if the pass follows the log.
      const verdict = this.#committed?.judge(batch, () => this.#counter.countSelected(batch) !== 0)
      const { fate = 'given', notice } = verdict ?? {}
      if (fate === 'held') {
        if (follow === true) this.#walker.unread()
        else this.#isDone = true
        return notice
      }
      if (fate === 'left-out') this.#counter.leaveOut(batch, onLeftOut)
      const selected = fate === delivers ? this.#selected(event) : undefined
      // A report comes before its batch, which waits for the next call.
      const first = notice ?? gap
      if (first !== undefined) this.#waiting = selected
      if ((first ?? selected) !== undefined) return first ?? selected
    }
    return undefined
  }

  #selected({ batch, claim, segment, position }: WalkEvent & { kind: 'batch' }): SelectedBatch {
    if (batch.isTransactional && !this.#hasDeliveredTransaction) {
      this.#hasDeliveredTransaction = true
      if (this.#selection.asksCommitted === true) this.#isCommitted(batch)
    }
    return {
      kind: 'batch',
      batch,
      segment,
      position,
      count: wholeCountOf(batch, this.#range, claim),
      isCommitted: () => this.#isCommitted(batch),
      records: () => new SelectedRecords(batch, this.#window),
    }
  }

  /**
   * Returns the event for a stop of the walk: first the bytes that were passed, if any, and at the
   * next call the cut.
   */
  #cut(passedBytes: number): ReadEvent {
    const walker = this.#walker
    if (passedBytes > 0) {
      walker.stopAt(walker.at)
      return { kind: 'passed', bytes: passedBytes }
    }
    return {
      kind: 'cut',
      at: walker.at,
      isFirst: this.#cutCount++ === 0,
      startOffset: this.startOffset,
      endOffset: this.#decidedEnd,
      chosen: this.#selection.chosen,
      stopAt: (position) => walker.stopAt(position),
      skip: (range) => this.#skipRange(range),
    }
  }

  /** The end of the selection, or the last stable offset if that is lower. */
  get #decidedEnd(): bigint | undefined {
    const stable = this.#transactions?.lastStableOffset
    return stable === undefined ? this.#endOffset : lowest(stable, this.#endOffset)
  }

  /**
   * Skips a range that a worker has read, and returns true, if the worker's guesses on its
   * transactions were right and the files are unchanged.
   */
  #skipRange(range: PieceRange): boolean {
    const { transactions, nextOffset, sizeInBytes, hasTransaction } = range
    for (let at = 0; at < transactions.length; at += 3) {
      const [producerId, baseOffset] = [transactions[at] ?? 0n, transactions[at + 1] ?? 0n]
      const batch = { isTransactional: true, isControl: false, producerId, baseOffset }
      if (!this.#isRightGuess(batch, transactions[at + 2] === 1n)) return false
    }
    if (nextOffset > (this.#decidedEnd ?? nextOffset)) return false
    const last = this.#walker.skip(range)
    if (last === undefined) return false
    this.#seeTime(last)
    for (const batch of range.leftOut) this.#selection.onLeftOut?.(batch)
    this.#waiting = { kind: 'passed', bytes: sizeInBytes, hasTransaction }
    // The codec threads are no longer used, because the workers already occupy the cores.
    this.#window.usesPool = false
    return true
  }

  /** Whether a worker has judged a transactional batch as this pass would. */
  #isRightGuess(batch: TransactionPart, isAborted: boolean): boolean {
    if (this.#committed !== undefined)
      return this.#committed.plainFateOf(batch) === (isAborted ? 'left-out' : 'given')
    return isAborted === (this.#transactions?.isAborted(batch) ?? !this.#isCommitted(batch))
  }

  /** See {@link PartitionPass.nextWindow}. */
  nextWindow(): RecordWindow | undefined {
    if (this.#isDone || this.#selection.delivers !== undefined) return undefined
    const stable = Number(
      this.#transactions?.lastStableOffset ?? this.#selection.highWatermark?.() ?? Infinity,
    )
    this.#window.clear()
    this.#walker.passBuffered(Math.min(Number(this.#endOffset ?? Infinity), stable), this.#take)
    return this.#window.sizeInBytes > 0 ? this.#window : undefined
  }

  /**
   * Adds a buffered batch to the window or skips it. Returns false if the batch has to come as an
   * event instead.
   */
  readonly #take = (batch: RecordBatch): boolean => {
    if ((batch.isTransactional && !this.#hasDeliveredTransaction) || isPlaceholder(batch))
      return false
    if (!this.#selects(batch)) return true
    const fate = this.#committed === undefined ? 'given' : this.#committed.plainFateOf(batch)
    if (fate === 'given') return this.#window.add(batch, true)
    // A batch whose fate is not plain needs the full judgment of `next`.
    if (fate === undefined || this.#selection.mayEndEarly === true) return false
    this.#counter.leaveOut(batch, this.#selection.onLeftOut)
    return true
  }

  /**
   * Whether the next batch may have selected records, by its header and by `read_committed`. It
   * reports an aborted batch as left out.
   */
  #selects(batch: Batch): boolean {
    this.#seeTime(batch)
    if (!mayHoldSelected(batch, this.#selection)) return false
    if (this.#transactions?.isAborted(batch) !== true) return true
    this.#counter.leaveOut(batch, this.#selection.onLeftOut)
    return false
  }

  #seeTime(batch: Batch): void {
    const { endTimestamp } = this.#selection
    if (endTimestamp !== undefined && !isPlaceholder(batch))
      this.isPastEndTime = batch.maxTimestamp >= endTimestamp
  }

  #isCommitted(batch: TransactionPart): boolean {
    // An isolation that judges transactions delivers only committed batches.
    if (!batch.isTransactional || (this.#transactions ?? this.#committed) !== undefined) return true
    this.#transactionsOnDemand ??= this.#viewTransactions()
    return this.#transactionsOnDemand.isCommitted(batch)
  }

  /** The last stable offset; undefined unless the isolation is `read_committed`. */
  get lastStableOffset(): bigint | undefined {
    return this.#transactions?.lastStableOffset
  }

  /**
   * The offset at which `read_committed` stops for an open transaction; undefined if the pass
   * reaches the end of the selection.
   */
  get undecidedOffset(): bigint | undefined {
    const stable = this.#transactions?.lastStableOffset
    return stable !== undefined && stable < (this.#endOffset ?? stable) ? stable : undefined
  }

  /**
   * Returns the transactions with an unproven outcome that affect the selected range, and were
   * found since the last call.
   */
  newDoubts(): readonly TransactionInDoubt[] {
    const doubts = this.#transactions?.doubts.slice(this.#reportedDoubtCount) ?? []
    this.#reportedDoubtCount += doubts.length
    return doubts.filter(
      ({ firstOffset, lastOffset, countsAs }) =>
        (this.#endOffset === undefined || firstOffset < this.#endOffset) &&
        (lastOffset >= this.startOffset || countsAs === 'open'),
    )
  }

  /**
   * Makes the pass see what was appended.
   * @param highWatermark the high watermark from the log directory's checkpoint, if there is one
   */
  refresh(highWatermark?: bigint): void {
    this.#transactions?.refresh(this.#selection.highWatermark?.() ?? highWatermark)
    this.#committed?.refresh()
  }

  close(): void {
    this.#walker.close()
    this.#transactions?.close()
    this.#committed?.close()
    this.#transactionsOnDemand?.close()
  }
}
