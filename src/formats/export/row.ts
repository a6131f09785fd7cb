import { type PieceOutput, TEXT_SCALE } from '../../sources/read/pieces/cut.ts'
import { TextBuffer } from '../../base/text/text-buffer.ts'
import type { PartitionColumns } from '../../sources/read/record-json.ts'
import type { RecordView } from '../../sources/read/record-view.ts'
import type { RecordWindow } from '../../sources/read/record-window.ts'

/** The columns of an exported table, in order; the fields of a record as JSON. docs/reference/files.md documents their types. */
export const COLUMNS = [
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

/** The further columns for what could not be decoded. */
export const UNDECODED = { key: 'undecodedKey', value: 'undecodedValue' } as const

/**
 * CSV with a column for each field has it, where empty cells do not tell a null from an object without those fields. A row of JSON
 * has it only if its value is a decoded `null`.
 */
export const TOMBSTONE_COLUMN = 'isTombstone'

export type Column = (typeof COLUMNS)[number]

/** @param hasLabel whether records name their partition: `topic` and `partition` are present then */
export function columnsOf(hasLabel: boolean): readonly Column[] {
  return hasLabel ? COLUMNS : COLUMNS.slice(2)
}

/** Turns selected records into the bytes of a file. */
export interface ExportWriter {
  /** The beginning of the file. */
  begin(): Uint8Array
  /**
   * Takes one record. Returns the pieces of what has been collected when it is enough, each valid until the next one or the next call.
   *
   * @param from its partition, if records name it
   */
  add(
    view: RecordView,
    from: PartitionColumns | undefined,
  ): Iterable<string | Uint8Array> | undefined
  /**
   * Takes up to `most` of a window's next rows at once, if that is faster, and returns how many. They are of the partition of the last
   * record. The window does not move, and the next {@link add} returns their pieces.
   */
  addRows?(window: RecordWindow, most: number): number
  /** What waits. */
  flush(): Uint8Array
  /** The end of the file, after what {@link flush} returned. */
  end(): Uint8Array
  /** Present if other writers can make parts of the file. */
  readonly pieces?: WriterPieces | undefined
}

/** Says how to make a writer, as plain data. */
export interface WriterJob {
  readonly format: string
}

/** How a writer takes what a worker's writer has made of a piece. */
export interface WriterPieces extends Pick<PieceOutput, 'sizing' | 'needsNext'> {
  /** Returns the same object for as long as the job holds, and undefined while the writer needs the records. */
  job(): WriterJob | undefined
  /** Ends a piece, whichever thread has read it, and returns what has to be written before the next one. */
  cut(): Uint8Array
  /** In a worker, after the flush that ends a piece. */
  takeFacts?(): unknown
  accepts?(facts: unknown, isLast: boolean): boolean
  /** The caller writes the bytes of the piece next. */
  join?(piece: JoinedPiece): void
}

export interface JoinedPiece {
  readonly facts: unknown
  readonly sizeInBytes: number
  readonly from: PartitionColumns | undefined
  readonly lastOffset: bigint | null
}

/** Bytes that come together before they are written. */
const CHUNK_BYTES = 256 * 1024
const NOTHING = Buffer.alloc(0)

/** The writer of a format of text, from what it writes for a record and around all of them. */
export function textWriter(format: {
  readonly begin: string
  readonly write: (out: TextBuffer, view: RecordView, from: PartitionColumns | undefined) => void
  readonly writeRows?: (out: TextBuffer, window: RecordWindow, most: number) => number
  readonly end?: string
}): ExportWriter {
  const out = new TextBuffer()
  let isTaken = false
  return {
    begin: () => Buffer.from(format.begin),
    add: (view, from) => {
      if (isTaken) out.clear()
      format.write(out, view, from)
      // Large text is not kept: it may be in memory that the next batch uses again.
      isTaken = out.length >= CHUNK_BYTES || out.hasLarge
      return isTaken ? out.parts() : undefined
    },
    addRows: (window, most) => {
      if (isTaken) out.clear()
      isTaken = false
      return format.writeRows?.(out, window, most) ?? 0
    },
    flush: () => {
      if (isTaken) return NOTHING
      isTaken = true
      return out.view()
    },
    end: () => Buffer.from(format.end ?? ''),
  }
}

/** Lets workers make parts of a text whose rows do not depend on each other. */
export function withTextPieces(writer: ExportWriter, job: WriterJob): ExportWriter {
  const pieces = { sizing: { scale: TEXT_SCALE }, job: () => job, cut: () => writer.flush() }
  return { ...writer, pieces }
}
