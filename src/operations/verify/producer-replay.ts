/**
 * Replays the producer state of a log for `verify`. It checks the producer epochs, sequences and
 * transactions of the batches, compares the state with each producer snapshot, and describes each
 * transaction marker for the check of the transaction index.
 */
import { isDataError } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import {
  readEndTransactionMarker,
  type EndTransactionMarker,
} from '../../records/control-record.ts'
import {
  DEFAULT_PRODUCER_ID_EXPIRATION_MS,
  type ProducerSnapshotEntry,
} from '../../storage/index.ts'
import type { FindingCode, FindingReporter } from '../../sources/finding.ts'
import type { SoundBatch } from './log.ts'
import { MAX_PRODUCERS, TransactionHistory } from './transaction-history.ts'

const MAX_SEQUENCE = 0x7fffffff

/** The state of a producer according to the batches so far. */
interface Producer {
  producerEpoch: number
  lastSequence: number
  lastOffset: bigint
  offsetDelta: number
  timestamp: bigint
  coordinatorEpoch: number
  /** The first offset of the open transaction, or -1 if there is none. */
  currentTxnFirstOffset: bigint
}

/**
 * The values in which older brokers differ, in the state of a producer whose newest batch is a
 * marker.
 */
interface OlderState {
  /** The offset of the marker, which Kafka 0.11 counted as a batch of one record. */
  readonly markerOffset: bigint
  /**
   * The timestamp of the newest data batch, which Kafka 1.0 to 2.1 kept instead of the marker's.
   */
  readonly dataTimestamp: bigint
}

/** A transaction marker that the replay has seen, with the state at that point. */
export interface ReplayedMarker {
  readonly producerId: bigint
  readonly offset: bigint
  readonly isAbort: boolean
  /** The first offset of the transaction that the marker ends, or undefined if none was open. */
  readonly firstOffset: bigint | undefined
  /** The offset of the producer's newest committed batch, or -1 if there is none. */
  readonly lastCommitted: bigint
  /** The last stable offset directly after the marker. */
  readonly lastStableOffset: bigint
  /**
   * The offset below which batches are missing. Files that were written before those batches were
   * removed disagree about them with files that were written since.
   */
  readonly gapEnd: bigint
  /**
   * The offset of the transaction's first batch that is still in the log, or undefined if none is.
   */
  readonly firstBatch: bigint | undefined
  /**
   * Whether the replayed state is exact, because nothing that could affect it is missing from the
   * log.
   */
  readonly isExact: boolean
}

/**
 * Follows producers and transactions through the log as a replica would, checks each step, and
 * compares the state with the snapshots on the way. If offsets are missing, through compaction,
 * damage or a log start above 0, it reports only what is certainly wrong, and continues from the
 * state of the next snapshot.
 *
 * Kafka: storage/internals/log/ProducerStateManager.java, ProducerAppendInfo.java
 */
export class ProducerReplay {
  readonly #reporter: FindingReporter
  readonly #checkSequences: boolean
  readonly #isOfNewerKafka: boolean
  readonly #producers = new Map<bigint, Producer>()
  /**
   * The state that older brokers would have kept, for each producer whose newest batch is a marker.
   */
  readonly #olderBrokerStates = new Map<bigint, OlderState>()
  /** The producers whose newest batch has lost records to compaction or to `erase`. */
  readonly #lostRecords = new Set<bigint>()
  /** The first offset of each open transaction by producer id, oldest first. */
  readonly #openTransactions = new Map<bigint, bigint>()
  /**
   * The producers that a snapshot has left out as expired. A snapshot that `reindex` wrote later
   * may have them again.
   */
  readonly #expired = new Set<bigint>()
  readonly #history = new TransactionHistory()
  readonly #logStartOffset: bigint
  /** Whether the replay began with a known state: at offset 0, or from a snapshot. */
  #isComplete: boolean
  #hasGap = false
  /** The offset after the newest gap in the offsets. */
  #gapEnd: bigint
  #nextOffset: bigint
  /** Whether the replay has stopped, because the log has too many producers. */
  #isDisabled = false
  /** The entries of the newest snapshot that was compared. */
  #snapshot: readonly ProducerSnapshotEntry[] = []

  /**
   * @param options.checkSequences whether to check sequence numbers. It is false for the internal
   * topics, whose coordinators write none.
   */
  constructor(options: {
    readonly startOffset: bigint
    readonly logStartOffset?: bigint | undefined
    readonly checkSequences: boolean
    readonly isOfNewerKafka?: boolean | undefined
    readonly reporter: FindingReporter
  }) {
    this.#nextOffset = options.startOffset
    this.#logStartOffset = options.logStartOffset ?? 0n
    this.#gapEnd = options.startOffset
    this.#isComplete = options.startOffset === 0n
    this.#checkSequences = options.checkSequences
    this.#isOfNewerKafka = options.isOfNewerKafka === true
    this.#reporter = options.reporter
  }

  get #isExact(): boolean {
    return this.#isComplete && !this.#hasGap
  }

  /** Replaces the state by that of a snapshot. */
  seed(entries: readonly ProducerSnapshotEntry[]): void {
    this.#producers.clear()
    this.#olderBrokerStates.clear()
    this.#openTransactions.clear()
    const open: [bigint, bigint][] = []
    for (const entry of entries) {
      if (this.#producers.size >= MAX_PRODUCERS) break
      this.#producers.set(entry.producerId, { ...entry })
      if (entry.currentTxnFirstOffset >= 0n)
        open.push([entry.producerId, entry.currentTxnFirstOffset])
    }
    open.sort(([, a], [, b]) => (a < b ? -1 : 1))
    for (const [producerId, first] of open) this.#openTransactions.set(producerId, first)
    this.#isComplete = true
    this.#hasGap = false
  }

  /**
   * Applies the next batch of the log. If it is a transaction marker, its description is returned.
   */
  apply(
    { batch, position, baseOffset, lastOffset, nextOffset }: SoundBatch,
    file: string,
  ): ReplayedMarker | undefined {
    if (baseOffset > this.#nextOffset) this.#noteGap(baseOffset)
    this.#nextOffset = nextOffset
    if (this.#isDisabled) return undefined
    if (!batch.hasProducerId) {
      // A mirror writes empty batches for the offsets that it missed.
      if (batch.count === 0) this.#noteGap(nextOffset)
      return undefined
    }
    const report = (code: FindingCode, message: string): void => {
      this.#reporter.report(
        code,
        { file, position, offset: baseOffset },
        `producer ${batch.producerId} ${message}`,
      )
    }
    // A broker that replays the log begins at the log start offset, so its snapshots may or may not
    // include this batch.
    if (baseOffset < this.#logStartOffset) this.#noteGap(nextOffset)
    if (batch.isControl) return this.#applyMarker(batch, baseOffset, report)
    this.#applyData(batch, baseOffset, lastOffset, report)
    return undefined
  }

  damaged(): void {
    this.#history.damaged()
  }

  #noteGap(end: bigint): void {
    this.#hasGap = true
    this.#gapEnd = end
  }

  #producer(producerId: bigint, file: string): Producer {
    let producer = this.#producers.get(producerId)
    if (producer !== undefined) return producer
    if (this.#producers.size >= MAX_PRODUCERS) {
      this.#isDisabled = true
      this.#reporter.report(
        'S3-not-checked',
        { file },
        `the log has more than ${MAX_PRODUCERS} producers: their state is not followed further`,
      )
    }
    producer = {
      producerEpoch: -1,
      lastSequence: -1,
      lastOffset: -1n,
      offsetDelta: 0,
      timestamp: -1n,
      coordinatorEpoch: -1,
      currentTxnFirstOffset: -1n,
    }
    this.#producers.set(producerId, producer)
    return producer
  }

  #applyData(
    batch: Batch,
    baseOffset: bigint,
    lastOffset: bigint,
    report: (code: FindingCode, message: string) => void,
  ): void {
    const producer = this.#producer(batch.producerId, batch.place.file ?? '')
    const { producerEpoch, baseSequence, lastSequence } = batch
    if (producerEpoch < producer.producerEpoch) {
      report('L16-producer-epoch', `has epoch ${producerEpoch} after ${producer.producerEpoch}`)
    }
    if (
      this.#checkSequences &&
      producerEpoch === producer.producerEpoch &&
      producer.lastSequence >= 0 &&
      producer.lastOffset >= this.#gapEnd &&
      baseSequence !== (producer.lastSequence === MAX_SEQUENCE ? 0 : producer.lastSequence + 1) &&
      // A broker accepts any sequence from a producer that has expired, and an emptied batch does
      // not show when it was written.
      batch.count !== 0 &&
      batch.maxTimestamp - producer.timestamp < DEFAULT_PRODUCER_ID_EXPIRATION_MS
    ) {
      report('L16-sequence-gap', `has sequence ${baseSequence} after ${producer.lastSequence}`)
    }
    const open = producer.currentTxnFirstOffset
    if (!batch.isTransactional && open >= this.#gapEnd) {
      report(
        'L17-not-transactional',
        `has a batch that is not transactional while its transaction since offset ${open} is open`,
      )
    }
    this.#olderBrokerStates.delete(batch.producerId)
    producer.producerEpoch = producerEpoch
    producer.lastSequence = lastSequence
    producer.lastOffset = lastOffset
    producer.offsetDelta = Number(BigInt.asIntN(32, lastOffset - baseOffset))
    producer.timestamp = batch.maxTimestamp
    // A batch that loses records gets a new largest timestamp, while older snapshots keep the
    // original one.
    const isCompacted = batch.count !== Number(lastOffset - baseOffset) + 1
    if (isCompacted) this.#lostRecords.add(batch.producerId)
    else this.#lostRecords.delete(batch.producerId)
    if (batch.isTransactional && lastOffset >= this.#logStartOffset)
      this.#history.batch(batch.producerId, baseOffset)
    if (batch.isTransactional && open < 0n) {
      producer.currentTxnFirstOffset = baseOffset
      this.#openTransactions.set(batch.producerId, baseOffset)
    }
  }

  #applyMarker(
    batch: Batch,
    offset: bigint,
    report: (code: FindingCode, message: string) => void,
  ): ReplayedMarker | undefined {
    const read = readMarker(batch)
    // The cleaner leaves an emptied control batch as a trace of its producer. An unknown marker of
    // a newer Kafka gives just as little information.
    if (batch.count === 0 || (read === undefined && this.#isOfNewerKafka)) {
      this.#producer(batch.producerId, batch.place.file ?? '')
      // The marker counts as a missing offset, because a snapshot may still reflect what it said.
      this.#noteGap(offset + 1n)
    }
    const firstBatch = this.#history.marker(
      batch.producerId,
      offset,
      read?.marker.type === 'COMMIT',
    )
    if (read === undefined) return undefined
    const { marker, timestamp } = read
    const producer = this.#producer(batch.producerId, batch.place.file ?? '')
    if (batch.producerEpoch < producer.producerEpoch) {
      report(
        'L16-producer-epoch',
        `has a marker of epoch ${batch.producerEpoch} after ${producer.producerEpoch}`,
      )
    }
    if (marker.coordinatorEpoch < producer.coordinatorEpoch) {
      report(
        'L19-coordinator-epoch',
        `has a marker of coordinator epoch ${marker.coordinatorEpoch} after ${producer.coordinatorEpoch}`,
      )
    }
    const hasNewEpoch = batch.producerEpoch !== producer.producerEpoch
    const before =
      this.#olderBrokerStates.get(batch.producerId)?.dataTimestamp ?? producer.timestamp
    this.#olderBrokerStates.set(batch.producerId, {
      markerOffset: offset,
      dataTimestamp: hasNewEpoch ? -1n : before,
    })
    if (hasNewEpoch) {
      producer.lastSequence = -1
      producer.lastOffset = -1n
      producer.offsetDelta = 0
    }
    const open = producer.currentTxnFirstOffset
    producer.producerEpoch = batch.producerEpoch
    producer.coordinatorEpoch = marker.coordinatorEpoch
    producer.timestamp = timestamp
    producer.currentTxnFirstOffset = -1n
    this.#openTransactions.delete(batch.producerId)
    const [oldest] = this.#openTransactions.values()
    return {
      producerId: batch.producerId,
      offset,
      isAbort: marker.type === 'ABORT',
      firstOffset: open < 0n ? undefined : open,
      lastCommitted: this.#history.lastCommitted(batch.producerId),
      lastStableOffset: oldest ?? offset + 1n,
      gapEnd: this.#gapEnd,
      firstBatch,
      isExact: this.#isExact,
    }
  }

  /** Compares the replayed state with the snapshot at `offset`, which the walk has just reached. */
  compare(offset: bigint, entries: readonly ProducerSnapshotEntry[], file: string): void {
    if (offset > this.#nextOffset) this.#noteGap(offset)
    if (this.#isDisabled) return
    const report = (code: FindingCode, message: string): void => {
      this.#reporter.report(code, { file, offset }, message)
    }
    const before = this.#snapshot
    this.#snapshot = entries
    const isNotReplayed = this.#isExact && this.#isNotReplayed(entries, before)
    // In these two cases not all fields of the snapshot can be compared, so its transactions are
    // checked against the markers.
    if (isNotReplayed || this.#gapEnd > 0n) {
      const contradiction = this.#history.contradiction(entries, this.#gapEnd)
      if (contradiction !== undefined) report('S3-transaction-state', contradiction)
    }
    if (isNotReplayed) {
      report(
        'S3-not-replayed',
        'repeats the state of the previous snapshot, which Kafka leaves when it truncates a log whose producers have all expired',
      )
      this.seed(entries)
      return
    }
    const present = new Set<bigint>()
    let olderEntries = 0
    for (const entry of entries) {
      present.add(entry.producerId)
      const difference = this.#difference(entry)
      if (difference === undefined) continue
      if (this.#isOlderState(entry)) olderEntries++
      else report('S3-state-mismatch', `producer ${entry.producerId}: ${difference}`)
    }
    if (olderEntries > 0) {
      report(
        'S3-older-writer',
        `${olderEntries} producers have the state after a transaction marker that brokers of 0.11 to 2.1 kept`,
      )
    }
    for (const [producerId, producer] of this.#producers) {
      if (present.has(producerId)) continue
      if (producer.currentTxnFirstOffset >= this.#gapEnd && this.#isExact) {
        report(
          'S3-missing-producer',
          `producer ${producerId} has an open transaction since offset ${producer.currentTxnFirstOffset} and is not in the snapshot`,
        )
      } else {
        // As far as the log shows, the producer has expired.
        if (this.#expired.size < MAX_PRODUCERS) this.#expired.add(producerId)
        this.#producers.delete(producerId)
        this.#openTransactions.delete(producerId)
      }
    }
    if (!this.#isExact) this.seed(entries)
  }

  /**
   * Whether a snapshot contradicts the log only because Kafka derived it from the previous one. If
   * Kafka knows no producers when it truncates a log, it loads the older snapshot without its
   * expired producers, and does not replay the batches above it.
   *
   * Kafka: storage/internals/log/UnifiedLog.java, rebuildProducerState
   */
  #isNotReplayed(
    entries: readonly ProducerSnapshotEntry[],
    before: readonly ProducerSnapshotEntry[],
  ): boolean {
    const older = new Map(before.map((entry) => [entry.producerId, entry]))
    const snapshotProducerIds = new Set(entries.map(({ producerId }) => producerId))
    const isOlder = entries.every((entry) => {
      const same = older.get(entry.producerId)
      return same !== undefined && differentFields(same, entry).length === 0
    })
    // A producer with an open transaction does not expire.
    if (
      !isOlder ||
      before.some(
        (each) => each.currentTxnFirstOffset >= 0n && !snapshotProducerIds.has(each.producerId),
      )
    )
      return false
    return (
      entries.some((entry) => this.#difference(entry) !== undefined) ||
      [...this.#openTransactions.keys()].some((producerId) => !snapshotProducerIds.has(producerId))
    )
  }

  /**
   * Whether an entry is what a broker of Kafka 0.11, or of 1.0 to 2.1, would have written for the
   * same log.
   */
  #isOlderState(entry: ProducerSnapshotEntry): boolean {
    const producer = this.#producers.get(entry.producerId)
    const older = this.#olderBrokerStates.get(entry.producerId)
    if (producer === undefined || older === undefined) return false
    const { markerOffset, dataTimestamp } = older
    return [
      { ...producer, lastOffset: markerOffset, offsetDelta: 0 },
      { ...producer, timestamp: dataTimestamp },
    ].some((state) => this.#difference(entry, state) === undefined)
  }

  /**
   * Whether the offset lies below the end of the newest gap, so that batches around it may have
   * been removed.
   */
  #mayBeGone(offset: bigint): boolean {
    return this.#gapEnd > 0n && offset < this.#gapEnd
  }

  /**
   * Whether a field may legally differ because of missing batches. A snapshot that was rebuilt
   * after batches were removed does not reflect them, while an older one does, and both are right.
   */
  #dependsOnGap(field: keyof Producer, producer: Producer, entry: ProducerSnapshotEntry): boolean {
    const both = [producer, entry]
    if (field === 'currentTxnFirstOffset')
      return both.some((it) => it[field] >= 0n && this.#mayBeGone(it[field]))
    if (field === 'coordinatorEpoch') return this.#gapEnd > 0n && producer[field] === -1
    return both.every(({ lastOffset }) => this.#mayBeGone(lastOffset))
  }

  /**
   * Describes how a snapshot's entry differs from the log. Returns undefined if it does not, or if
   * that cannot be known.
   */
  #difference(
    entry: ProducerSnapshotEntry,
    producer = this.#producers.get(entry.producerId),
  ): string | undefined {
    const hasExpired = this.#expired.has(entry.producerId)
    if (producer === undefined) {
      return this.#isExact && !hasExpired && !this.#mayBeGone(entry.lastOffset)
        ? 'the log has no batch of this producer below the snapshot'
        : undefined
    }
    // A producer that had expired when an earlier snapshot was loaded starts afresh with its next
    // batch, and the epoch of the coordinator that ended its older transactions is forgotten.
    const isEpochForgotten =
      entry.coordinatorEpoch === -1 || (hasExpired && producer.coordinatorEpoch === -1)
    const fields = this.#isExact
      ? (Object.keys(producer) as (keyof Producer)[]).filter(
          (field) => !this.#dependsOnGap(field, producer, entry),
        )
      : comparableFields(producer, entry, this.#gapEnd)
    const different = fields.filter((field) => {
      if (field === 'coordinatorEpoch' && isEpochForgotten) return false
      if (field === 'timestamp' && this.#lostRecords.has(entry.producerId)) return false
      return producer[field] !== entry[field]
    })
    if (different.length === 0) return undefined
    return different
      .map(
        (field) => `${field} is ${entry[field]}, but according to the log it is ${producer[field]}`,
      )
      .join('; ')
  }
}

function differentFields(
  one: ProducerSnapshotEntry,
  other: ProducerSnapshotEntry,
): (keyof ProducerSnapshotEntry)[] {
  return (Object.keys(one) as (keyof ProducerSnapshotEntry)[]).filter(
    (field) => one[field] !== other[field],
  )
}

/** Returns the fields that must agree even if part of the log is missing. */
function comparableFields(
  producer: Producer,
  entry: ProducerSnapshotEntry,
  gapEnd: bigint,
): readonly (keyof Producer)[] {
  // The last batch is compared if both have the same one, or if the log has a later one of the same
  // epoch after the gap, which the snapshot should have had.
  const isSame = producer.lastOffset === entry.lastOffset && producer.lastOffset >= 0n
  const isNewer = producer.lastOffset > entry.lastOffset && producer.lastOffset >= gapEnd
  if (isSame || (isNewer && producer.producerEpoch === entry.producerEpoch)) {
    return ['lastSequence', 'lastOffset', 'offsetDelta']
  }
  return []
}

function readMarker(
  batch: Batch,
): { readonly marker: EndTransactionMarker; readonly timestamp: bigint } | undefined {
  if (!batch.isComplete) return undefined
  try {
    for (const record of batch.records()) {
      const marker = readEndTransactionMarker(record, batch.place)
      return marker === undefined ? undefined : { marker, timestamp: record.timestamp }
    }
  } catch (error) {
    // A damaged marker is ignored here, because the check of control batches reports it.
    if (!isDataError(error)) throw error
  }
  return undefined
}
