/**
 * The interface through which the readers use the decoders of keys and values, such as Avro and
 * Protobuf. formats/decode implements it, which this layer may not import.
 *
 * With `--latest-per-key`, a partition is read as a table that has one row for each key. A first
 * pass finds the offsets of those rows (read/latest/latest-source.ts).
 */
import type { LogRecord } from '../records/record.ts'
import type { HintFor } from './filter/hinted-source.ts'
import type { OffsetList } from '../base/collections/offset-list.ts'
import type { PartitionSource, SourceSelection, SourcesWrapper } from './partition-source.ts'
import type { RecordView } from './selection/record-view.ts'

/** The decoders of one command. */
export interface Decoding {
  /** Wraps the sources of partitions so that their records come decoded. */
  readonly decoded: SourcesWrapper
  /**
   * Wraps sources so that they leave out the latest records whose decoded values mark their keys as
   * deleted.
   */
  readonly withoutDeleted?: SourcesWrapper | undefined
  /**
   * Creates a check for the partitions of one topic. It is present if a record without a key can
   * remove rows from the table.
   */
  readonly newTableCheck?: (() => TableCheck) | undefined
  /** The comparison of decoded keys. It is present if the key decoder may read schemas. */
  readonly decodedKeys?: DecodedKeys | undefined
  /**
   * Returns whether the value of a record names a schema. It is undefined if a decoder for values
   * was given.
   */
  readonly needsValueDecoder?: ((record: LogRecord) => boolean) | undefined
  readonly hintFor: HintFor
  /** The name of the key decoder, if one was given. */
  readonly keyDecoder?: string | undefined
  /**
   * The description from which a worker thread builds the same decoders. It is undefined with a
   * user's own decoder, which may keep state.
   */
  readonly message?: DecodingMessage | undefined
}

/**
 * The functions that compare keys by their decoded content, whichever schema they were written
 * with.
 */
export interface DecodedKeys {
  /**
   * Wraps a source so that only its keys are decoded. Reading throws for a key that names a schema
   * and cannot be decoded.
   */
  readonly decoded: (source: PartitionSource) => PartitionSource
  /** Returns the bytes by which the decoded key of a record is compared. */
  readonly identityOf: (view: RecordView) => Buffer
}

/** The result of the first pass of `--latest-per-key` over a stored partition. */
export interface PartitionTable {
  readonly source: PartitionSource
  /** The selection of the first pass. */
  readonly selection: SourceSelection
  readonly signal: AbortSignal | undefined
  /** The offsets of the latest record of each key. */
  readonly offsets: OffsetList
  /** The offsets of the records without a key. */
  readonly keyless: OffsetList
}

/**
 * Checks a partition before its rows are read. Throws WrongRecordsError if its table would be
 * wrong.
 */
export type TableCheck = (table: PartitionTable) => Promise<void>

/** The options and the state of the decoders, as plain data that can be sent to a worker thread. */
export interface DecodingMessage {
  readonly options: object
  /**
   * The facts that the decoders have learned from records so far. The map only grows, so its size
   * shows whether a record has added one.
   */
  readonly cache: Map<string, unknown>
}
