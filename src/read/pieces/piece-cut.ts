/**
 * The types through which a pass over a partition and its consumer use pieces. A piece is a byte
 * range of a partition, which a worker thread reads ahead of the command. A cut is the event that
 * the command's pass emits before each piece. There the pass may take the worker's output and skip
 * the range, and otherwise it just reads on. read/pieces/pieces.ts explains the whole
 * scheme.
 */
import type { LogPosition, WalkedRange } from '../../sources/scan/walked-range.ts'
import type { ChosenOffsets } from '../selection/chosen-offsets.ts'
import type { LeftOutBatch } from '../transactions/left-out.ts'

/**
 * The approximate decompressed size of the records of a full-sized piece. It is an object so that
 * tests can make pieces tiny.
 */
export const pieceSize = { bytes: 8 * 1024 * 1024 }

/** The scale of the pieces for text output, which can be many times as large as the records. */
export const TEXT_SCALE = 1 / 4

/**
 * A range that a worker has read, with the guesses on transactions that the command has to check.
 */
export interface PieceRange extends WalkedRange {
  /**
   * Three numbers for each transactional batch: its producer id, its base offset, and 1 if the
   * worker took it for aborted, or else 0.
   */
  readonly transactions: BigInt64Array
  /** The batches that the worker took for aborted, and that have selected records. */
  readonly leftOut: readonly LeftOutBatch[]
  /** Whether the header of some batch in the piece allows selected records. */
  readonly hasBatches: boolean
  /** Whether the first transactional batch among those is in this range. */
  readonly hasTransaction: boolean
}

/**
 * The event of a pass that has stopped between two batches, where a piece may begin. It is valid
 * until the next event.
 */
export interface PieceCut {
  readonly kind: 'cut'
  readonly at: LogPosition
  /** Whether the pass begins here, or begins again here after a change by a broker. */
  readonly isFirst: boolean
  readonly startOffset: bigint
  /**
   * The exclusive end of the selection, or the last stable offset if that is lower; undefined if
   * there is no end.
   */
  readonly endOffset: bigint | undefined
  readonly chosen: ChosenOffsets | undefined
  /** Sets the position of the next cut; undefined for none. */
  readonly stopAt: (position: LogPosition | undefined) => void
  /**
   * Skips a range that begins here, and returns whether it did. Each layer of the pass may wrap
   * this function, and returns false if it has to see the range's batches itself.
   */
  skip: (range: PieceRange) => boolean
}

/**
 * The description of the output that a worker makes of the records, as plain data. Each kind has a
 * subtype with its own settings.
 */
export interface OutputJob {
  readonly kind: 'count' | 'latest' | 'print' | 'export'
}

/** The event with a worker's output for a piece. Its bytes are valid until the next event. */
export interface FinishedPiece {
  readonly kind: 'piece'
  readonly bytes: Uint8Array
  readonly records: number
  /** Any other result of the job, whose type depends on the job's kind. */
  readonly facts: unknown
}

/**
 * The size of the pieces for an output. It must not depend on the number of threads, because
 * Parquet's row groups and gzip's blocks end where pieces do.
 */
export interface PieceSizing {
  /** The size of the next pieces, as a multiple of {@link pieceSize}. It may change at a cut. */
  readonly scale: number
  /**
   * Receives the approximate decompressed size of each finished piece, so that the scale can be
   * adjusted.
   */
  addRecords?(recordBytes: number): void
}

/**
 * The interface of a consumer that can take the output of pieces in place of their records. It is
 * passed in the selection.
 */
export interface PieceOutput {
  readonly sizing: PieceSizing
  /**
   * Returns the job for the workers, as the same object for as long as the job is unchanged.
   * Returns undefined while the consumer needs the records themselves.
   */
  job(): OutputJob | undefined
  /**
   * Whether the consumer needs the records of the next piece, although the job is valid for later
   * ones.
   */
  needsNext?(): boolean
  /**
   * Whether the consumer takes a worker's output. If not, the pass delivers the records of that
   * piece.
   * @param isLast whether the piece ends its partition
   */
  accepts(made: FinishedPiece, isLast: boolean): boolean
}
