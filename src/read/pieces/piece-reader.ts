/**
 * Reads pieces, which are byte ranges of a partition, in a worker thread
 * (read/pieces/pieces.ts). It presents each piece as a `PartitionSource`, so that the
 * output code runs unchanged. Wherever it calls `giveUp`, the command reads the piece itself.
 */
import { join } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { closeAfter } from '../../base/close-after.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import {
  diskFileSystem,
  logFileName,
  segmentBases,
  type SegmentContext,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { findBatchStart } from '../../sources/scan/walk-start.ts'
import { claimOf } from '../../sources/scan/header-check.ts'
import { PartitionListing } from '../../sources/scan/partition-listing.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import {
  comparePositions,
  headerAt,
  type LogPosition,
  type WalkedFile,
} from '../../sources/scan/walked-range.ts'
import { IndexedAborts } from '../../sources/outcomes/indexed-aborts.ts'
import {
  ListingPass,
  type PassSelection,
  type PartitionPass,
  type Transactions,
} from '../partition/listing-pass.ts'
import type { PartitionSource } from '../partition-source.ts'
import { TransactionLookahead } from '../transactions/transaction-lookahead.ts'
import type { TransactionPart } from '../../sources/outcomes/open-transactions.ts'
import { BatchMarks } from './batch-marks.ts'
import { giveUp, MAX_BATCH_BYTES, type PartitionPiece } from './job.ts'

/**
 * Reads pieces of one partition in rising order, with the same `PartitionWalk` and `ListingPass`
 * that the command uses. It keeps the walk between pieces, because a new one costs time for each
 * file of the directory. Close it, at the latest after an error.
 */
export class PieceReader {
  readonly #partitionDir: PartitionPath
  readonly #listing: PartitionListing
  readonly #context: SegmentContext
  readonly #bases: readonly bigint[]
  readonly #walk: PartitionWalk
  #aborts: IndexedAborts | undefined
  /**
   * The scan for markers, which is used only for the last piece under the default isolation. That
   * isolation leaves out open transactions, which no index lists, and they are usually in the piece
   * that ends a log.
   */
  #lookahead: TransactionLookahead | undefined
  #piece: PartitionPiece
  #marks: BatchMarks | undefined
  #needsOutcomes = false
  #maxBatchBytes = 0
  /**
   * The outcomes as the worker guesses them from the transaction indexes. The command checks the
   * guess for each batch.
   */
  readonly #transactions: Transactions = {
    lastStableOffset: MAX_INT64,
    doubts: [],
    isAborted: (batch) => batch.isTransactional && !batch.isControl && this.#isLeftOut(batch),
    isCommitted: (batch) => !this.#transactions.isAborted(batch),
    refresh: () => undefined,
    close: () => undefined,
  }

  constructor(partitionDir: PartitionPath, first: PartitionPiece) {
    const { dir } = (this.#partitionDir = partitionDir)
    this.#piece = first
    this.#listing = new PartitionListing(diskFileSystem, dir)
    this.#context = readOnlyContext(this.#listing, dir)
    this.#bases = segmentBases(this.#context.fs, dir)
    this.#walk = new PartitionWalk(this.#context, {
      read: 'whole',
      startOffset: first.startOffset ?? 0n,
      bases: this.#bases,
      fromSegment: first.from.segment,
      reportsGaps: true,
      doubtsBelow: MAX_INT64,
      onBatch: (batch, at, nextOffset) => this.#add(batch, at, nextOffset),
    })
  }

  /**
   * Whether a piece lies further on in the same partition, so that this reader's walk can be
   * reused.
   */
  canContinueWith({ partition, from, startOffset }: PartitionPiece): boolean {
    const { to } = this.#piece
    const isLater = to !== undefined && comparePositions(from, to) >= 0
    return partition.dir === this.#partitionDir.dir && isLater && startOffset === undefined
  }

  /**
   * Moves to a piece, and returns a source for it that can be opened once. `marks` then records the
   * batches that are read.
   * @param keepsAll whether `marks` keeps every batch, as a search needs it
   */
  read(piece: PartitionPiece, keepsAll: boolean): { source: PartitionSource; marks: BatchMarks } {
    this.#piece = piece
    // A piece with a start offset is a whole partition, whose new walk already begins at that
    // offset.
    if (piece.startOffset === undefined) this.#moveTo(piece)
    this.#walk.stopAt(piece.to)
    const marks = (this.#marks = new BatchMarks({
      from: this.#walk.at,
      startOffset: piece.startOffset ?? 0n,
      keepsAll,
      filesOf: (first, last) =>
        this.#bases.filter((it) => it >= first && it <= last).map((it) => this.#fileOf(it)),
    }))
    const source: PartitionSource = {
      ...piece.partition,
      partitionDir: this.#partitionDir,
      sizeInBytes: undefined,
      isBeingWritten: () => false,
      open: (selection) => this.#open(selection, marks),
    }
    return { source, marks }
  }

  close(): void {
    this.#walk.close()
    this.#lookahead?.close()
  }

  /** Guesses whether a batch is aborted or, if the lookahead is used, still open. */
  #isLeftOut(batch: TransactionPart): boolean {
    if (this.#lookahead !== undefined) return this.#lookahead.outcomeOf(batch) !== 'committed'
    return (this.#aborts ??= new IndexedAborts(this.#context, MAX_INT64)).isAborted(batch)
  }

  /**
   * Moves the walk to the first batch of a piece. A piece begins at an arbitrary byte, so that
   * batch has to be searched for.
   */
  #moveTo({ from: { segment, position: from }, to }: PartitionPiece): void {
    if (!this.#bases.includes(segment)) giveUp()
    if (from === 0) return this.#walk.moveTo({ segment, position: 0 }, segment)
    closeAfter(this.#context.fs.open(this.#pathOf(segment), 'read'), (file) => {
      const end = file.size()
      const range = { from, to: to?.segment === segment ? to.position : end, end }
      const position = findBatchStart(file, segment, range) ?? giveUp()
      this.#walk.moveTo({ segment, position }, claimOf(headerAt(file, position)).baseOffset)
    })
  }

  #open(selection: PassSelection, marks: BatchMarks): PartitionPass {
    const isCommittedOnly = (selection.isolation ?? 'read_uncommitted') !== 'read_uncommitted'
    this.#needsOutcomes = isCommittedOnly || selection.asksCommitted === true
    this.#maxBatchBytes = selection.maxDecompressedBytes ?? MAX_BATCH_BYTES
    this.#lookahead?.close()
    this.#lookahead =
      selection.isolation === 'default' && this.#piece.isLast
        ? new TransactionLookahead({
            log: this.#partitionDir,
            context: this.#context,
            follow: false,
            startFor: (from) => ({ start: { from, producers: [] } }),
          })
        : undefined
    const pass = new ListingPass({
      walker: this.#walk,
      startOffset: this.#piece.startOffset ?? 0n,
      endOffset: this.#piece.endOffset,
      selection:
        selection.isolation === 'default' ? { ...selection, onLeftOut: marks.leaveOut } : selection,
      transactions: isCommittedOnly ? this.#transactions : undefined,
      viewTransactions: () => this.#transactions,
      usesPool: false,
    })
    return {
      isDone: false,
      next: () => {
        const event = pass.next()
        // A `cut` event means that the walk has reached the end of the piece.
        if (event === undefined || event.kind === 'cut') return undefined
        marks.see(event)
        return event
      },
      nextWindow: () => pass.nextWindow(),
      refresh: () => undefined,
      close: () => undefined,
    }
  }

  /**
   * Records a batch of the walk in the marks, by which the command checks the piece and skips it.
   */
  #add(batch: Batch, at: LogPosition, nextOffset: number): void {
    if (batch.sizeInBytes > this.#maxBatchBytes || !Number.isSafeInteger(nextOffset)) giveUp()
    const { endOffset } = this.#piece
    if (endOffset !== undefined && nextOffset > endOffset) {
      // The command can skip only whole batches, so the piece is given up if the selection ends
      // inside one.
      if (batch.magic < MAGIC_VALUE_V2 || batch.baseOffset < endOffset) giveUp()
      return
    }
    const hasOutcome = this.#needsOutcomes && batch.isTransactional && !batch.isControl
    this.#marks?.add(
      batch,
      at,
      nextOffset,
      hasOutcome ? this.#transactions.isAborted(batch) : undefined,
    )
  }

  #fileOf(segment: bigint): WalkedFile {
    const { inode, size } = this.#context.fs.stat(this.#pathOf(segment)) ?? giveUp()
    return this.#listing.isOutdated ? giveUp() : { segment, inode, size }
  }

  #pathOf(segment: bigint): string {
    return join(this.#partitionDir.dir, logFileName(segment))
  }
}
