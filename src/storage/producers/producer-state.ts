import { int64Key } from '../../base/collections/safe-key.ts'
import { CorruptSnapshotError, StorageIoError, UnsupportedVersionError } from '../../base/errors.ts'
import { isFailedRead, throwIfMachineFailure } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { snapshotFileName } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import type { FileSystem } from '../files/file-system.ts'
import { JavaLongHashMap } from './java-long-hash-map.ts'
import {
  ProducerAppendInfo,
  refuseOldEpoch,
  type AppendOrigin,
  type CompletedTxn,
} from './producer-append-info.ts'
import {
  readSnapshotInSteps,
  PRODUCERS_PER_STEP,
  SNAPSHOT_ENTRY_BYTES,
  writeSnapshotFile,
} from './snapshot.ts'
import { SnapshotDraft } from './snapshot-draft.ts'
import { SnapshotPaths } from './snapshot-paths.ts'
import { ProducerStateEntry } from './producer-state-entry.ts'
import { UnreplicatedTxns } from './unreplicated-txns.ts'
import { Verifications, type VerificationGuard, type VerificationRequest } from './verification.ts'

/**
 * The number of producers at which a replay starts to drop the expired ones. It is more than the
 * broker allows a partition at one time.
 */
export const MANY_PRODUCERS = 400_000

interface Txn {
  readonly producerId: bigint
  readonly firstOffset: bigint
}

export interface ProducerStateOptions {
  readonly fs: FileSystem
  readonly dir: string
  /** `producer.id.expiration.ms` */
  readonly producerIdExpirationMs: bigint
  /** Returns the current time in milliseconds since 1970. */
  readonly now: () => bigint
  /** Whether snapshots are only read, and never written or removed. */
  readonly readOnly?: boolean
}

/**
 * The state of all producers of a partition up to `mapEndOffset`, their open transactions, and the
 * `.snapshot` files that store it. An open transaction is in `#ongoing`. From its marker until the
 * high watermark passes that marker, it is in `#unreplicated`.
 *
 * Kafka: storage/internals/log/ProducerStateManager.java
 */
export class ProducerState {
  readonly #options: ProducerStateOptions
  #producers = new JavaLongHashMap<ProducerStateEntry>()
  /**
   * The open transactions, keyed by first offset. They are in that order only if `#isSorted`; see
   * {@link #oldestFirst}.
   */
  #ongoing = new Map<string, Txn>()
  /** The number of producers at which {@link removeExpiredIfMany} next removes the expired ones. */
  #nextExpiryAtSize = MANY_PRODUCERS
  #isSorted = true
  /** An upper bound of the first offsets of the open transactions. */
  #newestStart = -1n
  #unreplicated = new UnreplicatedTxns()
  readonly #verifications = new Verifications()
  #snapshots: SnapshotPaths
  /**
   * The entries that {@link prepareSnapshot} has encoded. They serve later rolls too, until the
   * producers are next checked for expiry. This cache is unrelated to {@link draft}, which returns
   * a second `ProducerState`.
   */
  #snapshotDraft: SnapshotDraft | undefined
  #mapEndOffset = 0n
  #lastSnapshotOffset = 0n

  /**
   * @param before an earlier state that knows all snapshots of the directory, which saves listing
   * it; that state must not be used afterwards
   */
  constructor(options: ProducerStateOptions, before?: ProducerState) {
    this.#options = options
    this.#snapshots =
      before === undefined ? SnapshotPaths.list(options.fs, options.dir) : before.#snapshots
  }

  /** The offset below which the state covers the log. */
  get mapEndOffset(): bigint {
    return this.#mapEndOffset
  }

  /** The number of producers. */
  get size(): number {
    return this.#producers.size
  }

  /**
   * The capacity of the producer map. While it stays the same, an iteration of {@link producers}
   * may be paused and resumed.
   */
  get capacity(): number {
    return this.#producers.capacity
  }

  get isEmpty(): boolean {
    return this.#producers.size === 0 && this.#unreplicated.firstOffset === undefined
  }

  /** Yields the producers in the order of Kafka's hash map. */
  *producers(): Generator<ProducerStateEntry, void, void> {
    yield* this.#producers.values()
  }

  producer(producerId: bigint): ProducerStateEntry | undefined {
    return this.#producers.get(producerId)
  }

  /** The number of open transactions. */
  get ongoingCount(): number {
    return this.#ongoing.size
  }

  /** Returns the open transactions, oldest first. */
  ongoingTransactions(): readonly { readonly producerId: bigint; readonly firstOffset: bigint }[] {
    return [...this.#oldestFirst().values()]
  }

  /**
   * The first offset of the oldest transaction that is open, or whose marker the high watermark has
   * not passed. It is undefined if there is none.
   */
  get firstUnstableOffset(): bigint | undefined {
    const [oldest] = this.#oldestFirst().values()
    const open = oldest?.firstOffset
    const ended = this.#unreplicated.firstOffset
    return ended === undefined || (open !== undefined && open < ended) ? open : ended
  }

  /** Whether this producer's transaction is open in this epoch. */
  hasOngoingTransaction(producerId: bigint, producerEpoch: number): boolean {
    const entry = this.#producers.get(producerId)
    return entry?.currentTxnFirstOffset !== undefined && entry.producerEpoch === producerEpoch
  }

  prepareUpdate(producerId: bigint, origin: AppendOrigin): ProducerAppendInfo {
    return new ProducerAppendInfo(
      this.#producers.get(producerId) ?? new ProducerStateEntry(producerId),
      origin,
      this.#verifications.get(producerId),
    )
  }

  /**
   * Starts the verification of a producer's transaction, before its first batch in this log.
   * @returns false if its transaction is already open here, so that no verification is needed
   * @throws ProducerFencedError for an epoch below the one that the log knows
   */
  startVerification(request: VerificationRequest): boolean {
    const { producerId, producerEpoch } = request
    refuseOldEpoch(this.#producers.get(producerId), producerEpoch)
    if (this.hasOngoingTransaction(producerId, producerEpoch)) return false
    this.#verifications.start(request, this.#options.now())
    return true
  }

  /**
   * Records that the coordinator has confirmed the transaction. See {@link Verifications.confirm}.
   */
  confirmVerification(producerId: bigint, producerEpoch: number, guard: VerificationGuard): void {
    this.#verifications.confirm(producerId, producerEpoch, guard)
  }

  /** Records that a request's batch will not be appended. See {@link Verifications.refuse}. */
  refuseVerification(producerId: bigint, guard: VerificationGuard): void {
    this.#verifications.refuse(producerId, guard)
  }

  /**
   * The number of producers that were verified, or told to retry, and have written nothing since.
   */
  get verificationCount(): number {
    return this.#verifications.size
  }

  verification(producerId: bigint): ReturnType<Verifications['get']> {
    return this.#verifications.get(producerId)
  }

  /** Ends the verifications of the transactional batches that are about to be written. */
  acceptVerified(batches: readonly Batch[]): void {
    if (this.#verifications.size === 0) return
    for (const batch of batches) {
      if (batch.hasProducerId && batch.isTransactional) this.#verifications.accept(batch)
    }
  }

  /** Applies the changes that an append has collected for one producer. */
  update(info: ProducerAppendInfo): void {
    this.#updateProducer(info)
    for (const txn of info.startedTransactions) this.#begin(txn)
  }

  /**
   * Like {@link update}, but in steps, for the changes of a whole segment, in which one producer
   * may begin any number of transactions.
   */
  *updateInSteps(info: ProducerAppendInfo): Generator<void, void, void> {
    this.#updateProducer(info)
    let count = 0
    for (const txn of info.startedTransactions) {
      this.#begin(txn)
      if (++count % PRODUCERS_PER_STEP === 0) yield
    }
  }

  #updateProducer(info: ProducerAppendInfo): void {
    const current = this.#producers.get(info.producerId)
    if (current === undefined) this.#producers.put(info.producerId, info.entry)
    else current.update(info.entry)
    this.#snapshotDraft?.changed(info.producerId)
  }

  #begin(txn: Txn): void {
    this.#ongoing.set(int64Key(txn.firstOffset), txn)
    if (txn.firstOffset < this.#newestStart) this.#isSorted = false
    else this.#newestStart = txn.firstOffset
  }

  /**
   * Returns the open transactions, oldest first. They are sorted only on demand, because a replay
   * begins all transactions of a segment, producer by producer, before it ends any.
   */
  #oldestFirst(): ReadonlyMap<string, Txn> {
    if (this.#isSorted) return this.#ongoing
    const sorted = [...this.#ongoing.values()].sort((a, b) =>
      a.firstOffset < b.firstOffset ? -1 : 1,
    )
    this.#ongoing.clear()
    for (const txn of sorted) this.#ongoing.set(int64Key(txn.firstOffset), txn)
    this.#newestStart = sorted.at(-1)?.firstOffset ?? -1n
    this.#isSorted = true
    return this.#ongoing
  }

  /**
   * Returns the last stable offset directly after a transaction's end, which its entry in the
   * transaction index stores.
   */
  lastStableOffset(completed: CompletedTxn): bigint {
    for (const txn of this.#oldestFirst().values()) {
      if (txn.producerId !== completed.producerId) return txn.firstOffset
    }
    return completed.lastOffset + 1n
  }

  /**
   * Moves a transaction from the open ones to the unreplicated ones.
   * @param highWatermark a transaction whose marker is below this offset is dropped instead
   */
  completeTxn(completed: CompletedTxn, highWatermark = -1n): void {
    if (!this.#ongoing.delete(int64Key(completed.firstOffset))) return
    if (completed.lastOffset >= highWatermark) this.#unreplicated.add(completed)
  }

  updateMapEndOffset(offset: bigint): void {
    this.#mapEndOffset = offset
  }

  onHighWatermarkUpdated(highWatermark: bigint): void {
    this.#unreplicated.removeBelow(highWatermark)
  }

  onLogStartOffsetIncremented(logStartOffset: bigint): void {
    this.onHighWatermarkUpdated(logStartOffset)
    if (this.#mapEndOffset < logStartOffset) this.#mapEndOffset = logStartOffset
    this.#lastSnapshotOffset = this.latestSnapshotOffset ?? logStartOffset
  }

  /**
   * Removes the expired producers and verifications, and yields after every
   * {@link PRODUCERS_PER_STEP}. Changes between the steps may hide some of them until the next
   * call.
   */
  *removeExpiredProducers(): Generator<void, void, void> {
    const now = this.#options.now()
    let count = 0
    for (const entry of this.#producers.values()) {
      const { producerId } = entry
      // The entry may have been replaced between two steps.
      if (this.#isExpired(entry, now) && this.#producers.get(producerId) === entry) {
        this.#producers.delete(producerId)
        this.#snapshotDraft?.expired(producerId)
      }
      if (++count % PRODUCERS_PER_STEP === 0) yield
    }
    // The encoded entries are freed, unless a roll is about to write them.
    if (this.#snapshotDraft?.isAwaited !== true) this.#snapshotDraft = undefined
    const steps = this.#verifications.expire(now - this.#options.producerIdExpirationMs)
    while (steps.next().done !== true) {
      if (++count % PRODUCERS_PER_STEP === 0) yield
    }
  }

  /**
   * Runs {@link removeExpiredProducers} if there are very many producers. This bounds the memory of
   * a replay, which sees every producer of a segment. Kafka keeps them until it loads the snapshot.
   */
  *removeExpiredIfMany(): Generator<void, void, void> {
    if (this.#producers.size < this.#nextExpiryAtSize) return
    yield* this.removeExpiredProducers()
    this.#nextExpiryAtSize = Math.max(MANY_PRODUCERS, 2 * this.#producers.size)
  }

  #isExpired(entry: ProducerStateEntry, now: bigint): boolean {
    return (
      entry.currentTxnFirstOffset === undefined &&
      now - entry.lastTimestamp >= this.#options.producerIdExpirationMs
    )
  }

  /** Applies one batch read back from the log, as a replica would. Returns the transaction it ends. */
  replay(batch: Batch): CompletedTxn | undefined {
    const info = this.prepareUpdate(batch.producerId, 'replication')
    const completed = info.append(batch)
    this.update(info)
    return completed
  }

  // Snapshots

  get latestSnapshotOffset(): bigint | undefined {
    return this.#snapshots.offsets.at(-1)
  }

  /** The number of producers in the newest snapshot, computed from the file's size. */
  get latestSnapshotCount(): number {
    const path = this.#snapshots.get(this.latestSnapshotOffset ?? -1n)
    if (path === undefined) return 0
    try {
      return Math.floor((this.#options.fs.stat(path)?.size ?? 0) / SNAPSHOT_ENTRY_BYTES)
    } catch (error) {
      // Reading the snapshot will run into the same error, and report it.
      if (error instanceof StorageIoError) return 0
      throw error
    }
  }

  get snapshotOffsets(): readonly bigint[] {
    return [...this.#snapshots.offsets]
  }

  /**
   * Writes a snapshot at `mapEndOffset`, and returns its path. Returns undefined if a snapshot that
   * is as new was already written or loaded.
   */
  takeSnapshot(options: { readonly sync: boolean } = { sync: true }): string | undefined {
    if (this.#mapEndOffset <= this.#lastSnapshotOffset) return undefined
    const path = pathIn(this.#options.dir, snapshotFileName(this.#mapEndOffset))
    if (this.#options.readOnly !== true) {
      const pieces = (this.#snapshotDraft ?? new SnapshotDraft(this.#producers)).pieces()
      // The path is recorded first, because a failed write leaves a file too, which a truncation
      // must remove.
      this.#snapshots.set(this.#mapEndOffset, path)
      writeSnapshotFile(this.#options.fs, path, pieces, options)
    }
    this.#lastSnapshotOffset = this.#mapEndOffset
    return path
  }

  /** Does the work of {@link takeSnapshot} in steps. The state must not be changed meanwhile. */
  *takeSnapshotInSteps(options = { sync: true }): Generator<void, string | undefined, void> {
    if (this.#mapEndOffset > this.#lastSnapshotOffset && this.#options.readOnly !== true)
      yield* this.prepareSnapshot()
    const path = this.takeSnapshot(options)
    this.#snapshotDraft = undefined
    return path
  }

  /** Whether {@link prepareSnapshot} has work to do. */
  get needsPreparation(): boolean {
    return this.#producers.size >= PRODUCERS_PER_STEP && this.#snapshotDraft?.isComplete !== true
  }

  /** Encodes, in steps and in advance, the entries that {@link takeSnapshot} writes. */
  *prepareSnapshot(): Generator<void, void, void> {
    if (this.#producers.size < PRODUCERS_PER_STEP) return
    this.#snapshotDraft ??= new SnapshotDraft(this.#producers)
    this.#snapshotDraft.isAwaited = true
    yield* this.#snapshotDraft.encode()
  }

  /**
   * Removes the snapshots that belong to no segment, except the newest of them if it is not below the last segment.
   */
  removeStraySnapshots(segmentBaseOffsets: readonly bigint[]): void {
    this.#snapshots = SnapshotPaths.list(this.#options.fs, this.#options.dir)
    const bases = new Set(segmentBaseOffsets)
    const strays = this.snapshotOffsets.filter((offset) => !bases.has(offset))
    const latest = strays.pop()
    for (const stray of strays) this.#removeSnapshot(stray)
    const lastBase = segmentBaseOffsets.reduce<bigint | undefined>(
      (max, base) => (max === undefined || base > max ? base : max),
      undefined,
    )
    if (latest !== undefined && lastBase !== undefined && latest < lastBase) {
      this.#removeSnapshot(latest)
    }
  }

  /**
   * Removes the snapshots outside (logStartOffset, logEndOffset]. Unless the state already ends at
   * `logEndOffset`, it then clears the state and loads the newest snapshot that can be read. The
   * caller must replay the log from `mapEndOffset` on.
   */
  *truncateAndReload(logStartOffset: bigint, logEndOffset: bigint): Generator<void, void, void> {
    for (const offset of this.#snapshots.outside(logStartOffset, logEndOffset)) {
      this.#removeSnapshot(offset)
      yield
    }
    if (logEndOffset === this.#mapEndOffset) {
      this.onLogStartOffsetIncremented(logStartOffset)
      return
    }
    this.#clear()
    yield* this.#loadNewestSnapshot(logStartOffset)
  }

  /**
   * Returns a draft: an empty, read-only state of the same directory, into which the log can be
   * replayed without changing any file.
   */
  draft(): ProducerState {
    return new ProducerState({ ...this.#options, readOnly: true })
  }

  /**
   * Writes the snapshot of a {@link draft} that was replayed up to an earlier offset.
   * @internal
   */
  takeSnapshotOf(draft: ProducerState): void {
    const path = pathIn(this.#options.dir, snapshotFileName(draft.#mapEndOffset))
    const pieces = new SnapshotDraft(draft.#producers).pieces()
    writeSnapshotFile(this.#options.fs, path, pieces, { sync: true })
    this.#snapshots.set(draft.#mapEndOffset, path)
  }

  /**
   * Replaces the producers and transactions with those of a {@link draft}, which must not be used
   * afterwards.
   */
  adopt(draft: ProducerState): void {
    this.#verifications.clear()
    this.#producers = draft.#producers
    this.#ongoing = draft.#ongoing
    this.#unreplicated = draft.#unreplicated
    this.#isSorted = draft.#isSorted
    this.#newestStart = draft.#newestStart
    this.#snapshotDraft = draft.#snapshotDraft
    this.#mapEndOffset = draft.#mapEndOffset
  }

  truncateFullyAndStartAt(offset: bigint): void {
    this.#clear()
    for (const snapshot of this.snapshotOffsets) this.#removeSnapshot(snapshot)
    this.#lastSnapshotOffset = 0n
    this.#mapEndOffset = offset
  }

  /** Removes the snapshot at the base offset of a segment that is removed, if there is one. */
  removeSnapshotOf(baseOffset: bigint): void {
    this.#removeSnapshot(baseOffset)
  }

  *#loadNewestSnapshot(logStartOffset: bigint): Generator<void, void, void> {
    for (;;) {
      const offset = this.latestSnapshotOffset
      const path = offset === undefined ? undefined : this.#snapshots.get(offset)
      if (offset === undefined || path === undefined) {
        this.#lastSnapshotOffset = logStartOffset
        this.#mapEndOffset = logStartOffset
        return
      }
      try {
        const now = this.#options.now()
        let count = 0
        for (const read of yield* readSnapshotInSteps(this.#options.fs, path)) {
          if (++count % PRODUCERS_PER_STEP === 0) yield
          const entry = new ProducerStateEntry(read.producerId, {
            producerEpoch: read.producerEpoch,
            coordinatorEpoch: read.coordinatorEpoch,
            lastTimestamp: read.timestamp,
            currentTxnFirstOffset:
              read.currentTxnFirstOffset >= 0n ? read.currentTxnFirstOffset : undefined,
            batches:
              read.lastOffset >= 0n
                ? [
                    {
                      lastSequence: read.lastSequence,
                      lastOffset: read.lastOffset,
                      offsetDelta: read.offsetDelta,
                      timestamp: read.timestamp,
                    },
                  ]
                : [],
          })
          if (this.#isExpired(entry, now)) continue
          this.#producers.put(entry.producerId, entry)
          this.#snapshotDraft?.changed(entry.producerId)
          const firstOffset = entry.currentTxnFirstOffset
          if (firstOffset !== undefined) {
            this.#ongoing.set(int64Key(firstOffset), { producerId: entry.producerId, firstOffset })
          }
        }
        this.#isSorted = false
        this.#lastSnapshotOffset = offset
        this.#mapEndOffset = offset
        return
      } catch (error) {
        throwIfMachineFailure(error)
        const isDamage =
          error instanceof CorruptSnapshotError || error instanceof UnsupportedVersionError
        // A read-only log skips a snapshot that a broker has just removed. A failed read is thrown,
        // because skipping that snapshot would lose the producers whose records have been deleted.
        const isSkipped =
          this.#options.readOnly === true && error instanceof StorageIoError && !isFailedRead(error)
        if (!isDamage && !isSkipped) throw error
        this.#clear()
        // The same state can be rebuilt from an older snapshot, or from the log itself.
        this.#removeSnapshot(offset)
      }
    }
  }

  #clear(): void {
    this.#snapshotDraft = undefined
    this.#producers.clear()
    this.#ongoing.clear()
    this.#unreplicated = new UnreplicatedTxns()
    this.#verifications.clear()
  }

  #removeSnapshot(offset: bigint): void {
    const path = this.#snapshots.get(offset)
    if (path === undefined) return
    this.#snapshots.delete(offset)
    if (this.#options.readOnly !== true) this.#options.fs.remove(path)
  }
}
