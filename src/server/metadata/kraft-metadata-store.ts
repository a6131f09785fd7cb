import { strict as assert } from 'node:assert'
import { dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import type { BrokerRegistrationChangeRecord } from '../../kafka/protocol/messages/broker-registration-change-record.ts'
import type { RegisterBrokerRecord } from '../../kafka/protocol/messages/register-broker-record.ts'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { StorageIoError } from '../../base/errors.ts'
import { OFFSET_POSITION } from '../../records/layout.ts'
import {
  diskFileSystem,
  DisplacedSegments,
  type FileSystem,
  type Log,
  type LogOptions,
  META_PROPERTIES_NAME,
  type Permit,
  writeMetaProperties,
} from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { applyChange, MapCopies, emptyImage } from './apply-change.ts'
import { writeBootstrap } from '../../kafka/internal-topics/metadata/bootstrap.ts'
import {
  configRecords,
  encodeOwnRecords,
  recordsOfChange,
  registrationChange,
  topicRecords,
  type OwnNode,
} from './change-records.ts'
import type { DerivedTopics } from './derived-topics.ts'
import {
  leaderChangeBatch,
  metadataBatch,
} from '../../kafka/internal-topics/metadata/kraft-control.ts'
import type { MetadataChange, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import {
  imageOfLog,
  readMetadataLog,
  readMetadataLogInSteps,
  replayAppended,
  type MetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  MetadataState,
  RESOURCE_TYPES,
} from '../../kafka/internal-topics/metadata/metadata-state.ts'
import { elections, lateResignations, shutdownResignations } from './leadership.ts'
import { nextEpoch, openMetadataLog } from './open-metadata-log.ts'
import {
  BOOTSTRAP_TRANSACTION,
  METADATA_RECORDS_PER_STEP,
  buildMetadataWrite,
} from './write-batches.ts'
import type { FallibleStore } from './reopening-metadata-store.ts'
import { planMetadata, type MetadataPlanOptions } from './metadata-plan.ts'
import {
  QUORUM_STATE_NAME,
  writeQuorumState,
} from '../../kafka/internal-topics/metadata/quorum-state.ts'
import {
  KRAFT_VERSION_FEATURE,
  METADATA_VERSION_FEATURE,
  SUPPORTED_FEATURES,
} from '../../kafka/internal-topics/metadata/releases.ts'
import {
  encodeMetadataRecord,
  hasDirectories,
} from '../../kafka/internal-topics/metadata/record-version.ts'

export interface KraftMetadataStoreOptions extends MetadataPlanOptions {
  /** Returns the time in milliseconds since 1970. */
  readonly now?: (() => bigint) | undefined
  /**
   * Whether this is a trial, which rehearses the opening in memory (storage/opening/trial.ts). The
   * image is then that of the log as it was found.
   */
  readonly isTrial?: boolean | undefined
  /**
   * The permit to cut a torn end (storage/opening/permit.ts). It comes from the trial of a start,
   * which has backed up that end.
   */
  readonly permit?: Permit | undefined
  /**
   * Returns the topics with which a new metadata log begins. It is called only for a directory that
   * has no metadata yet.
   */
  readonly deriveTopics?: (() => DerivedTopics) | undefined
  /** The broker's `min.insync.replicas`, which a new metadata log stores for the cluster. */
  readonly minInsyncReplicas?: string | undefined
  /**
   * Whether the new registration keeps the listeners of the previous one. Callers that do not start
   * a broker set this, because `wasRunByKafka` tells from those listeners whether Kafka ran the
   * directory last.
   */
  readonly keepsListeners?: boolean | undefined
  /** How the metadata log's directory is locked. */
  readonly lock?: LogOptions['lock']
}

/** The name that this broker gives its metadata transactions. */
const OWN_TRANSACTION = 'kafkats'

/**
 * How a write is synced: `at once` blocks the calling thread, and `background` syncs in another
 * thread while the caller's generator yields.
 */
type SyncMode = 'at once' | 'background'

/**
 * Keeps the metadata of a single-node cluster in a KRaft metadata log. A Kafka with the same node
 * id that is later started on the directory has the same topics, and vice versa. Each opening
 * starts a new epoch of the log, and makes the node the leader of every partition in a new leader
 * epoch. Closing resigns from all partitions. The caller must hold the log directory's lock.
 *
 * Kafka: raft/KafkaRaftClient.java, controller/QuorumController.java
 */
export class KraftMetadataStore implements FallibleStore {
  readonly #fs: FileSystem
  readonly #log: Log
  readonly #epoch: number
  readonly #now: () => bigint
  #node: OwnNode
  #image: MetadataImage
  /**
   * The last batch of the write in progress; undefined until that has appended one, and between
   * writes.
   */
  #lastBatch: { readonly isInTransaction: boolean } | undefined
  /**
   * The last offset that the image reflects. It is set only while a change is being written, when
   * the log is ahead of the image.
   */
  #lastOffset: bigint | undefined
  /** The segment and the byte position of a batch whose sync failed, until the batch is cut off. */
  #failedBatch: { readonly path: string; readonly size: number } | undefined
  /** The size of the last batch whose sync failed. */
  #failedBatchBytes = 0
  /**
   * The number of changes whose write is in progress or has failed. The log may have their records,
   * but the image does not reflect them.
   */
  #unfinishedChanges = 0
  #isClosed = false

  private constructor(params: {
    readonly fs: FileSystem
    readonly log: Log
    readonly epoch: number
    readonly now: () => bigint
    readonly node: OwnNode
    readonly image: MetadataImage
  }) {
    this.#fs = params.fs
    this.#log = params.log
    this.#epoch = params.epoch
    this.#now = params.now
    this.#node = params.node
    this.#image = params.image
  }

  /**
   * Opens the metadata log of an existing log directory. If there is none, it is created, with the
   * topics that {@link KraftMetadataStoreOptions.deriveTopics} returns.
   * @throws KafkatsError as {@link planMetadata}, before anything is changed
   */
  static open(logDir: string, options: KraftMetadataStoreOptions = {}): KraftMetadataStore {
    return runToCompletion(KraftMetadataStore.openInSteps(logDir, options))
  }

  /**
   * Does the work of {@link open} as a generator that yields often. The caller must run it to
   * completion.
   */
  static *openInSteps(
    logDir: string,
    options: KraftMetadataStoreOptions = {},
  ): Steps<KraftMetadataStore> {
    const fs = options.fs ?? diskFileSystem
    const known = options.known ?? { log: yield* readMetadataLogInSteps(fs, logDir) }
    const now = options.now ?? (() => BigInt(wallClockMs()))
    const { found, identity, writesIdentity, bootstrap, level } = planMetadata(logDir, {
      ...options,
      known,
    })
    const state = found?.state ?? new MetadataState()
    // The files are written in the order of `kafka-storage format`, because a directory with
    // `meta.properties` counts as formatted.
    if (bootstrap !== undefined) writeBootstrap(fs, logDir, bootstrap, now())
    if (writesIdentity) {
      writeMetaProperties(fs, join(logDir, META_PROPERTIES_NAME), identity, Number(now()))
    }
    const log = yield* openMetadataLog(fs, logDir, found, options)
    try {
      const epoch = nextEpoch(found)
      const { nodeId } = identity
      writeQuorumState(fs, join(log.dir, QUORUM_STATE_NAME), {
        version: state.kraftVersion === 1 ? 1 : 0,
        leaderId: nodeId,
        leaderEpoch: epoch,
        voters: [nodeId],
      })
      const node = { ...identity, brokerEpoch: -1n, level }
      const image = emptyImage(identity.clusterId, nodeId)
      const store = new KraftMetadataStore({ fs, log, epoch, now, node, image })
      store.#beginEpoch()
      if (found?.hasOpenTransaction === true) store.#abortTransaction()
      // A log that is not bootstrapped gets its bootstrap records and the derived topics in one
      // atomic write.
      if (bootstrap !== undefined) {
        const { topics = [], nextProducerId = 0n } = options.deriveTopics?.() ?? {}
        const records: MetadataRecord[] = bootstrap.hasElr
          ? minIsrRecords(options.minInsyncReplicas)
          : []
        for (const topic of topics) {
          const leaderEpochs = topic.leaderEpochs.map((latest) => latest + 1)
          for (const each of topicRecords({ ...topic, leaderEpochs }, node)) records.push(each)
        }
        if (nextProducerId > 0n) records.push(store.#producerIds(nextProducerId))
        store.#write(
          [...bootstrap.values, ...records.map((record) => encodeMetadataRecord(record, level))],
          BOOTSTRAP_TRANSACTION,
        )
      }
      const previousRegistration =
        options.keepsListeners === true ? state.brokers.get(nodeId) : undefined
      yield* store.#registerAndLead(state, previousRegistration?.endPoints ?? [])
      // A new or newly bootstrapped log is read from the start. Otherwise only the records of this
      // opening are replayed onto the state that was read before.
      if (found === undefined || bootstrap !== undefined) store.#readBack()
      else {
        if (options.isTrial !== true) yield* replayAppended(fs, found)
        store.#setImageFrom(found)
      }
      return store
    } catch (error) {
      log.abandon()
      throw error
    }
  }

  get image(): MetadataImage {
    return this.#image
  }

  get log(): Log {
    return this.#log
  }

  /**
   * Whether the store can be written. It is false after closing, and after a failure that leaves
   * the log unusable until it is reopened.
   */
  get isOpen(): boolean {
    return this.#log.isOpen && !this.#isClosed
  }

  /**
   * The broker epoch of this opening's registration. A clean stop writes it into the clean shutdown
   * marker, from which the next broker knows that the stop was clean.
   */
  get brokerEpoch(): bigint {
    return this.#node.brokerEpoch
  }

  get voterDirectoryId(): string | undefined {
    return this.#image.features.has(KRAFT_VERSION_FEATURE) ? this.#node.directoryId : undefined
  }

  get leaderEpoch(): number {
    return this.#epoch
  }

  get lastOffset(): bigint {
    return this.#lastOffset ?? this.#log.logEndOffset - 1n
  }

  apply(changes: readonly MetadataChange[]): MetadataImage {
    runToCompletion(this.#apply(changes, 'at once'))
    return this.#image
  }

  applyInSteps(changes: readonly MetadataChange[]): Steps<void> {
    return this.#apply(changes, 'background')
  }

  *#apply(changes: readonly MetadataChange[], syncMode: SyncMode): Steps<void> {
    let next = this.#image
    const copies = new MapCopies()
    const records: MetadataRecord[] = []
    for (const change of changes) {
      for (const record of recordsOfChange(change, next, this.#node)) records.push(record)
      yield* copies.prepare(next, change)
      next = applyChange(next, change, copies)
      yield
    }
    if (records.length === 0) return
    const values: Buffer[] = []
    for (let from = 0; from < records.length; from += METADATA_RECORDS_PER_STEP) {
      values.push(
        ...encodeOwnRecords(
          records.slice(from, from + METADATA_RECORDS_PER_STEP),
          this.#node.level,
        ),
      )
      yield
    }
    // Freeze `lastOffset` at what the image reflects, until the write has ended.
    this.#lastOffset = this.lastOffset
    this.#unfinishedChanges++
    try {
      yield* this.#writeInSteps(values, OWN_TRANSACTION, syncMode)
      // This is not in `finally`, because a failed write may have left records in the log.
      this.#unfinishedChanges--
    } finally {
      this.#lastOffset = undefined
    }
    const level = next.features.get(METADATA_VERSION_FEATURE) ?? this.#node.level
    if (level !== this.#node.level) this.#node = { ...this.#node, level }
    this.#image = next
  }

  /**
   * Records a controlled shutdown and closes the log. A change in progress takes effect if all its
   * records are already written.
   */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    try {
      this.cutFailedBatch()
      this.#endWrite()
      this.#shutDown()
      this.#log.close()
    } catch (error) {
      this.#log.abandon()
      throw error
    }
  }

  get displaced(): DisplacedSegments | undefined {
    return DisplacedSegments.of(this.#fs, this.#log, this.#failedBatchBytes)
  }

  /** Truncates the segment before the batch whose sync failed, if there is such a batch. */
  cutFailedBatch(): void {
    const failedBatch = this.#failedBatch
    // A segment that is missing or too short is still being copied back into the directory, so it
    // cannot be cut yet.
    if (
      failedBatch === undefined ||
      (this.#fs.stat(failedBatch.path)?.size ?? -1) < failedBatch.size
    )
      return
    closeAfter(this.#fs.open(failedBatch.path, 'read-write'), (file) => {
      file.truncate(failedBatch.size)
      this.#failedBatch = undefined
    })
  }

  /** Closes the log without writing anything, and leaves the files as a crash would. */
  abandon(): void {
    this.#isClosed = true
    this.#log.abandon()
  }

  #beginEpoch(): void {
    this.#appendBatch(leaderChangeBatch(this.#nextBatchHeader(), this.#node.nodeId))
  }

  #abortTransaction(): void {
    const record: MetadataRecord = {
      type: 'AbortTransactionRecord',
      value: { reason: 'Controller failover' },
    }
    this.#append([encodeMetadataRecord(record, this.#node.level)])
  }

  /**
   * Registers the node, and makes it the leader of every partition of `state` in a new epoch. A new
   * registration is fenced, so the node first resigns from the partitions that it still leads.
   */
  *#registerAndLead(
    state: MetadataState,
    endPoints: RegisterBrokerRecord['endPoints'],
  ): Steps<void> {
    const { nodeId: brokerId, level, directoryId } = this.#node
    const brokerEpoch = this.#log.logEndOffset
    this.#node = { ...this.#node, brokerEpoch }
    const registration: MetadataRecord = {
      type: 'RegisterBrokerRecord',
      value: {
        brokerId,
        isMigratingZkBroker: false,
        incarnationId: randomUuid(),
        brokerEpoch,
        endPoints,
        features: SUPPORTED_FEATURES.map(({ name, min, max }) => ({
          name,
          minSupportedVersion: min,
          maxSupportedVersion: max,
        })),
        rack: null,
        fenced: true,
        inControlledShutdown: false,
        logDirs: hasDirectories(level) ? [directoryId] : [],
        cordonedLogDirs: null,
      },
    }
    yield* this.#writeEach(lateResignations(state, this.#node), [
      encodeMetadataRecord(registration, level),
    ])
    yield* this.#writeEach([this.#registrationChange({ fenced: -1 })], elections(state, this.#node))
  }

  /**
   * Resigns from every partition, and then fences the node. The order matters: if Kafka 4.2 or 4.4
   * finds a fenced leader at its start, it may load its coordinators twice, and give groups wrong
   * offsets in between.
   */
  #shutDown(): void {
    // The image may be behind the log, so read it again: a resignation for a topic that the log has
    // deleted would make the log unreadable.
    if (this.#unfinishedChanges > 0) {
      this.#log.ensureInPlace()
      this.#readBack()
    }
    if (this.#image.topics.size > 0) {
      const shutdownRecord = this.#registrationChange({ inControlledShutdown: 1 })
      runToCompletion(this.#writeEach([shutdownRecord], shutdownResignations(this.#image)))
    }
    this.#append([this.#registrationChange({ fenced: 1 })])
  }

  /**
   * Encodes a change of this node's registration. In its flags, 1 sets the flag and −1 clears it.
   */
  #registrationChange(change: Partial<BrokerRegistrationChangeRecord>): Buffer {
    const { nodeId: brokerId, brokerEpoch, level } = this.#node
    return encodeMetadataRecord(registrationChange({ brokerId, brokerEpoch }, change), level)
  }

  #producerIds(nextProducerId: bigint): MetadataRecord {
    const { nodeId: brokerId, brokerEpoch } = this.#node
    return { type: 'ProducerIdsRecord', value: { brokerId, brokerEpoch, nextProducerId } }
  }

  /**
   * Rebuilds the image from the log on disk, so that it is the same image that the next opening
   * will see.
   */
  #readBack(): void {
    const logDir = dirname(this.#log.dir)
    const written = readMetadataLog(this.#fs, logDir)
    if (written === undefined) throw new Error(`the metadata log in ${logDir} is gone`)
    this.#setImageFrom(written)
  }

  #setImageFrom(log: MetadataLog): void {
    const { clusterId, nodeId } = this.#image
    this.#image = imageOfLog(log, clusterId, nodeId)
  }

  /** Appends records atomically, in a metadata transaction if they need one. */
  #write(values: readonly Buffer[], transaction: string): void {
    runToCompletion(this.#writeInSteps(values, transaction, 'at once'))
  }

  /**
   * Appends records without a transaction. Each record must be valid even if the later ones are
   * lost.
   */
  *#writeEach(...parts: readonly Iterable<Buffer>[]): Steps<void> {
    const values: Buffer[] = []
    for (const part of parts) {
      for (const value of part) if (values.push(value) % METADATA_RECORDS_PER_STEP === 0) yield
    }
    yield* this.#writeInSteps(values, undefined, 'at once')
  }

  /**
   * Appends records in as many batches as they need, and syncs each batch before the next.
   *
   * @param transaction the name of the metadata transaction, if the records need one; undefined to
   * write them without
   */
  *#writeInSteps(
    values: readonly Buffer[],
    transaction: string | undefined,
    syncMode: SyncMode,
  ): Steps<void> {
    const options = { transaction, level: this.#node.level, epoch: this.#epoch }
    const { batches, isTransaction } = yield* buildMetadataWrite(values, {
      ...options,
      timestamp: this.#now(),
    })
    const log = this.#log
    try {
      for (const [i, batch] of batches.entries()) {
        batch.writeBigInt64BE(log.logEndOffset, OFFSET_POSITION)
        this.#appendInPlace(batch)
        this.#lastBatch = { isInTransaction: isTransaction && i < batches.length - 1 }
        yield* this.#sync(batch, syncMode)
      }
      this.#lastBatch = undefined
    } catch (error) {
      try {
        this.#endWrite()
      } catch {
        // An abandoned log refuses all further writes. The next opening aborts the transaction.
        log.abandon()
      }
      throw error
    }
  }

  /**
   * Makes the last batch durable, or else cuts it off. After a failed sync the batch can still be
   * read, but may never reach the disk.
   */
  *#sync(batch: Buffer, syncMode: SyncMode): Steps<void> {
    const { logPath, size } = this.#log.segments.at(-1) ?? assert.fail('a log has a segment')
    try {
      if (syncMode === 'background') yield* this.#log.flushInSteps()
      else this.#log.flush()
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
      this.#failedBatch = { path: logPath, size: size - batch.length }
      this.#failedBatchBytes = batch.length
      try {
        this.cutFailedBatch()
      } catch (second) {
        // The caller reports the first failure.
        if (!(second instanceof StorageIoError)) throw second
      }
      throw error
    }
  }

  /**
   * Appends a batch after checking that the log's directory has not been moved. The check comes
   * first, because a batch that was written into a moved directory and then reported as failed
   * would take effect when the directory is moved back.
   */
  #appendInPlace(batch: Buffer): void {
    this.#log.ensureInPlace()
    this.#log.appendAsFollower(batch)
  }

  /**
   * Cleans up after an interrupted write, by syncing its last batch and aborting its transaction.
   * The next write must neither follow a batch that is not durable, nor become part of a
   * transaction that never ends.
   */
  #endWrite(): void {
    const last = this.#lastBatch
    this.#lastBatch = undefined
    if (last === undefined) return
    this.#log.flush()
    if (last.isInTransaction) this.#abortTransaction()
  }

  #append(values: readonly Buffer[]): void {
    this.#appendBatch(metadataBatch(this.#nextBatchHeader(), values))
  }

  /**
   * Appends and syncs a batch. Each batch is durable before the next is written, so a valid batch
   * after an invalid one always means damage, and never a crash.
   */
  #appendBatch(batch: Buffer): void {
    this.#appendInPlace(batch)
    runToCompletion(this.#sync(batch, 'at once'))
  }

  #nextBatchHeader(): { baseOffset: bigint; epoch: number; timestamp: bigint } {
    return { baseOffset: this.#log.logEndOffset, epoch: this.#epoch, timestamp: this.#now() }
  }
}

/**
 * Returns the record that sets `min.insync.replicas` for the cluster. A controller writes it at its
 * first start if eligible leader replicas are enabled.
 */
function minIsrRecords(value = '1'): MetadataRecord[] {
  return [...configRecords(RESOURCE_TYPES.broker, '', new Map([['min.insync.replicas', value]]))]
}
