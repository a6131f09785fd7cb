import { strict as assert } from 'node:assert'
import { dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { wallClockMs } from '../../base/platform/timers.ts'
import type { MetadataRecord } from '../../protocol/messages/metadata-records.ts'
import type { BrokerRegistrationChangeRecord } from '../../protocol/messages/broker-registration-change-record.ts'
import type { RegisterBrokerRecord } from '../../protocol/messages/register-broker-record.ts'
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
import { applyChange, Copies, emptyImage } from './apply-change.ts'
import { writeBootstrap } from '../../internal-topics/metadata/bootstrap.ts'
import {
  configRecords,
  encodeOwnRecords,
  recordsOfChange,
  registrationChange,
  topicRecords,
  type OwnNode,
} from './change-records.ts'
import type { FolderTopics } from './folder-image.ts'
import { leaderChangeBatch, metadataBatch } from '../../internal-topics/metadata/kraft-control.ts'
import type { MetadataChange, MetadataImage } from '../../internal-topics/metadata/image.ts'
import {
  imageOfLog,
  readMetadataLog,
  readMetadataLogInSteps,
  replayAppended,
  type MetadataLog,
} from '../../internal-topics/metadata/log.ts'
import { MetadataState, RESOURCE_TYPES } from '../../internal-topics/metadata/state.ts'
import { elections, lateResignations, shutdownResignations } from './leadership.ts'
import { nextEpoch, openMetadataLog } from './open-log.ts'
import { BOOTSTRAP_TRANSACTION, RECORDS_PER_STEP, writeOf } from './write.ts'
import type { FallibleStore } from './reopening-metadata-store.ts'
import { planMetadata, type MetadataPlanOptions } from './plan.ts'
import { QUORUM_STATE_NAME, writeQuorumState } from '../../internal-topics/metadata/quorum-state.ts'
import {
  KRAFT_VERSION_FEATURE,
  METADATA_VERSION_FEATURE,
  SUPPORTED_FEATURES,
} from '../../internal-topics/metadata/releases.ts'
import {
  encodeMetadataRecord,
  hasDirectories,
} from '../../internal-topics/metadata/record-version.ts'

export interface KraftMetadataStoreOptions extends MetadataPlanOptions {
  /** Milliseconds since 1970. */
  readonly now?: (() => bigint) | undefined
  /** The opening is tried in memory: the image is that of the log as it was found. */
  readonly isTrial?: boolean | undefined
  /** From the trial of a start, which has kept a backup of a torn end. */
  readonly permit?: Permit | undefined
  /** Asked for the topics that a directory without metadata begins with. */
  readonly folders?: (() => FolderTopics) | undefined
  /** The broker's `min.insync.replicas`, which a new metadata log stores for the cluster. */
  readonly minInsyncReplicas?: string | undefined
  /** No broker is being started, so the registration keeps the listeners by which `wasRunByKafka` tells who ran the directory last. */
  readonly keepsListeners?: boolean | undefined
  /** Of the metadata log's directory. */
  readonly lock?: LogOptions['lock']
}

/** The name of the transactions of this broker. */
const OWN_TRANSACTION = 'kafkats'

/** Who waits for the disk: the caller, or other threads between its steps. */
type Syncs = 'at once' | 'aside'

/**
 * Keeps the metadata of a cluster of one node in a KRaft metadata log: a Kafka of the same node id that is started on the
 * directory afterwards has the same topics, and the other way round. Each opening starts a new epoch of the log and leads
 * every partition in a new leader epoch, and closing gives them up. The caller has the log directory's lock.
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
  /** Of the write that is under way, once it has appended one. */
  #lastBatch: { readonly isInTransaction: boolean } | undefined
  /** Of the image, while a change is under way. */
  #lastOffset: bigint | undefined
  /** Where a batch begins whose sync has failed, until it is cut off. */
  #refused: { readonly path: string; readonly size: number } | undefined
  #refusedBytes = 0
  /** Changes whose write is under way or has failed. The log may have records of them, and the image has none. */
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
   * Opens the metadata log of an existing log directory. A directory without one gets one, with the topics of its partition
   * directories if {@link KraftMetadataStoreOptions.folders} returns any.
   * @throws KafkatsError as {@link planMetadata}, before anything is changed
   */
  static open(root: string, options: KraftMetadataStoreOptions = {}): KraftMetadataStore {
    return runToCompletion(KraftMetadataStore.openInSteps(root, options))
  }

  /** {@link open} in short steps, which must be done to their end. */
  static *openInSteps(
    root: string,
    options: KraftMetadataStoreOptions = {},
  ): Steps<KraftMetadataStore> {
    const fs = options.fs ?? diskFileSystem
    const known = options.known ?? { log: yield* readMetadataLogInSteps(fs, root) }
    const now = options.now ?? (() => BigInt(wallClockMs()))
    const { found, identity, writesIdentity, bootstrap, level } = planMetadata(root, {
      ...options,
      known,
    })
    const state = found?.state ?? new MetadataState()
    // In the order of kafka-storage: a directory with meta.properties counts as formatted.
    if (bootstrap !== undefined) writeBootstrap(fs, root, bootstrap, now())
    if (writesIdentity) {
      writeMetaProperties(fs, join(root, META_PROPERTIES_NAME), identity, Number(now()))
    }
    const log = yield* openMetadataLog(fs, root, found, options)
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
      if (bootstrap !== undefined) {
        const { topics = [], nextProducerId = 0n } = options.folders?.() ?? {}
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
      const former = options.keepsListeners === true ? state.brokers.get(nodeId) : undefined
      yield* store.#lead(state, former?.endPoints ?? [])
      if (found === undefined || bootstrap !== undefined) store.#readBack()
      else {
        if (options.isTrial !== true) yield* replayAppended(fs, found)
        store.#take(found)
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

  /** False after a failure that leaves the log unusable until it is opened again. */
  get isOpen(): boolean {
    return this.#log.isOpen && !this.#isClosed
  }

  /** Of this opening's registration; a clean stop leaves it in the marker, so that a broker knows it was clean. */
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
    return this.#apply(changes, 'aside')
  }

  *#apply(changes: readonly MetadataChange[], syncs: Syncs): Steps<void> {
    let next = this.#image
    const copies = new Copies()
    const records: MetadataRecord[] = []
    for (const change of changes) {
      for (const record of recordsOfChange(change, next, this.#node)) records.push(record)
      yield* copies.prepare(next, change)
      next = applyChange(next, change, copies)
      yield
    }
    if (records.length === 0) return
    const values: Buffer[] = []
    for (let from = 0; from < records.length; from += RECORDS_PER_STEP) {
      values.push(
        ...encodeOwnRecords(records.slice(from, from + RECORDS_PER_STEP), this.#node.level),
      )
      yield
    }
    this.#lastOffset = this.lastOffset
    this.#unfinishedChanges++
    try {
      yield* this.#writeInSteps(values, OWN_TRANSACTION, syncs)
      this.#unfinishedChanges--
    } finally {
      this.#lastOffset = undefined
    }
    const level = next.features.get(METADATA_VERSION_FEATURE) ?? this.#node.level
    if (level !== this.#node.level) this.#node = { ...this.#node, level }
    this.#image = next
  }

  /** Records a controlled shutdown and closes the log. A change that is under way counts if all of it is written. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    try {
      this.cutRefused()
      this.#endWrite()
      this.#shutDown()
      this.#log.close()
    } catch (error) {
      this.#log.abandon()
      throw error
    }
  }

  get displaced(): DisplacedSegments | undefined {
    return DisplacedSegments.of(this.#fs, this.#log, this.#refusedBytes)
  }

  cutRefused(): void {
    const refused = this.#refused
    // A shorter one is still being copied back.
    if (refused === undefined || (this.#fs.stat(refused.path)?.size ?? -1) < refused.size) return
    closeAfter(this.#fs.open(refused.path, 'read-write'), (file) => {
      file.truncate(refused.size)
      this.#refused = undefined
    })
  }

  /** Leaves everything as a crash would. */
  abandon(): void {
    this.#isClosed = true
    this.#log.abandon()
  }

  #beginEpoch(): void {
    this.#appendBatch(leaderChangeBatch(this.#place(), this.#node.nodeId))
  }

  #abortTransaction(): void {
    const record: MetadataRecord = {
      type: 'AbortTransactionRecord',
      value: { reason: 'Controller failover' },
    }
    this.#append([encodeMetadataRecord(record, this.#node.level)])
  }

  /**
   * Registers the node and makes it lead every partition of `state` in a new epoch. A new registration is fenced, so the node
   * first gives up the partitions that it still leads.
   */
  *#lead(state: MetadataState, endPoints: RegisterBrokerRecord['endPoints']): Steps<void> {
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
   * Gives up every partition, and then fences the node. If Kafka 4.2 or 4.4 finds a fenced leader at its start, it may load its
   * coordinators twice, and give groups wrong offsets in between.
   */
  #shutDown(): void {
    // A record for a topic that the log has deleted would make the log unreadable.
    if (this.#unfinishedChanges > 0) {
      this.#log.ensureInPlace()
      this.#readBack()
    }
    if (this.#image.topics.size > 0) {
      const begun = this.#registrationChange({ inControlledShutdown: 1 })
      runToCompletion(this.#writeEach([begun], shutdownResignations(this.#image)))
    }
    this.#append([this.#registrationChange({ fenced: 1 })])
  }

  #registrationChange(change: Partial<BrokerRegistrationChangeRecord>): Buffer {
    const { nodeId: brokerId, brokerEpoch, level } = this.#node
    return encodeMetadataRecord(registrationChange({ brokerId, brokerEpoch }, change), level)
  }

  #producerIds(nextProducerId: bigint): MetadataRecord {
    const { nodeId: brokerId, brokerEpoch } = this.#node
    return { type: 'ProducerIdsRecord', value: { brokerId, brokerEpoch, nextProducerId } }
  }

  /** What was written is read back: the image of this opening is that of the next one. */
  #readBack(): void {
    const root = dirname(this.#log.dir)
    const written = readMetadataLog(this.#fs, root)
    if (written === undefined) throw new Error(`the metadata log in ${root} is gone`)
    this.#take(written)
  }

  #take(log: MetadataLog): void {
    const { clusterId, nodeId } = this.#image
    this.#image = imageOfLog(log, clusterId, nodeId)
  }

  /** Appends records so that they count all or not at all. */
  #write(values: readonly Buffer[], transaction: string): void {
    runToCompletion(this.#writeInSteps(values, transaction, 'at once'))
  }

  /** Appends records of which each may count without the later ones, so that they need no transaction. */
  *#writeEach(...parts: readonly Iterable<Buffer>[]): Steps<void> {
    const values: Buffer[] = []
    for (const part of parts) {
      for (const value of part) if (values.push(value) % RECORDS_PER_STEP === 0) yield
    }
    yield* this.#writeInSteps(values, undefined, 'at once')
  }

  *#writeInSteps(
    values: readonly Buffer[],
    transaction: string | undefined,
    syncs: Syncs,
  ): Steps<void> {
    const options = { transaction, level: this.#node.level, epoch: this.#epoch }
    const { batches, isTransaction } = yield* writeOf(values, {
      ...options,
      timestamp: this.#now(),
    })
    const log = this.#log
    try {
      for (const [i, batch] of batches.entries()) {
        batch.writeBigInt64BE(log.logEndOffset, OFFSET_POSITION)
        this.#appendInPlace(batch)
        this.#lastBatch = { isInTransaction: isTransaction && i < batches.length - 1 }
        yield* this.#sync(batch, syncs)
      }
      this.#lastBatch = undefined
    } catch (error) {
      try {
        this.#endWrite()
      } catch {
        log.abandon() // refuses everything from now on; the next opening aborts the transaction
      }
      throw error
    }
  }

  /** Makes the last batch durable, or cuts it off: after a failed sync it can still be read, but may never reach the disk. */
  *#sync(batch: Buffer, syncs: Syncs): Steps<void> {
    const { logPath, size } = this.#log.segments.at(-1) ?? assert.fail('a log has a segment')
    try {
      if (syncs === 'aside') yield* this.#log.flushInSteps()
      else this.#log.flush()
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
      this.#refused = { path: logPath, size: size - batch.length }
      this.#refusedBytes = batch.length
      try {
        this.cutRefused()
      } catch (second) {
        // The caller reports the first failure.
        if (!(second instanceof StorageIoError)) throw second
      }
      throw error
    }
  }

  /** Asks first: a batch that is refused after it went into a moved directory would count when that is back. */
  #appendInPlace(batch: Buffer): void {
    this.#log.ensureInPlace()
    this.#log.appendAsFollower(batch)
  }

  /** What is written next must not follow a batch that is not durable, nor become part of a transaction that never ends. */
  #endWrite(): void {
    const last = this.#lastBatch
    this.#lastBatch = undefined
    if (last === undefined) return
    this.#log.flush()
    if (last.isInTransaction) this.#abortTransaction()
  }

  #append(values: readonly Buffer[]): void {
    this.#appendBatch(metadataBatch(this.#place(), values))
  }

  /** Each batch is durable before the next is written, so that a valid batch after an unsound one always means damage. */
  #appendBatch(batch: Buffer): void {
    this.#appendInPlace(batch)
    runToCompletion(this.#sync(batch, 'at once'))
  }

  #place(): { baseOffset: bigint; epoch: number; timestamp: bigint } {
    return { baseOffset: this.#log.logEndOffset, epoch: this.#epoch, timestamp: this.#now() }
  }
}

/** With the feature for eligible leaders, a controller sets this for the cluster at its first start. */
function minIsrRecords(value = '1'): MetadataRecord[] {
  return [...configRecords(RESOURCE_TYPES.broker, '', new Map([['min.insync.replicas', value]]))]
}
