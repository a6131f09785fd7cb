import { countUpTo } from '../../base/collections/count-while.ts'
import type { ProducerSnapshotEntry } from '../../storage/index.ts'
import type { Absence } from '../losses/absence.ts'
import type { Completeness, LogPlace } from '../locate/log-place.ts'
import type { FormerLog } from '../locate/former-log.ts'
import { MissingOffsets, type OffsetSpan } from '../losses/missing-offsets.ts'
import type { OngoingTransaction } from './open-transactions.ts'
import { ListedAborts } from './listed-aborts.ts'
import { findProducersAt } from './side-files.ts'

/** What the later producer snapshots say of a transaction. */
export interface SnapshotBounds {
  /** Its marker is not below this offset. */
  readonly openAt: bigint
  /** Its marker is below this offset. */
  readonly endedBy: bigint | undefined
  /** A snapshot here lacks its producer. That expires only after its transaction, but Kafka also writes snapshots that are empty. */
  readonly forgottenAt: bigint | undefined
}

type Producers = ReadonlyMap<bigint, ProducerSnapshotEntry>

/** What the files beside a log say of its transactions. Each is read when it is first needed. */
export class TransactionEvidence {
  readonly missing: MissingOffsets
  readonly #log: LogPlace
  readonly #former: FormerLog
  /** By offset; undefined for a snapshot that is damaged. */
  readonly #snapshots = new Map<bigint, Producers | undefined>()
  #aborts: ListedAborts | undefined
  #completeness: Completeness | undefined

  constructor(log: LogPlace) {
    this.missing = new MissingOffsets(log)
    this.#log = log
    this.#former = this.missing.former
  }

  get completeness(): Completeness {
    return (this.#completeness ??= this.#log.completeness())
  }

  get aborts(): ListedAborts {
    return (this.#aborts ??= new ListedAborts(this.#former))
  }

  /** The part of the offsets between two batches that lies between segments, if any. */
  betweenSegments({ from, to }: OffsetSpan): OffsetSpan | undefined {
    const { bases } = this.#former
    const base = bases[countUpTo(bases, to) - 1]
    return base !== undefined && base > from ? { from, to: base } : undefined
  }

  /** The offsets after the last intact batch. A later snapshot shows them even if damage hides where the last segment ends. */
  afterEnd(logEndOffset: bigint, isDamaged = false): Absence | undefined {
    const absence = this.missing.atEnd(logEndOffset, isDamaged)
    const hasLaterSnapshot = (this.#former.snapshots.at(-1) ?? 0n) > logEndOffset
    return absence ?? (hasLaterSnapshot ? this.missing.atEnd(logEndOffset, true) : undefined)
  }

  /** Reads no snapshot after the first one that has the transaction open beyond the missing offsets. */
  boundsOf(transaction: OngoingTransaction, { from, to }: OffsetSpan): SnapshotBounds {
    const { producerId, producerEpoch, lastOffset } = transaction
    const { snapshots } = this.#former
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
      // After a truncation, Kafka may repeat an older state.
      if (entry.lastOffset < lastOffset && entry.producerEpoch <= producerEpoch) continue
      const first = entry.currentTxnFirstOffset
      if (first < 0n || first > lastOffset)
        return { openAt, endedBy: first < 0n ? offset : first, forgottenAt }
      openAt = offset
      forgottenAt = undefined
    }
    return { openAt, endedBy: undefined, forgottenAt }
  }

  #producersAt(offset: bigint): Producers | undefined {
    if (!this.#snapshots.has(offset)) {
      const entries = findProducersAt(this.#former, offset)?.producers
      this.#snapshots.set(offset, entries && new Map(entries.map((it) => [it.producerId, it])))
    }
    return this.#snapshots.get(offset)
  }
}
