/**
 * A piece is a range of a partition's bytes, which a worker reads ahead of the command. The command still makes its one pass over
 * the partition. At the cut before each piece it may take the worker's output and pass the range; otherwise it just reads on.
 */
import type { LogPosition, WalkedRange } from '../../scan/walked-range.ts'
import type { ChosenOffsets } from '../chosen-offsets.ts'
import type { LeftOutBatch } from '../left-out.ts'

/** About how many bytes the records of a large piece have. It is an object so that tests can make pieces tiny. */
export const pieceSize = { bytes: 8 * 1024 * 1024 }

/** Text is made in smaller pieces, because it can be many times as large as the records. */
export const TEXT_SCALE = 1 / 4

/** A range that a worker has read, with what it had to guess. */
export interface ReadRange extends WalkedRange {
  /** For each transactional batch: its producer id, its base offset, and 1 if it was taken for aborted. */
  readonly transactions: BigInt64Array
  /** The batches that were taken for aborted, and have selected records. */
  readonly leftOut: readonly LeftOutBatch[]
  /** The header of some batch in the piece allows selected records. */
  readonly hasBatches: boolean
  /** The first transactional one of those is in this range. */
  readonly hasTransaction: boolean
}

/** The event of a pass that stands between two batches. It is valid until the next event. */
export interface Cut {
  readonly kind: 'cut'
  readonly at: LogPosition
  /** The pass begins here, or begins again after a change by a broker. */
  readonly isFirst: boolean
  readonly startOffset: bigint
  /** The selection ends here, or the records whose transactions are decided. */
  readonly endOffset: bigint | undefined
  readonly chosen: ChosenOffsets | undefined
  /** Asks for the next cut. */
  readonly stopAt: (position: LogPosition | undefined) => void
  /**
   * Skips a range that begins here. Each part of the pass that has to see such a range makes it
   * return false instead.
   */
  skip: (range: ReadRange) => boolean
}

/** Says what a worker makes of the records, as plain data. */
export interface OutputJob {
  readonly kind: 'count' | 'latest' | 'print' | 'export'
}

/** The output of a piece. Its bytes are valid until the next event. */
export interface MadePiece {
  readonly kind: 'piece'
  readonly bytes: Uint8Array
  readonly records: number
  /** Whatever else the job reports. */
  readonly facts: unknown
}

/** How large the pieces of an output are. That must not depend on the threads. */
export interface PieceSizing {
  /** The size of the next pieces, as a multiple of {@link pieceSize}. It may change at a cut. */
  readonly scale: number
  /** Is told about how many bytes the records of a finished piece had. */
  addRecords?(recordBytes: number): void
}

/** What a reader gives its passes if it can take the output of pieces in place of their records. */
export interface PieceOutput {
  readonly sizing: PieceSizing
  /** Returns the same object for as long as the job holds, and undefined while the reader needs the records. */
  job(): OutputJob | undefined
  /** Whether it needs the records of the next piece, although the job holds for later ones. */
  needsNext?(): boolean
  /** @param isLast the piece ends its partition */
  accepts(made: MadePiece, isLast: boolean): boolean
}
