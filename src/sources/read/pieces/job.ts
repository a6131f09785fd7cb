/** What the command and its workers exchange. All of it is plain data. */
import type { LogPosition } from '../../scan/walked-range.ts'
import type { DecodingMessage } from '../decoding.ts'
import type { FilterMessage, RecordFilter } from '../filter.ts'
import type { InternalForm } from '../filtered-source.ts'
import type { OffsetList } from '../../../base/collections/offset-list.ts'
import type { PartitionName, Selection } from '../record-pass.ts'
import type { OutputJob, ReadRange } from './cut.ts'

/** A larger batch, stored or decompressed, is left to the command, so that only one thread needs memory for it. */
export const MAX_BATCH_BYTES = 16 * 1024 * 1024

/** What holds for many pieces. */
export interface PieceJob {
  readonly selection: Selection
  readonly filter: FilterMessage | undefined
  readonly decoding: DecodingMessage | undefined
  /** Without it, the job is to find the ranges that hold no selected record. */
  readonly output: OutputJob | undefined
}

/** The batches of a partition that begin from one position on, and before another. */
export interface Piece {
  readonly partition: PartitionName & { readonly dir: string; readonly form: InternalForm }
  readonly from: LogPosition
  readonly to: LogPosition | undefined
  /** It ends its partition. */
  readonly isLast: boolean
  /** The offsets of the pass, if the piece is all of it. */
  readonly startOffset?: bigint
  readonly endOffset?: bigint | undefined
  readonly chosen?: OffsetList | undefined
}

/** A job that is serialized once, because its schemas and types can be large. */
export interface SharedJob {
  readonly id: number
  readonly kind: OutputJob['kind'] | 'search'
  readonly bytes: Uint8Array
}

/** What a worker needs to make one piece. */
export interface OrderMessage {
  readonly job: SharedJob
  readonly piece: Piece
  /** That of `pieceSize` in the command's thread. */
  readonly pieceBytes: number
  /** The output goes here. Memory that changes its thread would make V8 collect garbage after every few pieces. */
  readonly memory: SharedArrayBuffer | undefined
}

export interface PieceResult {
  /** A job with output has one range. */
  readonly ranges: readonly ReadRange[]
  readonly outputBytes: number
  readonly records: number
  readonly facts?: unknown
}

/** Ends the work on a piece, which the command then reads itself. */
export function giveUp(): never {
  throw new RangeError('the piece is left to the command')
}

/** It changes whenever a record shows the filter or the decoders something new. */
export function findingsVersion(
  filter: RecordFilter | undefined,
  decoding: DecodingMessage | undefined,
): string {
  return `${filter?.version} ${decoding?.findings.size}`
}
