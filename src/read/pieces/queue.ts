/**
 * Keeps worker threads supplied with the pieces ahead of a command's read. A piece is a byte range
 * of a partition, an order asks a worker to process one, and a cut is the point between two pieces
 * (read/pieces/pieces.ts).
 */
import { comparePositions } from '../../sources/scan/walked-range.ts'
import type { PartitionSource } from '../partition-source.ts'
import type { PieceCut } from './piece-cut.ts'
import type { PartitionPiece, SharedJob } from './job.ts'
import type { PlannedPiece } from './plan-pieces.ts'
import type { PieceOrder, PiecePool } from './pool.ts'

/**
 * After this many useless results in a row, only one piece in {@link PROBE_INTERVAL} is ordered,
 * until a result is useful again.
 */
const MAX_MISSES = 8
const PROBE_INTERVAL = 16
/**
 * The maximum length of the queue, as a multiple of the pool's capacity. Pieces without an order
 * make it longer than that capacity.
 */
const MAX_LENGTH_FACTOR = 4

interface Entry {
  readonly piece: PlannedPiece
  /** Whether the piece is worth an order. */
  readonly isWanted: boolean
  order?: PieceOrder | undefined
}

/** The piece that the read is in, followed by the next pieces, with their orders. */
export class PieceQueue {
  readonly #pool: PiecePool
  readonly #entries: Entry[] = []
  #plan: Iterator<PlannedPiece, void> | undefined
  #scale: number | undefined
  #job: SharedJob | undefined
  #plannedCount = 0
  #missCount = 0

  constructor(pool: PiecePool) {
    this.#pool = pool
  }

  /**
   * Moves on to the piece that a cut lies in, and returns it; undefined beyond the partition's last
   * piece.
   * @param scale the size that the consumer wants for its pieces by now
   * @param plan returns the pieces from that cut on. It is called if the queued pieces do not fit
   * the cut or the scale.
   */
  advance(
    source: PartitionSource,
    cut: PieceCut,
    scale: number | undefined,
    plan: () => Iterator<PlannedPiece, void>,
  ): PlannedPiece | undefined {
    const entries = this.#entries
    const isResized = scale !== this.#scale
    this.#scale = scale
    // Where a pass begins, the queue is kept from a piece that starts exactly at the cut. Without
    // one, or with a new scale, the pieces are planned anew.
    if (cut.isFirst || isResized) {
      const index = entries.findIndex(
        ({ piece }) =>
          !isResized && piece.source === source && comparePositions(piece.from, cut.at) === 0,
      )
      this.#drop(index < 0 ? Infinity : index)
      if (index < 0) this.#plan = plan()
    }
    // The pieces that end at or before the cut are dropped.
    for (; ; this.#drop(1)) {
      const piece = (entries[0] ?? this.#add())?.piece
      if (piece?.source !== source) return undefined
      if (comparePositions(cut.at, piece.to) < 0) return piece
    }
  }

  /**
   * Orders as many pieces as the threads have room for, and cancels the orders of any other job.
   * Returns the order of the current piece, if any, and those of the later ones.
   * @param keepsCurrent whether the consumer needs the records of the current piece, which then
   * gets no order
   */
  order(
    job: SharedJob | undefined,
    pieceOf: (planned: PlannedPiece) => PartitionPiece,
    keepsCurrent: boolean,
  ): { current: PieceOrder | undefined; later: PieceOrder[] } {
    const entries = this.#entries
    if (job !== this.#job) for (const entry of entries) this.#release(entry)
    this.#job = job
    if (keepsCurrent && entries[0] !== undefined) this.#release(entries[0])
    const { capacity } = this.#pool
    for (
      let at = keepsCurrent ? 1 : 0, orderedCount = 0;
      job && orderedCount < capacity && at < MAX_LENGTH_FACTOR * capacity;
      at++
    ) {
      const entry = entries[at] ?? this.#add()
      if (entry === undefined) break
      if (!entry.isWanted) continue
      entry.order ??= this.#pool.order(job, pieceOf(entry.piece))
      orderedCount++
    }
    return {
      current: entries[0]?.order,
      later: entries.slice(1).flatMap(({ order }) => order ?? []),
    }
  }

  /** Records whether a worker's result has saved the command any work. */
  recordResult(isUseful: boolean): void {
    this.#missCount = isUseful ? 0 : this.#missCount + 1
  }

  close(): void {
    this.#drop(Infinity)
  }

  #add(): Entry | undefined {
    const piece = this.#plan?.next().value
    if (piece === undefined) return undefined
    const isWanted =
      !piece.isSmall &&
      (this.#missCount < MAX_MISSES || ++this.#plannedCount % PROBE_INTERVAL === 0)
    this.#entries.push({ piece, isWanted })
    return this.#entries.at(-1)
  }

  #drop(entryCount: number): void {
    for (const entry of this.#entries.splice(0, entryCount)) this.#release(entry)
  }

  #release(entry: Entry): void {
    if (entry.order !== undefined) this.#pool.release(entry.order)
    entry.order = undefined
  }
}
