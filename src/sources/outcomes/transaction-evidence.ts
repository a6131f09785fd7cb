/**
 * Gathers the evidence from which sources/outcomes/marker-search.ts decides a transaction whose
 * marker may be lost. It comes from the side files, which are the producer snapshots, indexes and
 * checkpoints beside the `.log` files.
 */
import { countUpTo } from '../../base/collections/binary-search.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'
import type { Absence } from '../losses/absence.ts'
import type { LogCompleteness, LogPlace } from '../locate/log-place.ts'
import type { ExpectedLog } from '../locate/partition/expected-log.ts'
import { MissingOffsets, type OffsetSpan } from '../losses/missing-offsets.ts'
import type { OngoingTransaction } from './open-transactions.ts'
import { ListedAborts } from './listed-aborts.ts'
import { findProducersAt } from './side-files.ts'

/** The bounds that later producer snapshots put on the offset of a transaction's marker. */
export interface SnapshotBounds {
  /**
   * The last offset at which the transaction is known to be open. Its marker is not below this
   * offset.
   */
  readonly openAt: bigint
  /**
   * An offset that the marker lies below; undefined if no snapshot shows that the transaction has
   * ended.
   */
  readonly endedBy: bigint | undefined
  /**
   * The offset of the first later snapshot that lacks the producer, if any. This is weak evidence:
   * a producer expires only after its transaction has ended, but Kafka also writes empty snapshots.
   */
  readonly forgottenAt: bigint | undefined
}

type Producers = ReadonlyMap<bigint, ProducerSnapshotEntry>

/**
 * The evidence of a log's side files on its transactions. Each file is read when it is first
 * needed.
 */
export class TransactionEvidence {
  readonly missing: MissingOffsets
  readonly #log: LogPlace
  readonly #expected: ExpectedLog
  /**
   * The producer snapshots that were read, by offset. The value is undefined for a damaged
   * snapshot.
   */
  readonly #snapshots = new Map<bigint, Producers | undefined>()
  #aborts: ListedAborts | undefined
  #completeness: LogCompleteness | undefined

  constructor(log: LogPlace) {
    this.missing = new MissingOffsets(log)
    this.#log = log
    this.#expected = this.missing.expected
  }

  get completeness(): LogCompleteness {
    return (this.#completeness ??= this.#log.completeness())
  }

  get aborts(): ListedAborts {
    return (this.#aborts ??= new ListedAborts(this.#expected))
  }

  /**
   * Returns the part of a gap between two batches that lies before the later batch's segment;
   * undefined if the gap is inside one segment.
   */
  betweenSegments({ from, to }: OffsetSpan): OffsetSpan | undefined {
    const { bases } = this.#expected
    const base = bases[countUpTo(bases, to) - 1]
    return base !== undefined && base > from ? { from, to: base } : undefined
  }

  /**
   * Returns the offsets that are missing after the last intact batch, or undefined if none are. A
   * later snapshot proves them even if damage hides where the last segment ends.
   */
  afterEnd(logEndOffset: bigint, isDamaged = false): Absence | undefined {
    const absence = this.missing.atEnd(logEndOffset, isDamaged)
    const hasLaterSnapshot = (this.#expected.snapshots.at(-1) ?? 0n) > logEndOffset
    return absence ?? (hasLaterSnapshot ? this.missing.atEnd(logEndOffset, true) : undefined)
  }

  /**
   * Returns the bounds of the marker of a transaction that is open where the missing offsets `from`
   * to `to` (exclusive) begin. It stops at the first snapshot that shows the transaction ended, or
   * still open after those offsets.
   */
  boundsOf(transaction: OngoingTransaction, { from, to }: OffsetSpan): SnapshotBounds {
    const { producerId, producerEpoch, lastOffset } = transaction
    const { snapshots } = this.#expected
    let openAt = from
    let forgottenAt: bigint | undefined
    for (const offset of snapshots.slice(countUpTo(snapshots, from))) {
      if (openAt >= to) break
      const producers = this.#producersAt(offset)
      const entry = producers?.get(producerId)
      if (entry === undefined) {
        if (producers !== undefined) forgottenAt ??= offset
        continue
      }
      // After a truncation, Kafka may write a snapshot with an older state of the producer, which
      // proves nothing.
      if (entry.lastOffset < lastOffset && entry.producerEpoch <= producerEpoch) continue
      const first = entry.currentTxnFirstOffset
      // The producer has no open transaction in this snapshot, or a later one, so this transaction
      // has ended.
      if (first < 0n || first > lastOffset)
        return { openAt, endedBy: first < 0n ? offset : first, forgottenAt }
      openAt = offset
      forgottenAt = undefined
    }
    return { openAt, endedBy: undefined, forgottenAt }
  }

  #producersAt(offset: bigint): Producers | undefined {
    if (!this.#snapshots.has(offset)) {
      const entries = findProducersAt(this.#expected, offset)?.producers
      this.#snapshots.set(offset, entries && new Map(entries.map((it) => [it.producerId, it])))
    }
    return this.#snapshots.get(offset)
  }
}
