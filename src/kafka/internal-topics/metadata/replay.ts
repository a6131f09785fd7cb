import { HASHED_CHARS } from '../../../base/collections/safe-key.ts'
import { CorruptBatchError, KafkatsError } from '../../../base/errors.ts'
import { ifIntact, throwIfMachineFailure } from '../../../base/machine-failure.ts'
import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import { metadataRecordName, readAnyMetadataRecord } from '../../protocol/metadata-record.ts'
import type { Batch } from '../../../records/batch.ts'
import { runToCompletion, type Steps } from '../../../base/concurrency/steps.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import { readKraftControl } from './kraft-control.ts'
import { NewerMetadataError, NewerRecords } from './newer-records.ts'
import { isNewerLevel, METADATA_VERSION_FEATURE, metadataLevel } from './releases.ts'
import { MetadataState } from './metadata-state.ts'
import { refusalOf } from './controller-refusals.ts'

const RECORDS_PER_STEP = 200

/**
 * Replays the batches of a metadata log or snapshot into a {@link MetadataState}. The records of a
 * metadata transaction are applied together when it ends.
 *
 * A record that cannot be decoded or applied is unusable, and normally an error. If a newer Kafka
 * may be the reason, it counts as unknown and not as damage.
 */
export class MetadataReplay {
  readonly state: MetadataState
  /** The leader epoch of the last batch, or 0 before the first. */
  lastEpoch = 0
  /** The timestamp of the last batch, in milliseconds since 1970. */
  lastTimestamp = 0n
  /** The encoded value of the last KRAFT_VOTERS record. */
  votersValue: Buffer | undefined
  /** The node ids of the voters. Empty if no record has named them. */
  voters: readonly number[] = []
  /** The records that a newer Kafka wrote. The state lacks their unknown parts. */
  readonly newerRecords = new NewerRecords()
  /**
   * The error for the first record on which Kafka's controller would fail, although this replay
   * continues.
   */
  refusal: KafkatsError | undefined
  /**
   * The error for the first record that was skipped because of `skipsUnknown`. The state may then
   * lack anything.
   */
  firstUnknown: NewerMetadataError | undefined
  /** Whether a record that was skipped as unknown may have changed a config. */
  mayLackConfigs = false
  /**
   * Whether a record that was skipped as unknown may have changed which partitions a log directory
   * has.
   */
  mayLackPartitions = false
  /** The base offset of the last batch that creates a partition, or −1. */
  lastCreationOffset = -1n
  /**
   * The reason for {@link refusal}, which is kept here until `addInSteps` adds the record's place
   * to it.
   */
  #refusalReason: string | undefined
  readonly #hint: string | undefined
  readonly #skipsUnusable: boolean
  readonly #skipsUnknown: boolean
  /** The records of the open transaction, or undefined outside a transaction. */
  #openTransaction: MetadataRecord[] | undefined

  /**
   * @param options.hint the advice in the error for a record that cannot be replayed
   * @param options.skipsUnusable skips such records instead of throwing
   * @param options.skipsUnknown skips only those for which a NewerMetadataError would be thrown
   * @param options.state the state to continue from, after earlier batches
   */
  constructor(
    options: {
      readonly hint?: string
      readonly skipsUnusable?: boolean
      readonly skipsUnknown?: boolean
      readonly state?: MetadataState
    } = {},
  ) {
    this.state = options.state ?? new MetadataState()
    this.#hint = options.hint
    this.#skipsUnusable = options.skipsUnusable === true
    this.#skipsUnknown = options.skipsUnknown === true
  }

  /** Whether a transaction of metadata records has begun and not ended. */
  get hasOpenTransaction(): boolean {
    return this.#openTransaction !== undefined
  }

  /**
   * The level of metadata.version. A new cluster sets it inside a transaction, so the open
   * transaction counts too.
   */
  get level(): number {
    const set = this.#openTransaction?.findLast(
      (record) =>
        record.type === 'FeatureLevelRecord' && record.value.name === METADATA_VERSION_FEATURE,
    )
    return set?.type === 'FeatureLevelRecord'
      ? set.value.featureLevel
      : metadataLevel(this.state.features)
  }

  /**
   * Whether the state may lack something that a newer Kafka wrote. A record that contradicts the
   * state may then be right.
   */
  get #mayBeIncomplete(): boolean {
    return (
      this.firstUnknown !== undefined || (!this.newerRecords.isEmpty && isNewerLevel(this.level))
    )
  }

  /**
   * Replays one batch.
   * @throws KafkatsError with the place of a record that cannot be decoded, or that contradicts
   * earlier ones
   * @throws NewerMetadataError instead, if a newer Kafka may be the reason
   */
  add(batch: Batch): void {
    runToCompletion(this.addInSteps(batch))
  }

  /**
   * Does the work of {@link add} in steps, at least one for each batch. Between two steps the state
   * may hold only a part of a transaction.
   */
  *addInSteps(batch: Batch): Steps<void> {
    const { place } = batch
    this.lastEpoch = batch.partitionLeaderEpoch
    this.lastTimestamp = batch.maxTimestamp
    let count = 0
    for (const record of batch.records()) {
      if (count++ % RECORDS_PER_STEP === 0 || (record.value?.length ?? 0) > HASHED_CHARS) yield
      let isDecoded = false
      try {
        if (batch.isControl) {
          const control = readKraftControl(record, place)
          this.state.kraftVersion = control.kraftVersion ?? this.state.kraftVersion
          this.voters = control.voters ?? this.voters
          this.votersValue = control.votersValue ?? this.votersValue
        } else {
          if (record.value === null) throw new Error('a metadata record has no value')
          // A transaction's records are kept until it ends, which outlasts the batch's buffer, so
          // they are copied.
          const value =
            this.#openTransaction === undefined ? record.value : Buffer.from(record.value)
          const { record: known, newer } = readAnyMetadataRecord(value)
          isDecoded = true
          if (newer !== undefined) this.newerRecords.add(newer)
          if (known?.type === 'PartitionRecord') this.lastCreationOffset = batch.baseOffset
          if (known !== undefined) this.#checkMarker(known)
          if (known?.type === 'EndTransactionRecord') yield* this.endTransaction()
          else if (known !== undefined) this.#applyOrBuffer(known)
          if (this.#refusalReason !== undefined)
            this.refusal ??= unusableRecord(batch, record.offset, new Error(this.#refusalReason))
        }
      } catch (error) {
        throwIfMachineFailure(error)
        if (this.#skipsUnusable) continue
        // The failure is damage unless a newer Kafka explains it. A record that contradicts the
        // state is explained by something that the state may lack, and one that cannot be decoded
        // by a newer level of metadata.version.
        if (!(isDecoded ? this.#mayBeIncomplete : isNewerLevel(this.level)))
          throw unusableRecord(batch, record.offset, error, this.#hint)
        const newerMetadataError = (): NewerMetadataError =>
          new NewerMetadataError(messageOf(error), {
            ...place,
            offset: record.offset,
            cause: error,
          })
        if (!this.#skipsUnknown) throw newerMetadataError()
        this.firstUnknown ??= newerMetadataError()
        if (batch.isControl) continue
        this.mayLackConfigs ||= mayBeOfType(/^ConfigRecord$/, record.value)
        this.mayLackPartitions ||= mayBeOfType(/Topic|Partition|Broker|Transaction/, record.value)
      }
    }
  }

  /** Applies the records of the open transaction, if there is one, and closes it. */
  *endTransaction(): Steps<void> {
    const records = this.#openTransaction ?? []
    this.#openTransaction = undefined
    for (const [i, record] of records.entries()) {
      if (i % RECORDS_PER_STEP === 0) yield
      try {
        this.#apply(record)
      } catch (error) {
        throwIfMachineFailure(error)
        // After a record was skipped as unknown, a later one may contradict the state only for lack
        // of it.
        if (!this.#skipsUnusable && this.firstUnknown === undefined) throw error
      }
    }
  }

  /** Applies a record to the state, and notes if Kafka's controller would refuse it. */
  #apply(record: MetadataRecord): void {
    const refused = refusalOf(this.state, record)
    if (refused !== undefined && !this.#mayBeIncomplete) this.#refusalReason ??= refused
    this.state.replay(record)
  }

  /**
   * Records a refusal for a transaction marker that is out of order. Kafka:
   * controller/OffsetControlManager.java
   */
  #checkMarker({ type }: MetadataRecord): void {
    if (this.firstUnknown !== undefined) return
    if (this.hasOpenTransaction) {
      if (type === 'BeginTransactionRecord')
        this.#refusalReason ??= 'a transaction begins inside another'
    } else if (type === 'EndTransactionRecord' || type === 'AbortTransactionRecord')
      this.#refusalReason ??= 'a transaction ends that has not begun'
  }

  /**
   * Begins or aborts a transaction, adds a record to the open one, or applies it if none is open.
   */
  #applyOrBuffer(record: MetadataRecord): void {
    switch (record.type) {
      case 'BeginTransactionRecord':
        this.#openTransaction = []
        return
      case 'AbortTransactionRecord':
        this.#openTransaction = undefined
        return
      default:
        if (this.#openTransaction === undefined) this.#apply(record)
        else this.#openTransaction.push(record)
    }
  }
}

/** Returns whether the name of a record's type matches `types`, or cannot be read. */
function mayBeOfType(types: RegExp, value: Buffer | null): boolean {
  const name = value === null ? undefined : ifIntact(() => metadataRecordName(value))
  return name === undefined || types.test(name)
}

/**
 * Returns the error for a metadata record that cannot be used, with its file, position and offset.
 */
export function unusableRecord(
  batch: Batch,
  offset: bigint,
  error: unknown,
  hint?: string,
): KafkatsError {
  const { file, position } = batch.place
  const message = `metadata record at offset ${offset}: ${messageOf(error)}`
  const place = { file, position, offset, cause: error, ...(hint !== undefined && { hint }) }
  return error instanceof KafkatsError
    ? new KafkatsError(error.code, message, place)
    : new CorruptBatchError(message, place)
}
