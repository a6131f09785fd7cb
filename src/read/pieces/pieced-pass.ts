/**
 * The command's side of reading one partition in pieces, which are byte ranges that worker threads
 * read ahead (read/pieces/pieces.ts). It wraps the pass over the partition, which is the
 * one ordered walk over its records. At each cut, the event before a piece, it either skips what a
 * worker has done or lets the pass read on.
 */
import { comparePositions } from '../../sources/scan/walked-range.ts'
import type { ReadEvent, PartitionPass } from '../partition/listing-pass.ts'
import type { RecordWindow } from '../selection/record-window.ts'
import type { PieceCut, PieceOutput, PieceRange } from './piece-cut.ts'
import type { PieceResult } from './job.ts'
import type { PlannedPiece } from './plan-pieces.ts'
import { endCodecThreads, finishedPieceOf, type PieceOrder, type PiecePool } from './pool.ts'
import type { PieceQueue } from './queue.ts'

/** An event without content, after which the consumer simply asks for the next one. */
const NOTHING_PASSED: ReadEvent = { kind: 'passed', bytes: 0 }
/** The share of a piece that a worker's search must let the command skip to count as useful. */
const USEFUL_SHARE = 1 / 4

export interface PiecedPassOptions {
  readonly pool: PiecePool
  readonly queue: PieceQueue
  readonly output: PieceOutput | undefined
  /**
   * The end offset of the command's selection. The pass itself reads the batch that reaches it,
   * because damage right after that batch is judged by comparison with it.
   */
  readonly endOffset: bigint | undefined
  /**
   * Moves the queue to the piece at a cut, and returns that piece. `order` then asks the workers
   * for it and for the following ones.
   */
  readonly advance: (cut: PieceCut) => PlannedPiece | undefined
  readonly order: (cut: PieceCut) => ReturnType<PieceQueue['order']>
  readonly onDone: (piece: PlannedPiece) => void
}

/**
 * A pass that takes the results of workers where it can, and otherwise delivers the events of the
 * pass that it wraps.
 */
export class PiecedPass implements PartitionPass {
  readonly #pass: PartitionPass
  readonly #options: PiecedPassOptions
  #piece: PlannedPiece | undefined
  /**
   * The ranges of the current piece in which a worker's search has found no selected record, and
   * that are still to be skipped.
   */
  #ranges: PieceRange[] = []
  /**
   * A cut that was delivered and not yet acted on. The consumer sees a cut first, because its job
   * may depend on it.
   */
  #pendingCut: PieceCut | undefined
  #isClosed = false

  constructor(pass: PartitionPass, options: PiecedPassOptions) {
    this.#pass = pass
    this.#options = options
  }

  get isDone(): boolean {
    return this.#pass.isDone
  }

  next(): ReturnType<PartitionPass['next']> {
    const cut = this.#pendingCut
    this.#pendingCut = undefined
    if (cut !== undefined) return this.#begin(cut)
    const event = this.#pass.next()
    return event instanceof Promise ? event.then((it) => this.#handle(it)) : this.#handle(event)
  }

  nextWindow(): RecordWindow | undefined {
    return this.#pass.nextWindow()
  }

  refresh(): void {
    // A pass that follows the log has no pieces, so there is nothing to refresh.
  }

  close(): void {
    this.#isClosed = true
    // The passes of one output share their queue, so only a pass without an output closes it.
    if (this.#options.output === undefined) this.#options.queue.close()
    this.#pass.close()
  }

  /**
   * Handles an event of the wrapped pass. A cut either lies inside the current piece, at a range to
   * skip, or ends that piece.
   */
  #handle(event: ReadEvent | undefined): ReturnType<PartitionPass['next']> {
    if (event !== undefined && event.kind !== 'cut') return event
    const piece = this.#piece
    // `isFirst` means that the pass has begun anew, as after a broker's change, so the current
    // piece is dropped unfinished.
    if (piece !== undefined && event?.isFirst !== true) {
      if (event && comparePositions(event.at, piece.to) < 0) return this.#skipRange(event)
      if (event || piece.isLast) this.#options.onDone(piece)
    }
    this.#piece = undefined
    // Without an output the consumer takes no cuts, so the next piece begins at once.
    if (event && this.#options.output === undefined) return this.#begin(event)
    return (this.#pendingCut = event)
  }

  /** Begins the piece at a cut, and waits for its result if a worker has started on it. */
  #begin(cut: PieceCut): ReadEvent | Promise<ReadEvent> {
    const { pool, advance, order } = this.#options
    const piece = (this.#piece = advance(cut))
    this.#ranges = []
    this.#askForCut(cut)
    if (piece === undefined || pool.capacity === 0) return NOTHING_PASSED
    const { current, later } = order(cut)
    const workerResult = current && pool.resultOf(current, later)
    if (current === undefined || workerResult === undefined) return NOTHING_PASSED
    return workerResult.then((result) => {
      const event = result && !this.#isClosed ? this.#take(cut, piece, current, result) : undefined
      this.#options.queue.recordResult(event !== undefined)
      return event ?? NOTHING_PASSED
    })
  }

  /**
   * Applies a worker's result at a cut, and returns the event for it; undefined if the result is of
   * no use.
   */
  #take(
    cut: PieceCut,
    piece: PlannedPiece,
    order: PieceOrder,
    result: PieceResult,
  ): ReadEvent | undefined {
    const { output, endOffset = Infinity } = this.#options
    const ranges = result.ranges.filter(({ nextOffset }) => nextOffset < endOffset)
    // A search gives the ranges without a match, which are skipped one by one.
    if (order.message.job.kind === 'search') {
      const bytes = ranges.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0)
      if (bytes < USEFUL_SHARE * piece.sizeInBytes) return undefined
      this.#ranges = ranges
      return this.#skipRange(cut)
    }
    // Any other job gives one range with its output. The consumer must accept the output, and the
    // pass must be able to skip the range.
    const workerResult = finishedPieceOf(order, result)
    if (!ranges[0] || output?.accepts(workerResult, piece.isLast) !== true || !cut.skip(ranges[0]))
      return undefined
    endCodecThreads()
    return workerResult
  }

  /**
   * Skips the next range of a search if the pass has reached it. If the pass refuses, the rest of
   * the piece is read.
   */
  #skipRange(cut: PieceCut): ReadEvent {
    const [range] = this.#ranges
    if (range !== undefined && comparePositions(range.from, cut.at) <= 0) {
      if (cut.skip(range)) this.#ranges.shift()
      else this.#ranges = []
    }
    this.#askForCut(cut)
    return NOTHING_PASSED
  }

  /**
   * Sets the next cut: at the next range to skip, or else at the end of the piece unless that ends
   * the partition.
   */
  #askForCut(cut: PieceCut): void {
    cut.stopAt(
      this.#ranges[0]?.from ?? (this.#piece?.isLast === false ? this.#piece.to : undefined),
    )
  }
}
