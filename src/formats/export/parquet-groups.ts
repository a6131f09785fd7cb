/**
 * The size of Parquet's row groups. A worker makes whole groups, so a group ends where a piece
 * does, and the pieces are sized to fill one group each. The rows decide that, because decoders
 * and filters can make them many times smaller than the records.
 */
import { pieceSize } from '../../sources/read/pieces/cut.ts'

/** A row group is held in memory until it is written, so both of these bound it. */
export const GROUP_ROWS = 50_000
export const GROUP_BYTES = 16 * 1024 * 1024

/** These are shares of a full group. From this one on, the rows of a piece end their group. */
const LEAST_FILL = 0.5
/** Pieces keep their size while their mean lies between this share and a whole group. */
const KEPT_FILL = 0.7
const WANTED_FILL = 0.875
/** A worker has no room for so many groups, so such pieces shrink at once. */
const OVERFULL = 2
/** Larger pieces would leave one thread alone with the end of a job. */
const MAX_SCALE = 16
/** A new size wastes what the workers have begun, so each rests on more pieces than the last. */
const FIRST_SAMPLE_PIECES = 2
const MAX_SAMPLE_PIECES = 16

/** The share of a group that so many rows fill. */
export function fillOf(rows: number, bytes: number): number {
  return Math.max(rows / GROUP_ROWS, bytes / GROUP_BYTES)
}

export function endsGroup(fill: number): boolean {
  return withPieceSize(fill) >= LEAST_FILL
}

/** A group counts as two pieces of the usual size, so that it shrinks with the pieces of a test. */
function withPieceSize(fill: number): number {
  return (fill * GROUP_BYTES) / (2 * pieceSize.bytes)
}

/**
 * Chooses the size of the next pieces from the rows of the last ones. Each thread gives the same
 * rows for a piece, so the choice does not depend on the threads.
 */
export class GroupPieces {
  /** The size of a piece, as a multiple of the usual one. */
  scale = 1
  /** The pieces are known to end their groups. Otherwise a group takes the rows of many. */
  areGroups = false
  #samplePieces = FIRST_SAMPLE_PIECES
  #sample = { recordBytes: 0, fill: 0 }

  addRecords(recordBytes: number): void {
    this.#sample.recordBytes += recordBytes
  }

  addRows(fill: number): void {
    this.#sample.fill += withPieceSize(fill)
  }

  /** Call it between two pieces. */
  adjust(): void {
    const usualPieces = this.#sample.recordBytes / pieceSize.bytes
    const pieces = Math.round(usualPieces / this.scale)
    const isUrgent = pieces > 0 && this.#sample.fill > OVERFULL * pieces
    if (pieces < this.#samplePieces && !isUrgent) return
    const usualFill = this.#sample.fill / usualPieces
    this.#sample = { recordBytes: 0, fill: 0 }
    const fill = usualFill * this.scale
    this.areGroups = usualFill * MAX_SCALE >= KEPT_FILL
    if (fill >= KEPT_FILL && fill <= 1) return
    const scale = this.areGroups ? Math.min(MAX_SCALE, WANTED_FILL / usualFill) : 1
    if (scale !== this.scale)
      this.#samplePieces = Math.min(MAX_SAMPLE_PIECES, 2 * this.#samplePieces)
    this.scale = scale
  }
}
