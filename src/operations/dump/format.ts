import type { DumpRules } from '../../storage/index.ts'
import type { DumpEntry } from './entries.ts'
import type { DumpedBatch } from './log.ts'
import type { DumpTarget } from '../../sources/locate/file-target.ts'
import type { Encodings } from '../../sources/read/record-json.ts'

export interface DumpFormatOptions {
  /** Records, too, not only batches. */
  readonly deep: boolean
  /** Keys and values of records, if the format can leave them out. */
  readonly printData: boolean
  /** Of each record only the key and the value, if the format can leave out the rest. */
  readonly skipsRecordMetadata?: boolean | undefined
  readonly encodings: Encodings
  /** What the output of kafka-dump-log.sh of one release has, line for line. */
  readonly release?: DumpRules | undefined
}

/** Text, or its UTF-8 in a buffer that is valid until the next piece is requested. */
export type DumpText = string | Buffer

/** Text for what was found in a file, in pieces; large keys and values come in several. */
export interface DumpFormat {
  /** Before everything that a file holds. */
  begin(target: DumpTarget): string
  /**
   * A batch, and its records if `options.deep`; may come in pieces. Errors of records that cannot be read come
   * while iterating.
   */
  batch(
    item: DumpedBatch,
    target: DumpTarget,
    options: DumpFormatOptions,
  ): Generator<DumpText, void, void>
  entry(entry: DumpEntry, target: DumpTarget, options: DumpFormatOptions): string
  /** After the batches, if the bytes at the end are not a batch. */
  tail(bytes: number, target: DumpTarget): string
  /** After the entries of a file that has none to show. */
  empty(target: DumpTarget): string
  /** After the entries of an index with `slots` preallocated ones that are not in use. */
  unused(slots: number, target: DumpTarget): string
}
