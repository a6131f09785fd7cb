import type { LogRecord } from '../../records/record.ts'
import type { HintFor } from './hinted-source.ts'
import type { OffsetList } from '../../base/collections/offset-list.ts'
import type { RecordSource, SourceSelection, SourcesWrapper } from './record-source.ts'
import type { RecordView } from './record-view.ts'

/** What a search needs of the decoders in `formats/decode`. */
export interface Decoding {
  /** Makes the records of partitions come decoded. */
  readonly decoded: SourcesWrapper
  /** Leaves out the latest records whose decoded values say that their keys are deleted. */
  readonly withoutDeleted?: SourcesWrapper | undefined
  /** Returns a check for the partitions of one topic, if a record without a key can remove rows. */
  readonly newTableCheck?: (() => TableCheck) | undefined
  /** Present if the decoder of keys may read their schemas. */
  readonly decodedKeys?: DecodedKeys | undefined
  /** Whether the value of a record names a schema. Undefined if there is a decoder for that. */
  readonly needsValueDecoder?: ((record: LogRecord) => boolean) | undefined
  readonly hintFor: HintFor
  readonly keyDecoder?: string | undefined
  /** The same decoders for another thread. Undefined with a user's decoder, which may keep state. */
  readonly message?: DecodingMessage | undefined
}

/** How keys are compared whatever their schemas are. */
export interface DecodedKeys {
  /** Decodes only the keys. Its passes throw for a key that names a schema and cannot be decoded. */
  readonly decoded: (source: RecordSource) => RecordSource
  readonly identityOf: (view: RecordView) => Buffer
}

/** What the first pass of `--latest-per-key` has found in a stored partition. */
export interface PartitionTable {
  readonly source: RecordSource
  /** That of the first pass. */
  readonly selection: SourceSelection
  readonly signal: AbortSignal | undefined
  /** Of the latest records. */
  readonly offsets: OffsetList
  /** Of the records without a key. */
  readonly keyless: OffsetList
}

/** Takes each partition before its rows are read. Throws WrongRecordsError. */
export type TableCheck = (table: PartitionTable) => Promise<void>

/** Plain data. */
export interface DecodingMessage {
  readonly options: object
  /** It grows whenever a record shows the decoders something new. */
  readonly findings: Map<string, unknown>
}
