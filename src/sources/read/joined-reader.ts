import { highest, lowest } from '../../base/collections/highest.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import type { JoinedLog, SegmentFile } from '../locate/joined-log.ts'
import { LivePartition, onListing } from '../locate/live-partition.ts'
import { storedStartOf } from '../locate/log-start.ts'
import { type PartitionPath, rootStateOf } from '../locate/resolve-path.ts'
import type { SourceSelection } from './record-pass.ts'
import { outOfRangeError, RecordReader } from './record-reader.ts'
import type { TransactionLookahead } from './transaction-lookahead.ts'
import type { TransactionView } from './transaction-view.ts'
import { memoized } from '../../base/collections/memoized.ts'

/** One of several named files that are one log. */
export interface JoinedPart {
  readonly reader: JoinedReader
  readonly file: SegmentFile
}

/** What the passes over the files of a {@link JoinedLog} share: its range and its transactions. */
export class JoinedReader {
  readonly log: JoinedLog
  /** The files of one directory share its listing. */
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
   * Where a pass over a file begins for an offset of the log; undefined if the offset is in a later
   * file. Throws OffsetOutOfRangeError for an offset outside the log.
   */
  startIn(file: SegmentFile, own: RecordReader, offset: bigint): bigint | undefined {
    const { log } = this
    const span = log.spanOf(file)
    if (span === undefined) return own.logStartOffset
    const isLast = span.to === undefined
    const isAfterEnd = isLast && offset > own.logEndOffset && !own.mayBeInDamagedEnd(offset)
    if (offset < this.#logStartOffset || isAfterEnd) {
      const logEndOffset = highest(own.logEndOffset, log.placed.at(-1)?.to)
      throw outOfRangeError(log.shown, offset, {
        logStartOffset: this.#logStartOffset,
        logEndOffset,
      })
    }
    return !isLast && offset >= span.to ? undefined : own.nearest(offset)
  }

  /** Whether a pass over a file takes {@link transactions}, and does not look for them in the file's own directory. */
  decidesFor(own: PartitionPath, { follow, last }: SourceSelection): boolean {
    const { dir, origin, isChosen } = this.log.whole
    // A segment in a log directory has a high watermark, which the renamed files beside it lack.
    if (own.dir !== dir) return own.root === undefined
    // These passes begin at a producer snapshot, or have to see what is appended.
    const isRemote = origin.isOverNetwork || origin.remotePart !== undefined
    return follow !== true && (isChosen === true || (last === undefined && !isRemote))
  }

  /** The log is walked once, however many files it has. */
  transactions(selection: SourceSelection): TransactionView {
    const { from } = this.log.placed[0]
    return (this.#transactions ??= this.#onWhole(selection, (it) => it.viewTransactions(from)))
  }

  lookahead(selection: SourceSelection): TransactionLookahead {
    return (this.#lookahead ??= this.#onWhole(selection, (it) => it.lookAhead()))
  }

  #onWhole<T>({ corrects }: SourceSelection, work: (reader: RecordReader) => T): T {
    return onListing(this.log.whole, (listed) => {
      const root = rootStateOf(listed)
      const reader = new RecordReader(listed, {
        corrects,
        logStartOffset: storedStartOf(listed, root),
        highWatermark: root?.highWatermark,
      })
      return work(reader)
    })
  }

  /** Names the gaps between the files that lie in a range; undefined without any. */
  gapsText({ startAt, endOffset }: SourceSelection): string | undefined {
    if (startAt === 'latest') return undefined
    const gaps = this.log.gaps().flatMap((gap) => {
      const from = highest(gap.from, startAt === 'earliest' ? undefined : startAt)
      const last = lowest(gap.to, endOffset) - 1n
      return from > last ? [] : from === last ? `offset ${from}` : `offsets ${from} to ${last}`
    })
    if (gaps.length === 0) return undefined
    return `the named files of ${this.log.shown} have a gap at ${namesText(gaps)}`
  }
}
