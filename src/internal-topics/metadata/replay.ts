import { HASHED_CHARS } from '../../base/collections/safe-key.ts'
import { CorruptBatchError, KafkatsError } from '../../base/errors.ts'
import { ifIntact, throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import { metadataRecordName, readAnyMetadataRecord } from '../../protocol/metadata-record.ts'
import type { Batch } from '../../records/batch.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { readKraftControl } from './kraft-control.ts'
import { NewerMetadataError, NewerRecords } from './newer-records.ts'
import { isNewerLevel, METADATA_VERSION_FEATURE, metadataLevel } from './releases.ts'
import { MetadataState } from './state.ts'
import { refusalOf } from './refusals.ts'

const RECORDS_PER_STEP = 200

/** Feeds the batches of a metadata log or a snapshot into a {@link MetadataState}, transactions as a whole. */
export class MetadataReplay {
  readonly state: MetadataState
  /** Of the last batch, 0 before the first. */
  lastEpoch = 0
  /** Of the last batch, in milliseconds since 1970. */
  lastTimestamp = 0n
  /** Of the last KRAFT_VOTERS record. */
  votersValue: Buffer | undefined
  /** Ids; empty if no record has named them. */
  voters: readonly number[] = []
  /** Records that a newer Kafka wrote; the state leaves out what is unknown in them. */
  readonly newerRecords = new NewerRecords()
  /** The first record at which a controller of Kafka ends, although a reader can go on. */
  refusal: KafkatsError | undefined
  /** With `skipsUnknown`, the first record that was left out. The state may then lack anything. */
  unknown: NewerMetadataError | undefined
  /** A record that was left out may have changed a config. */
  mayLackConfigs = false
  /** One may have changed which partitions a log directory has. */
  mayLackPartitions = false
  /** The offset of the last batch that creates a partition. */
  lastCreationOffset = -1n
  #refused: string | undefined
  readonly #hint: string | undefined
  readonly #skipsUnusable: boolean
  readonly #skipsUnknown: boolean
  #open: MetadataRecord[] | undefined

  /**
   * @param options.hint what to do about a record that cannot be replayed
   * @param options.skipsUnusable leave such records out
   * @param options.skipsUnknown leave out only those for which a NewerMetadataError would be thrown
   * @param options.state of the batches before the first that is added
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

  /** A transaction of metadata records has begun and not ended. */
  get hasOpenTransaction(): boolean {
    return this.#open !== undefined
  }

  /** Of metadata.version. A new cluster sets it in a transaction, which counts before its end. */
  get level(): number {
    const set = this.#open?.findLast(
      (record) =>
        record.type === 'FeatureLevelRecord' && record.value.name === METADATA_VERSION_FEATURE,
    )
    return set?.type === 'FeatureLevelRecord'
      ? set.value.featureLevel
      : metadataLevel(this.state.features)
  }

  /** What a newer Kafka wrote was left out, so a record that contradicts the state may be right. */
  get #isInDoubt(): boolean {
    return this.unknown !== undefined || (!this.newerRecords.isEmpty && isNewerLevel(this.level))
  }

  /**
   * @throws KafkatsError with the place of a record that cannot be decoded, or contradicts those before
   * it; NewerMetadataError if a newer Kafka explains that
   */
  add(batch: Batch): void {
    runToCompletion(this.addInSteps(batch))
  }

  /** {@link add} with a step for some records, and for each batch. Between them the state may have a part of a transaction. */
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
          // Records of a transaction are kept until it ends, the batch is not.
          const value = this.#open === undefined ? record.value : Buffer.from(record.value)
          const { record: known, newer } = readAnyMetadataRecord(value)
          isDecoded = true
          if (newer !== undefined) this.newerRecords.add(newer)
          if (known?.type === 'PartitionRecord') this.lastCreationOffset = batch.baseOffset
          if (known !== undefined) this.#checkMarker(known)
          if (known?.type === 'EndTransactionRecord') yield* this.endTransaction()
          else if (known !== undefined) this.#replay(known)
          if (this.#refused !== undefined)
            this.refusal ??= unusableRecord(batch, record.offset, new Error(this.#refused))
        }
      } catch (error) {
        throwIfMachineFailure(error)
        if (this.#skipsUnusable) continue
        if (!(isDecoded ? this.#isInDoubt : isNewerLevel(this.level)))
          throw unusableRecord(batch, record.offset, error, this.#hint)
        const unknown = (): NewerMetadataError =>
          new NewerMetadataError(messageOf(error), {
            ...place,
            offset: record.offset,
            cause: error,
          })
        if (!this.#skipsUnknown) throw unknown()
        this.unknown ??= unknown()
        if (batch.isControl) continue
        this.mayLackConfigs ||= mayBeOfType(/^ConfigRecord$/, record.value)
        this.mayLackPartitions ||= mayBeOfType(/Topic|Partition|Broker|Transaction/, record.value)
      }
    }
  }

  /** Applies the records of a transaction that has begun. */
  *endTransaction(): Steps<void> {
    const records = this.#open ?? []
    this.#open = undefined
    for (const [i, record] of records.entries()) {
      if (i % RECORDS_PER_STEP === 0) yield
      try {
        this.#apply(record)
      } catch (error) {
        throwIfMachineFailure(error)
        if (!this.#skipsUnusable && this.unknown === undefined) throw error
      }
    }
  }

  #apply(record: MetadataRecord): void {
    const refused = refusalOf(this.state, record)
    if (refused !== undefined && !this.#isInDoubt) this.#refused ??= refused
    this.state.replay(record)
  }

  /** Kafka: controller/OffsetControlManager.java */
  #checkMarker({ type }: MetadataRecord): void {
    if (this.unknown !== undefined) return
    if (this.hasOpenTransaction) {
      if (type === 'BeginTransactionRecord') this.#refused ??= 'a transaction begins inside another'
    } else if (type === 'EndTransactionRecord' || type === 'AbortTransactionRecord')
      this.#refused ??= 'a transaction ends that has not begun'
  }

  #replay(record: MetadataRecord): void {
    switch (record.type) {
      case 'BeginTransactionRecord':
        this.#open = []
        return
      case 'AbortTransactionRecord':
        this.#open = undefined
        return
      default:
        if (this.#open === undefined) this.#apply(record)
        else this.#open.push(record)
    }
  }
}

function mayBeOfType(types: RegExp, value: Buffer | null): boolean {
  const name = value === null ? undefined : ifIntact(() => metadataRecordName(value))
  return name === undefined || types.test(name)
}

/** Why a metadata record cannot be used, with its place. */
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
