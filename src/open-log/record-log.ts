/** The public interface of `openLog`. This file has only types, so importing `kafkats` skips it. */
import type { CompressionType } from '../records/compression.ts'

export interface OpenLogOptions {
  /**
   * Whether an append waits until its records are on the disk; true by default. With false,
   * appended records survive a crash of the process, but not a power cut.
   */
  readonly sync?: boolean | undefined
  /** The codec of new batches; `none` by default. */
  readonly compression?: CompressionType | undefined
  /**
   * Topic configs by Kafka's names. Retention runs only with `retention.ms` or `retention.bytes`
   * here, and compaction only with `compact` in `cleanup.policy`.
   */
  readonly config?: Readonly<Record<string, string | number | bigint | boolean>> | undefined
  /**
   * Runs the retention and compaction of `config` at this interval, beside the appends. Without it
   * they run on opening and after each roll, and appends wait for them.
   */
  readonly cleanupIntervalMs?: number | undefined
  /** Takes no lock and changes nothing, so another process may be writing. */
  readonly readOnly?: boolean | undefined
  /** Opens a damaged log even if its recovery removes valid records, and reads past lost segments. */
  readonly acceptLoss?: boolean | undefined
  /**
   * Receives each note, which is a message that is no error, such as a report of the bytes that
   * recovery has removed. By default a note is a process warning with the code `KAFKATS_LOG_NOTE`.
   */
  readonly onNote?: ((text: string) => void) | undefined
}

/** A string is stored as UTF-8, and undefined as null. */
export type RecordField = string | Uint8Array | null | undefined

export interface RecordToAppend {
  readonly key?: RecordField
  readonly value?: RecordField
  /** The headers, as an object or as a list. In a list, a name can occur more than once. */
  readonly headers?:
    | Readonly<Record<string, RecordField>>
    | Iterable<
        | { readonly key: string | Uint8Array; readonly value?: RecordField }
        | readonly [key: string, value: RecordField]
      >
    | undefined
  /** Milliseconds since 1970; the time of the call by default. */
  readonly timestamp?: bigint | number | Date | undefined
}

/** A record that was read. It is the caller's to keep, and can be appended as it is. */
export interface StoredRecord {
  readonly offset: bigint
  /** Milliseconds since 1970, or -1 for none. */
  readonly timestamp: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

export interface AppendLogOptions {
  /**
   * The offset that the first record must get. Earlier calls of `append` count even if they have
   * not finished.
   */
  readonly expectedOffset?: bigint | number | undefined
}

export interface AppendedOffsets {
  readonly firstOffset: bigint
  /** The offset of the last appended record. For an empty list it is one below `firstOffset`. */
  readonly lastOffset: bigint
}

export interface ReadLogOptions {
  /** Begin at this offset; at the log start by default. */
  readonly offset?: bigint | number | undefined
  /** Begin this many records before the end. It cannot be combined with `offset` or `timestamp`. */
  readonly last?: bigint | number | undefined
  /** Stop before this offset. */
  readonly untilOffset?: bigint | number | undefined
  /** Read only records of this time or later. */
  readonly timestamp?: bigint | number | Date | undefined
  /** Read only records before this time. */
  readonly untilTimestamp?: bigint | number | Date | undefined
  /** By default all committed records are read. `read_uncommitted` adds the others, and `read_committed` ends at the last stable offset. */
  readonly isolation?: 'read_uncommitted' | 'read_committed' | undefined
  /** Wait for new records until the loop is left, the log is closed or the signal aborts. */
  readonly follow?: boolean | undefined
  /** A signal whose abort rejects the read with the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** The offset at which the log is to end, or the last leader epoch that is to stay. */
export type TruncateLogOptions =
  | { readonly toOffset: bigint | number; readonly toEpoch?: undefined }
  | { readonly toEpoch: number; readonly toOffset?: undefined }

export interface DeleteRecordsOptions {
  /** The new log start. It can lie inside a batch, and be at most the log end offset. */
  readonly beforeOffset: bigint | number
}

/**
 * The records of one partition. Appends, removals and flushes take effect in the order of their
 * calls. After a failed write or sync they all reject, until the log is opened again.
 */
export interface RecordLog extends AsyncDisposable {
  readonly logStartOffset: bigint
  /** The offset after the last record that can be read. An unfinished append does not count. */
  readonly logEndOffset: bigint
  /**
   * Appends all records, or none if one is refused. Their bytes are copied during the call. If they
   * fit `max.message.bytes`, they are one batch, which survives a crash whole or not at all.
   */
  append(records: RecordToAppend | readonly RecordToAppend[]): Promise<AppendedOffsets>
  /**
   * Appends only if the first record gets `options.expectedOffset`. Otherwise it rejects with
   * OffsetConflictError and writes nothing.
   */
  append(
    records: RecordToAppend | readonly RecordToAppend[],
    options: AppendLogOptions | undefined,
  ): Promise<AppendedOffsets>
  /**
   * Yields records in offset order, without transaction markers. At damage it rejects after the
   * records before it, and for lost offsets after the last record.
   */
  read(options?: ReadLogOptions): AsyncIterableIterator<StoredRecord>
  /** The record at an offset, or undefined if the log has none there. It rejects for damage and for a lost offset. */
  get(offset: bigint | number): Promise<StoredRecord | undefined>
  /** Raises the log start durably, and removes the segments below it. */
  deleteRecords(options: DeleteRecordsOptions): Promise<void>
  /** Removes the end of the log. It refuses an offset inside a batch or below the log start. */
  truncate(options: TruncateLogOptions): Promise<void>
  /**
   * Rolls the active segment and compacts all earlier appends, while appends and reads go on. When it
   * resolves, no segment has a value that they replaced or deleted, unless `min.compaction.lag.ms`
   * keeps it. It needs `compact` in the `cleanup.policy` of the option `config`.
   */
  compact(): Promise<void>
  /** Resolves when all earlier appends are on the disk. Only `sync: false` needs it. */
  flush(): Promise<void>
  /** Waits for the earlier calls, syncs the log and releases its lock. */
  close(): Promise<void>
}
