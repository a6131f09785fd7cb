/**
 * Decides the size of Parquet's row groups. A read is divided into pieces, which are ranges of a
 * partition that worker threads can export (read/pieces/pieces.ts). A worker writes whole
 * row groups, so a group ends where a piece does, and the pieces are sized to fill one group each.
 *
 * The size is estimated from the exported rows, because decoders and filters can make them many
 * times smaller than the stored records. The "fill" of some rows is their share of a full group.
 */
import { pieceSize } from '../../read/pieces/piece-cut.ts'

/**
 * The maximum number of rows and of bytes of a row group, which is held in memory until it is
 * written.
 */
export const GROUP_ROWS = 50_000
export const GROUP_BYTES = 16 * 1024 * 1024

/**
 * The fill from which the rows of a piece end their group. Fewer rows share a group with the next
 * piece.
 */
const MIN_FILL = 0.5
/**
 * Pieces keep their size while their mean fill is between this and 1. Otherwise they are resized
 * for `TARGET_FILL`.
 */
const MIN_STEADY_FILL = 0.7
const TARGET_FILL = 0.875
/**
 * The mean fill above which pieces shrink at once, because a worker has no room for that many
 * groups.
 */
const OVERFULL = 2
/**
 * The largest multiple of the usual piece size. Larger pieces would leave one thread working alone
 * at the end of an export.
 */
const MAX_SCALE = 16
/**
 * The number of pieces on which the first resizing is based. A new size wastes the work that the
 * workers have begun, so the number doubles with each change.
 */
const FIRST_SAMPLE_PIECES = 2
const MAX_SAMPLE_PIECES = 16

/** Returns the share of a row group that rows of this count and size fill. */
export function fillOf(rows: number, bytes: number): number {
  return Math.max(rows / GROUP_ROWS, bytes / GROUP_BYTES)
}

/** Whether a piece with this fill ends its row group. */
export function endsGroup(fill: number): boolean {
  return withPieceSize(fill) >= MIN_FILL
}

/**
 * Scales a fill so that a full group counts as two pieces of the usual size. Groups then shrink
 * with the smaller pieces that tests use.
 */
function withPieceSize(fill: number): number {
  return (fill * GROUP_BYTES) / (2 * pieceSize.bytes)
}

/**
 * Chooses the size of the next pieces from the rows of the previous ones. Every thread gives the
 * same rows for a piece, so the choice does not depend on the number of threads.
 */
export class RowGroupPieceSizer {
  /** The size of a piece, as a multiple of the usual one. */
  scale = 1
  /**
   * Whether the pieces are known to have enough rows to end their groups. Otherwise a group
   * collects the rows of many pieces.
   */
  fillsGroups = false
  #samplePieces = FIRST_SAMPLE_PIECES
  #sample = { recordBytes: 0, fill: 0 }

  addRecords(recordBytes: number): void {
    this.#sample.recordBytes += recordBytes
  }

  addRows(fill: number): void {
    this.#sample.fill += withPieceSize(fill)
  }

  /** Recomputes `scale` if enough pieces have been sampled. Call it between two pieces. */
  adjust(): void {
    const usualPieces = this.#sample.recordBytes / pieceSize.bytes
    const pieces = Math.round(usualPieces / this.scale)
    const isUrgent = pieces > 0 && this.#sample.fill > OVERFULL * pieces
    if (pieces < this.#samplePieces && !isUrgent) return
    const usualFill = this.#sample.fill / usualPieces
    this.#sample = { recordBytes: 0, fill: 0 }
    const fill = usualFill * this.scale
    this.fillsGroups = usualFill * MAX_SCALE >= MIN_STEADY_FILL
    if (fill >= MIN_STEADY_FILL && fill <= 1) return
    const scale = this.fillsGroups ? Math.min(MAX_SCALE, TARGET_FILL / usualFill) : 1
    if (scale !== this.scale)
      this.#samplePieces = Math.min(MAX_SAMPLE_PIECES, 2 * this.#samplePieces)
    this.scale = scale
  }
}
