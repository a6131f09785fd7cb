/**
 * Lets segment files that the user has named one by one be read as one log, a `JoinedLog`. Each
 * file has its own pass, which is one ordered walk over its records. But a start offset must be
 * checked against the whole log, and a transaction may end in a later file.
 *
 * The log's `placed` lists its files in offset order, and its `whole` presents them as one
 * partition directory, together with the ordinary segments beside them.
 */
import { highest, lowest } from '../../base/collections/highest.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { JoinedLog, SegmentFile } from '../../sources/locate/files/joined-log.ts'
import { LivePartition, onListing } from '../../sources/locate/partition/live-partition.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'
import { type PartitionPath, logDirStateOf } from '../../sources/locate/resolve-path.ts'
import type { SourceSelection } from './listing-pass.ts'
import { outOfRangeError, ListingReader } from './listing-reader.ts'
import type { TransactionLookahead } from '../transactions/transaction-lookahead.ts'
import type { TransactionView } from '../transactions/transaction-view.ts'
import { memoized } from '../../base/collections/memoized.ts'

/** One file of a joined log, with the reader that all its files share. */
export interface JoinedPart {
  readonly reader: JoinedReader
  readonly file: SegmentFile
}

/**
 * The state that the passes over the files of a {@link JoinedLog} share: the log's offset range and
 * its transactions.
 */
export class JoinedReader {
  readonly log: JoinedLog
  /** Returns the `LivePartition` of a directory, so that all files in it share one listing. */
  readonly liveOf = memoized((partition: PartitionPath) => new LivePartition(partition))
  readonly #logStartOffset: bigint
  #transactions: TransactionView | undefined
  #lookahead: TransactionLookahead | undefined

  constructor(log: JoinedLog) {
    const [{ file, from }] = log.placed
    this.log = log
    this.#logStartOffset = highest(from, storedStartOf(file.partition))
  }

  /**
   * Returns the offset at which the pass over a file begins, for a start offset in the whole log;
   * undefined if that offset is in a later file. Throws OffsetOutOfRangeError for an offset outside
   * the log.
   */
  startIn(file: SegmentFile, own: ListingReader, offset: bigint): bigint | undefined {
    const { log } = this
    const span = log.spanOf(file)
    if (span === undefined) return own.logStartOffset
    const isLast = span.to === undefined
    const isAfterEnd = isLast && offset > own.logEndOffset && !own.mayBeInDamagedEnd(offset)
    if (offset < this.#logStartOffset || isAfterEnd) {
      const logEndOffset = highest(own.logEndOffset, log.placed.at(-1)?.to)
      throw outOfRangeError(log.displayPath, offset, {
        logStartOffset: this.#logStartOffset,
        logEndOffset,
      })
    }
    return !isLast && offset >= span.to ? undefined : own.nearest(offset)
  }

  /**
   * Whether the pass over a file uses the shared {@link transactions}, instead of looking for them
   * in the file's own directory.
   */
  decidesFor(own: PartitionPath, { follow, last }: SourceSelection): boolean {
    const { dir, origin, isChosen } = this.log.whole
    // A segment in a log directory uses its own directory, because that has a high watermark, which
    // the renamed files beside it lack.
    if (own.dir !== dir) return own.logDir === undefined
    // A pass that follows has to see what is appended. A pass for the last records or for remote
    // segments begins at a producer snapshot instead of scanning the whole log.
    const isRemote = origin.isOverNetwork || origin.remotePart !== undefined
    return follow !== true && (isChosen === true || (last === undefined && !isRemote))
  }

  /** Returns the transactions of the whole log, which is scanned once however many files it has. */
  transactions(selection: SourceSelection): TransactionView {
    const { from } = this.log.placed[0]
    return (this.#transactions ??= this.#onWhole(selection, (it) => it.viewTransactions(from)))
  }

  /**
   * Like {@link transactions}, for the default isolation, which decides each transaction only when
   * it is asked for it.
   */
  lookahead(selection: SourceSelection): TransactionLookahead {
    return (this.#lookahead ??= this.#onWhole(selection, (it) => it.lookAhead()))
  }

  #onWhole<T>({ corrects }: SourceSelection, work: (reader: ListingReader) => T): T {
    return onListing(this.log.whole, (listed) => {
      const checkpoints = logDirStateOf(listed)
      const reader = new ListingReader(listed, {
        corrects,
        logStartOffset: storedStartOf(listed, checkpoints),
        highWatermark: checkpoints?.highWatermark,
      })
      return work(reader)
    })
  }

  /**
   * Returns a message that names the gaps between the files within a selection; undefined if there
   * are none.
   */
  gapsText({ startAt, endOffset }: SourceSelection): string | undefined {
    if (startAt === 'latest') return undefined
    const gaps = this.log.gaps().flatMap((gap) => {
      const from = highest(gap.from, startAt === 'earliest' ? undefined : startAt)
      const last = lowest(gap.to, endOffset) - 1n
      return from > last ? [] : from === last ? `offset ${from}` : `offsets ${from} to ${last}`
    })
    if (gaps.length === 0) return undefined
    return `the named files of ${this.log.displayPath} have a gap at ${namesText(gaps)}`
  }
}
