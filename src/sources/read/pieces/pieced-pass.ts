import { comparePositions } from '../../scan/walked-range.ts'
import type { ReadEvent, SourcePass } from '../record-pass.ts'
import type { RecordWindow } from '../record-window.ts'
import type { Cut, PieceOutput, ReadRange } from './cut.ts'
import type { PieceResult } from './job.ts'
import type { PlannedPiece } from './plan.ts'
import { endCodecThreads, madePiece, type Order, type PiecePool } from './pool.ts'
import type { PieceQueue } from './queue.ts'

const NOTHING_PASSED: ReadEvent = { kind: 'passed', bytes: 0 }
/** A search that passes less of a piece is not worth a worker's time. */
const USEFUL_SHARE = 1 / 4

export interface PiecedPassOptions {
  readonly pool: PiecePool
  readonly queue: PieceQueue
  readonly output: PieceOutput | undefined
  /** The pass reads the batch that reaches this offset itself, because damage right after it is judged by it. */
  readonly endOffset: bigint | undefined
  /** These two call the queue. */
  readonly advance: (cut: Cut) => PlannedPiece | undefined
  readonly order: (cut: Cut) => ReturnType<PieceQueue['order']>
  readonly onDone: (piece: PlannedPiece) => void
}

/** A pass with cuts, which takes the results of workers where it can. */
export class PiecedPass implements SourcePass {
  readonly #pass: SourcePass
  readonly #options: PiecedPassOptions
  #piece: PlannedPiece | undefined
  /** The ranges of that piece which hold no selected record, and are still to be passed. */
  #ranges: ReadRange[] = []
  /** The reader sees a cut first, because its job may depend on it. */
  #cut: Cut | undefined
  #isClosed = false

  constructor(pass: SourcePass, options: PiecedPassOptions) {
    this.#pass = pass
    this.#options = options
  }

  get isDone(): boolean {
    return this.#pass.isDone
  }

  next(): ReturnType<SourcePass['next']> {
    const cut = this.#cut
    this.#cut = undefined
    if (cut !== undefined) return this.#begin(cut)
    const event = this.#pass.next()
    return event instanceof Promise ? event.then((it) => this.#seen(it)) : this.#seen(event)
  }

  nextWindow(): RecordWindow | undefined {
    return this.#pass.nextWindow()
  }

  refresh(): void {
    // A pass that follows has no pieces.
  }

  close(): void {
    this.#isClosed = true
    // The passes of one output share their queue.
    if (this.#options.output === undefined) this.#options.queue.close()
    this.#pass.close()
  }

  #seen(event: ReadEvent | undefined): ReturnType<SourcePass['next']> {
    if (event !== undefined && event.kind !== 'cut') return event
    const piece = this.#piece
    if (piece !== undefined && event?.isFirst !== true) {
      if (event && comparePositions(event.at, piece.to) < 0) return this.#passRange(event)
      if (event || piece.isLast) this.#options.onDone(piece)
    }
    this.#piece = undefined
    if (event && this.#options.output === undefined) return this.#begin(event)
    return (this.#cut = event)
  }

  #begin(cut: Cut): ReadEvent | Promise<ReadEvent> {
    const { pool, advance, order } = this.#options
    const piece = (this.#piece = advance(cut))
    this.#ranges = []
    this.#askForCut(cut)
    if (piece === undefined || pool.capacity === 0) return NOTHING_PASSED
    const { current, later } = order(cut)
    const made = current && pool.resultOf(current, later)
    if (current === undefined || made === undefined) return NOTHING_PASSED
    return made.then((result) => {
      const event = result && !this.#isClosed ? this.#take(cut, piece, current, result) : undefined
      this.#options.queue.count(event !== undefined)
      return event ?? NOTHING_PASSED
    })
  }

  /** Undefined if the result is of no use. */
  #take(cut: Cut, piece: PlannedPiece, order: Order, result: PieceResult): ReadEvent | undefined {
    const { output, endOffset = Infinity } = this.#options
    const ranges = result.ranges.filter(({ nextOffset }) => nextOffset < endOffset)
    if (order.message.job.kind === 'search') {
      const bytes = ranges.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0)
      if (bytes < USEFUL_SHARE * piece.sizeInBytes) return undefined
      this.#ranges = ranges
      return this.#passRange(cut)
    }
    const made = madePiece(order, result)
    if (!ranges[0] || output?.accepts(made, piece.isLast) !== true || !cut.skip(ranges[0]))
      return undefined
    endCodecThreads()
    return made
  }

  #passRange(cut: Cut): ReadEvent {
    const [range] = this.#ranges
    if (range !== undefined && comparePositions(range.from, cut.at) <= 0) {
      if (cut.skip(range)) this.#ranges.shift()
      else this.#ranges = []
    }
    this.#askForCut(cut)
    return NOTHING_PASSED
  }

  #askForCut(cut: Cut): void {
    cut.stopAt(
      this.#ranges[0]?.from ?? (this.#piece?.isLast === false ? this.#piece.to : undefined),
    )
  }
}
