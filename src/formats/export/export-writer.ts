/**
 * Defines the columns of an export, the interface `ExportWriter` that every format implements, and
 * the base of the text formats. Worker threads can export a piece, which is a range of a partition
 * (read/pieces/pieces.ts), with writers of their own.
 */
import { type PieceOutput, TEXT_SCALE } from '../../read/pieces/piece-cut.ts'
import { TextBuffer } from '../../base/text/text-buffer.ts'
import type { PartitionColumns } from '../../read/print/record-json.ts'
import type { RecordView } from '../../read/selection/record-view.ts'
import type { RecordWindow } from '../../read/selection/record-window.ts'

/**
 * The columns of an exported table in their order, which are also the fields of a record in JSON.
 * docs/reference/files.md documents their types.
 */
export const EXPORT_COLUMN_NAMES = [
  'topic',
  'partition',
  'offset',
  'timestamp',
  'timestampType',
  'key',
  'value',
  'headers',
  'partitionLeaderEpoch',
  'producerId',
  'producerEpoch',
  'sequence',
  'isTransactional',
  'isControl',
  'controlType',
] as const

/** The names of the extra columns for the bytes of keys and values that could not be decoded. */
export const UNDECODED_COLUMNS = { key: 'undecodedKey', value: 'undecodedValue' } as const

/**
 * The column that marks a tombstone. CSV with a column for each field has it, because empty cells
 * cannot distinguish a null from an object without those fields. A row of JSON has it only if its
 * value decodes to `null`.
 */
export const TOMBSTONE_COLUMN = 'isTombstone'

export type Column = (typeof EXPORT_COLUMN_NAMES)[number]

/** @param hasLabel whether rows name their partition, with the columns `topic` and `partition` */
export function exportColumnsOf(hasLabel: boolean): readonly Column[] {
  return hasLabel ? EXPORT_COLUMN_NAMES : EXPORT_COLUMN_NAMES.slice(2)
}

/** Turns selected records into the bytes of a file. */
export interface ExportWriter {
  /** Returns the bytes at the beginning of the file. */
  begin(): Uint8Array
  /**
   * Adds one record. Once enough output has been buffered, returns it in chunks, each of which is
   * valid until the next chunk or the next call.
   *
   * @param from the record's partition, if rows name it
   */
  add(
    view: RecordView,
    from: PartitionColumns | undefined,
  ): Iterable<string | Uint8Array> | undefined
  /**
   * Adds up to `maxRows` of a window's next rows at once, if the writer has a faster way, and
   * returns their number. They must belong to the partition of the last record. The window is not
   * advanced, and the next {@link add} returns their output.
   */
  addRows?(window: RecordWindow, maxRows: number): number
  /** Returns the output that is still buffered. */
  flush(): Uint8Array
  /** Returns the bytes at the end of the file, which follow those of {@link flush}. */
  end(): Uint8Array
  /** Present if the writers of worker threads can produce parts of the file. */
  readonly pieces?: WriterPieces | undefined
}

/** The settings from which a worker thread creates the same writer, as plain data. */
export interface WriterJob {
  readonly format: string
}

/**
 * The hooks through which a writer takes over the output that a worker's writer has produced for a
 * piece.
 */
export interface WriterPieces extends Pick<PieceOutput, 'sizing' | 'needsNext'> {
  /**
   * Returns the job for workers, which stays the same object for as long as it is valid. Returns
   * undefined while the writer must see the records itself.
   */
  job(): WriterJob | undefined
  /**
   * Ends a piece, whichever thread has read it, and returns the bytes that must be written before
   * the next one.
   */
  cut(): Uint8Array
  /**
   * Returns the "facts" of a piece, which are the metadata that the main thread needs to join it,
   * such as Parquet's row groups. A worker calls it after the piece's flush.
   */
  takeFacts?(): unknown
  /** Whether a worker's piece can be used. If not, the main thread reads that piece itself. */
  accepts?(facts: unknown, isLast: boolean): boolean
  /** Accounts for a worker's piece, whose bytes the caller writes next. */
  join?(piece: JoinedPiece): void
}

/** A piece that a worker has exported. `facts` is the result of its writer's `takeFacts`. */
export interface JoinedPiece {
  readonly facts: unknown
  readonly sizeInBytes: number
  readonly from: PartitionColumns | undefined
  readonly lastOffset: bigint | null
}

/** The amount of text that is buffered before it is written. */
const CHUNK_BYTES = 256 * 1024
const NOTHING = Buffer.alloc(0)

/**
 * Returns the writer of a text format, given the function that writes a record and the text at the
 * beginning and the end of the file.
 */
export function textWriter(format: {
  readonly begin: string
  readonly write: (out: TextBuffer, view: RecordView, from: PartitionColumns | undefined) => void
  readonly writeRows?: (out: TextBuffer, window: RecordWindow, maxRows: number) => number
  readonly end?: string
}): ExportWriter {
  const out = new TextBuffer()
  /**
   * Whether the buffer's text has been handed to the caller, so that it must be cleared before the
   * next row.
   */
  let isTaken = false
  return {
    begin: () => Buffer.from(format.begin),
    add: (view, from) => {
      if (isTaken) out.clear()
      format.write(out, view, from)
      // Large text is returned at once, because it may refer to memory that the next batch reuses.
      isTaken = out.length >= CHUNK_BYTES || out.hasLarge
      return isTaken ? out.parts() : undefined
    },
    addRows: (window, maxRows) => {
      if (isTaken) out.clear()
      isTaken = false
      return format.writeRows?.(out, window, maxRows) ?? 0
    },
    flush: () => {
      if (isTaken) return NOTHING
      isTaken = true
      return out.view()
    },
    end: () => Buffer.from(format.end ?? ''),
  }
}

/** Adds the hooks for worker threads to a text writer whose rows do not depend on each other. */
export function withTextPieces(writer: ExportWriter, job: WriterJob): ExportWriter {
  const pieces = { sizing: { scale: TEXT_SCALE }, job: () => job, cut: () => writer.flush() }
  return { ...writer, pieces }
}
