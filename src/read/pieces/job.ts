/**
 * The messages that a command and its worker threads exchange to read pieces, which are byte ranges
 * of a partition (read/pieces/pieces.ts). All of them are plain data. A job says what to do
 * with the records, and an order asks a worker to do a job on one piece.
 */
import type { LogPosition } from '../../sources/scan/walked-range.ts'
import type { DecodingMessage } from '../decoding.ts'
import type { FilterMessage, RecordFilter } from '../filter/record-filter.ts'
import type { InternalForm } from '../filter/filtered-source.ts'
import type { OffsetList } from '../../base/collections/offset-list.ts'
import type { PartitionName, PassSelection } from '../partition/listing-pass.ts'
import type { OutputJob, PieceRange } from './piece-cut.ts'

/**
 * The largest batch, stored or decompressed, that a worker reads. A larger one is left to the
 * command, so that only one thread needs memory for it.
 */
export const MAX_BATCH_BYTES = 16 * 1024 * 1024

/** The selection, the decoders and the output, which many pieces share. */
export interface PieceJob {
  readonly selection: PassSelection
  readonly filter: FilterMessage | undefined
  readonly decoding: DecodingMessage | undefined
  /**
   * The output to make. If it is undefined, the job is a search, which finds the ranges that have
   * no selected record.
   */
  readonly output: OutputJob | undefined
}

/**
 * The batches of a partition that begin at or after `from`, and before `to`. If `to` is undefined,
 * they reach to the log end.
 */
export interface PartitionPiece {
  readonly partition: PartitionName & { readonly dir: string; readonly form: InternalForm }
  readonly from: LogPosition
  readonly to: LogPosition | undefined
  /** Whether the piece ends its partition. */
  readonly isLast: boolean
  /**
   * The start offset of the command's pass. It and `endOffset` are present only if the piece is a
   * whole partition.
   */
  readonly startOffset?: bigint
  readonly endOffset?: bigint | undefined
  /** The offsets of the only records to deliver, as for `--latest-per-key`. */
  readonly chosen?: OffsetList | undefined
}

/**
 * A `PieceJob` in shared memory. It is serialized only once, because its schemas and types can be
 * large.
 */
export interface SharedJob {
  readonly id: number
  readonly kind: OutputJob['kind'] | 'search'
  readonly bytes: Uint8Array
}

/** Everything that a worker needs to process one piece. */
export interface OrderMessage {
  readonly job: SharedJob
  readonly piece: PartitionPiece
  /** The value of `pieceSize.bytes` in the command's thread. */
  readonly pieceBytes: number
  /**
   * The buffer for the output; undefined if the job writes no bytes. It is shared, because
   * transferring memory between threads would make V8 collect garbage after every few pieces.
   */
  readonly memory: SharedArrayBuffer | undefined
}

export interface PieceResult {
  /** The ranges that the command may skip. A job with output has exactly one. */
  readonly ranges: readonly PieceRange[]
  readonly outputBytes: number
  readonly records: number
  /** Any other result of the job, whose type depends on the job's kind. */
  readonly facts?: unknown
}

/** Abandons the work on a piece in a worker. The command then reads that piece itself. */
export function giveUp(): never {
  throw new RangeError('the piece is left to the command')
}

/**
 * Returns a string that changes whenever a record adds a finding to the filter or the decoders. A
 * finding is a fact that the command's notes depend on, so a worker gives up a piece that changes
 * it.
 */
export function findingsVersion(
  filter: RecordFilter | undefined,
  decoding: DecodingMessage | undefined,
): string {
  return `${filter?.version} ${decoding?.cache.size}`
}
