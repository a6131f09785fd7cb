/**
 * Tracks which transactions are open during a walk over a log, by pairing each transaction's first
 * batch with its marker. This is enough for an intact log. sources/outcomes/transaction-outcomes.ts
 * adds the handling of lost markers.
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest } from '../../base/collections/highest.ts'
import type { Batch } from '../../records/batch.ts'
import { CONTROL_RECORD_TYPES, readControlRecordType } from '../../records/control-record.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import { RecordCursor } from '../../records/record.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'
import { baseOffsetOf, type Int64, int64From, lastOffsetOf, producerIdOf } from './int64.ts'

export interface CompletedTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** The offset of the marker. */
  readonly lastOffset: bigint
  readonly outcome: 'commit' | 'abort'
  /**
   * Present if the marker is lost, and the outcome comes from the producer snapshots and
   * transaction indexes. For a commit, `lastOffset` is then only an offset that the marker may have
   * had.
   */
  readonly isMarkerLost?: true
}

export interface OngoingTransaction {
  readonly producerId: bigint
  readonly firstOffset: bigint
  /** The epoch and the last offset are those of the transaction's newest batch. */
  readonly producerEpoch: number
  readonly lastOffset: bigint
}

export type BatchOffsets = Pick<Batch, 'baseOffset' | 'lastOffset'>

/** The fields of a batch that identify its transaction. */
export type TransactionPart = Pick<
  Batch,
  'isTransactional' | 'isControl' | 'producerId' | 'baseOffset'
>

/**
 * The internal form of a transaction, which avoids bigints. Its marker sets `outcome`, and moves
 * `lastOffset` to the marker.
 */
interface Tracked {
  readonly producerId: Int64
  readonly firstOffset: Int64
  producerEpoch: number
  lastOffset: Int64
  outcome: CompletedTransaction['outcome'] | undefined
  /** The number of transactions that began before this one. */
  readonly rank: number
}

/** Ended transactions are dropped from the map when they outnumber the open ones by this many. */
const MAX_ENDED = 64

/** All markers share one cursor, because a new one costs more than reading a marker. */
const cursor = new RecordCursor(Buffer.alloc(0), 0, {})

/** Returns the transactions that are open according to the entries of a producer snapshot. */
export function ongoingIn(producers: readonly ProducerSnapshotEntry[]): OngoingTransaction[] {
  return producers
    .filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0n)
    .map(({ producerId, producerEpoch, currentTxnFirstOffset: firstOffset, lastOffset }) => ({
      producerId,
      producerEpoch,
      firstOffset,
      lastOffset: highest(firstOffset, lastOffset),
    }))
}

/**
 * Returns the outcome in a transaction marker; undefined for any other batch, and for a marker that
 * the cleaner has emptied. A control batch must have all its bytes, not only its header.
 */
export function markerOutcomeOf(batch: Batch): CompletedTransaction['outcome'] | undefined {
  if (!batch.isControl || !(batch instanceof RecordBatch)) return undefined
  const bytes = batch.moveCursor(cursor)
  if (!cursor.next()) return undefined
  // A control key of version 0 reads as an int32 that equals its type, so the usual marker needs no
  // buffer for its key.
  const type =
    (cursor.keyLength === 4 ? CONTROL_RECORD_TYPES[bytes.readInt32BE(cursor.keyStart)] : null) ??
    readControlRecordType(cursor.key(), batch.place)
  if (type === 'COMMIT') return 'commit'
  return type === 'ABORT' ? 'abort' : undefined
}

/**
 * The open transactions of a walk. Pass it every batch in offset order. Its memory grows only with
 * the number of open transactions.
 */
export class OpenTransactions {
  /**
   * The last transaction of each producer. An ended transaction stays for a while, because deleting
   * it at each marker slows a read.
   */
  readonly #byProducer = new Map<Int64, Tracked>()
  #openCount = 0
  #begunCount = 0

  /** @param ongoing the transactions that are open where the observed batches begin */
  constructor(ongoing: Iterable<OngoingTransaction> = []) {
    for (const { producerId, firstOffset, producerEpoch, lastOffset } of ongoing)
      this.#begin(
        int64From(producerId),
        int64From(firstOffset),
        producerEpoch,
        int64From(lastOffset),
      )
  }

  get size(): number {
    return this.#openCount
  }

  /** The offset at which the oldest open transaction begins; `MAX_INT64` if none is open. */
  get firstOffset(): bigint {
    let oldest: Int64 = MAX_INT64
    for (const { firstOffset, outcome } of this.#byProducer.values())
      if (outcome === undefined && firstOffset < oldest) oldest = firstOffset
    return BigInt(oldest)
  }

  /**
   * Returns the open transaction of a producer, if any. The result is a copy, which later batches
   * do not change.
   */
  get(producerId: bigint): OngoingTransaction | undefined {
    const open = this.#find(int64From(producerId))
    return open && ongoingOf(open)
  }

  /** Returns copies of all open transactions, in the order in which they were first seen. */
  values(): OngoingTransaction[] {
    const open = [...this.#byProducer.values()].filter(({ outcome }) => outcome === undefined)
    return open.sort((a, b) => a.rank - b.rank).map(ongoingOf)
  }

  /** Whether a batch has records of a transaction that is open. */
  has(batch: TransactionPart): boolean {
    if (!batch.isTransactional || batch.isControl) return false
    const open = this.#find(producerIdOf(batch))
    return open !== undefined && open.firstOffset <= baseOffsetOf(batch)
  }

  /**
   * Takes in the next batch, and returns the transaction that it ends, if any. A control batch must
   * have all its bytes.
   * @param offsets the offsets to use in place of those in the batch's header
   */
  observe(batch: Batch, offsets: BatchOffsets = batch): CompletedTransaction | undefined {
    const ended = this.track(batch, offsets)
    if (ended?.outcome === undefined) return undefined
    const { producerId, firstOffset, lastOffset } = ongoingOf(ended)
    return { producerId, firstOffset, lastOffset, outcome: ended.outcome }
  }

  /** {@link observe} for a hot loop, which cannot afford bigints in the result. */
  track(batch: Batch, offsets: BatchOffsets = batch): Readonly<Tracked> | undefined {
    if (!batch.isTransactional || !batch.hasProducerId) return undefined
    const producerId = producerIdOf(batch)
    const lastOffset = lastOffsetOf(offsets)
    const open = this.#find(producerId)
    if (batch.isControl) {
      const outcome = markerOutcomeOf(batch)
      if (outcome === undefined || open === undefined) return undefined
      this.#openCount--
      open.outcome = outcome
      open.lastOffset = lastOffset
      return open
    }
    if (open === undefined)
      this.#begin(producerId, baseOffsetOf(offsets), batch.producerEpoch, lastOffset)
    else {
      open.producerEpoch = batch.producerEpoch
      open.lastOffset = lastOffset
    }
    return undefined
  }

  /** Ends a producer's transaction without a marker, and returns whether it had one open. */
  end(producerId: bigint): boolean {
    const open = this.#find(int64From(producerId))
    if (open === undefined) return false
    this.#openCount--
    return this.#byProducer.delete(open.producerId)
  }

  #find(producerId: Int64): Tracked | undefined {
    const last = this.#byProducer.get(producerId)
    return last?.outcome === undefined ? last : undefined
  }

  #begin(producerId: Int64, firstOffset: Int64, producerEpoch: number, lastOffset: Int64): void {
    const all = this.#byProducer
    if (all.size > 2 * this.#openCount + MAX_ENDED)
      for (const each of all.values()) if (each.outcome !== undefined) all.delete(each.producerId)
    this.#openCount++
    const rank = this.#begunCount++
    const open = { producerId, firstOffset, producerEpoch, lastOffset, outcome: undefined, rank }
    all.set(producerId, open)
  }
}

function ongoingOf(open: Tracked): OngoingTransaction {
  return {
    producerId: BigInt(open.producerId),
    firstOffset: BigInt(open.firstOffset),
    producerEpoch: open.producerEpoch,
    lastOffset: BigInt(open.lastOffset),
  }
}
