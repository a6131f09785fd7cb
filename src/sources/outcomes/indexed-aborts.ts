import { join } from 'node:path'
import { lowest } from '../../base/collections/highest.ts'
import {
  offsetsOfFiles,
  segmentBases,
  type SegmentContext,
  snapshotFileName,
  TXN_INDEX_SUFFIX,
  txnIndexFileName,
} from '../../storage/index.ts'
import { AbortedRanges } from './aborted-ranges.ts'
import { int64From } from './int64.ts'
import { ongoingIn, OpenTransactions, type TransactionPart } from './open-transactions.ts'
import { findProducersAt, readTxnIndex } from './side-files.ts'

/**
 * Finds aborted transactions in the transaction indexes, for segments that are too costly to scan
 * for markers ahead of the reader, such as remote ones. An abort is listed in the index of the
 * segment that has its marker, which may come much later than its records. Indexes are therefore
 * read until an entry or a producer snapshot shows that every transaction that began up to the
 * batch in question has ended.
 *
 * Kafka: RemoteLogManager.collectAbortedTransactions
 */
export class IndexedAborts {
  /**
   * The exclusive end of the offsets for which the indexes are used. The caller decides later
   * batches by their markers.
   */
  readonly endOffset: bigint
  readonly #context: SegmentContext
  readonly #bases: readonly bigint[]
  #aborted = new AbortedRanges()
  /** Batches from `#from` up to but excluding `#decidedTo` need no further index. */
  #from: bigint | undefined
  #decidedTo = 0n
  /** The position in `#bases` of the segment whose index is read next. */
  #next = 0

  constructor(context: SegmentContext, endOffset: bigint) {
    this.#context = context
    this.endOffset = endOffset
    const { fs, dir } = context
    // The index of a lost segment may still be there.
    const indexed = offsetsOfFiles(fs.list(dir), TXN_INDEX_SUFFIX)
    const bases = new Set([...segmentBases(fs, dir), ...indexed])
    this.#bases = [...bases].sort((a, b) => (a < b ? -1 : 1))
  }

  /**
   * Whether the transaction of a batch was aborted. The batch must be transactional, and not a
   * marker. Returns false for a batch at or above `endOffset`.
   */
  isAborted({ producerId, baseOffset }: TransactionPart): boolean {
    if (baseOffset >= this.endOffset) return false
    if (this.#from === undefined || baseOffset < this.#from) this.#startAt(baseOffset)
    const offset = int64From(baseOffset)
    while (baseOffset >= this.#decidedTo) {
      if (this.#aborted.forgetBelow(offset)) this.#from = baseOffset
      this.#readNext()
    }
    return this.#aborted.has(int64From(producerId), offset)
  }

  #startAt(offset: bigint): void {
    this.#aborted = new AbortedRanges()
    this.#next = Math.max(
      0,
      this.#bases.findLastIndex((base) => base <= offset),
    )
    this.#from = this.#decidedTo = this.#bases[this.#next] ?? 0n
  }

  /**
   * Reads the next segment's index, and raises `#decidedTo` to the last stable offset at the end of
   * that segment. That comes from the snapshot there, or else from the index's last entry.
   */
  #readNext(): void {
    const base = this.#bases[this.#next] ?? 0n
    let stable = 0n
    if (this.#exists(txnIndexFileName(base))) {
      readTxnIndex(this.#context, base, (txn) => {
        const { producerId, firstOffset, lastOffset } = txn
        this.#aborted.add(int64From(producerId), int64From(firstOffset), int64From(lastOffset))
        stable = txn.lastStableOffset
      })
    }
    const end = this.#bases[++this.#next] ?? this.endOffset
    const decided = end >= this.endOffset ? this.endOffset : (this.#stableOffsetAt(end) ?? stable)
    if (decided > this.#decidedTo) this.#decidedTo = decided
  }

  /**
   * Returns the last stable offset according to the producer snapshot at `offset`: the start of the
   * oldest open transaction, or else `offset`. Returns undefined if there is no intact snapshot
   * there.
   */
  #stableOffsetAt(offset: bigint): bigint | undefined {
    if (!this.#exists(snapshotFileName(offset))) return undefined
    const producers = findProducersAt(this.#context, offset)?.producers
    return producers && lowest(offset, new OpenTransactions(ongoingIn(producers)).firstOffset)
  }

  #exists(name: string): boolean {
    return this.#context.fs.exists(join(this.#context.dir, name))
  }
}
