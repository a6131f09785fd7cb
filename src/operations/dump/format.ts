/**
 * The interface between a dump and its output formats. `operations/dump` reads the files, and the
 * formats in `render/dump` turn batches and entries into text.
 */
import type { DumpRules } from '../../storage/index.ts'
import type { DumpEntry } from './entries.ts'
import type { DumpedBatch } from './log.ts'
import type { DumpTarget } from '../../sources/locate/files/dump-target.ts'
import type { Encodings } from '../../read/print/record-json.ts'

export interface DumpFormatOptions {
  /** Whether to print the records of each batch, and not only its header. */
  readonly deep: boolean
  /**
   * Whether to print the keys and values of records. A format that cannot leave them out ignores
   * this.
   */
  readonly printData: boolean
  /**
   * Whether to print only the key and the value of each record. A format that cannot leave out the
   * rest ignores this.
   */
  readonly skipsRecordMetadata?: boolean | undefined
  readonly encodings: Encodings
  /**
   * The details in which kafka-dump-log.sh differs between Kafka releases, so that the output
   * matches one release line for line.
   */
  readonly release?: DumpRules | undefined
}

/** A string, or UTF-8 in a buffer that is valid only until the next piece of text is requested. */
export type DumpText = string | Buffer

/**
 * An output format. Each method returns the text for one thing that a dump finds in the file
 * `target`.
 */
export interface DumpFormat {
  /** Returns the heading that precedes the content of a file. */
  begin(target: DumpTarget): string
  /**
   * Yields the text of a batch, and with `options.deep` that of its records. Large keys and values
   * come in several pieces. A record that cannot be read throws during the iteration.
   */
  batch(
    item: DumpedBatch,
    target: DumpTarget,
    options: DumpFormatOptions,
  ): Generator<DumpText, void, void>
  /** Returns the text for one entry of a file without batches, such as an index or a checkpoint. */
  entry(entry: DumpEntry, target: DumpTarget, options: DumpFormatOptions): string
  /**
   * Returns the text that follows the batches if the last `bytes` bytes of the file are not a whole
   * batch.
   */
  tail(bytes: number, target: DumpTarget): string
  /** Returns the text for a file that has no batches or entries to show. */
  empty(target: DumpTarget): string
  /**
   * Returns the text that follows the entries of an index with `slots` unused, preallocated slots.
   */
  unused(slots: number, target: DumpTarget): string
}
