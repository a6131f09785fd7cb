/**
 * Chooses where the recovery point, the cleaner offset and the log start of a partition are stored.
 * In a log directory only the directory's checkpoints count, as they do for Kafka
 * ({@link LogDirOffsets}). Outside one, the partition has them in its own `kafkats-checkpoint`
 * ({@link OwnCheckpointOffsets}).
 *
 * There are two kinds of writers. A command of the command line does one job and closes the log. A
 * program keeps the log open through `openLog`, and stores its offsets as it goes.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { replaceFile, replaceFileInBackground } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { checkpointedName, isCheckpointedDir, OWN_CHECKPOINT_NAME } from '../files/names.ts'
import { logDirOf, type LogDirState } from '../locks/log-dir-state.ts'
import type { CheckpointedLog } from './checkpointed-log.ts'
import { type ConfirmedOffsets, endPositionOf, readConfirmedOffsets } from './confirmed-offsets.ts'
import {
  CLEANER_OFFSET_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from './offset-checkpoint.ts'
import {
  type BatchIdentity,
  encodeOwnCheckpoint,
  type OwnOffsets,
  type RecoveryPoint,
} from './own-checkpoint.ts'
import { rereadOffsetCheckpoint, setCheckpointedOffsets } from './parsed-checkpoints.ts'
import { identifyBatch } from './recovery-point.ts'
import { findStartInEpochs, isBlankCheckpoint, readLogStarts } from './salvaged-starts.ts'
import { lowerEndCheckpoints } from './end-checkpoints.ts'

/**
 * Returns the log start of a partition and, outside a log directory, the other offsets of its
 * `kafkats-checkpoint`.
 * @param logDirState the offsets that the log directory records for the partition, or undefined
 * outside a log directory
 */
export function storedOffsetsOf(
  fs: FileSystem,
  dir: string,
  logDirState: Partial<Pick<LogDirState, 'logStartOffset'>> | undefined,
): ConfirmedOffsets {
  return logDirState === undefined
    ? readConfirmedOffsets(fs, dir)
    : { logStartOffset: logDirState.logStartOffset }
}

/**
 * Returns the stored log start offset of a partition directory, or undefined if none is stored.
 * @throws CorruptCheckpointError if the `log-start-offset-checkpoint` of its log directory is
 * damaged
 */
export function readStoredStart(fs: FileSystem, dir: string): bigint | undefined {
  const logDir = logDirOf(fs, dir)
  if (logDir === undefined) return readConfirmedOffsets(fs, dir).logStartOffset
  const path = join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME)
  if (isBlankCheckpoint(fs, path)) return findStartInEpochs(fs, dir)
  return offsetIn(fs, path, checkpointedName(basename(resolve(dir))))
}

/** Computes a new stored offset from the old one. Undefined means that no offset is stored. */
export type OffsetUpdate = (before: bigint | undefined) => bigint | undefined

/**
 * Changes the offset of the partition `name` in a checkpoint. Writes nothing if the offset stays
 * the same.
 */
export function updateCheckpoint(
  fs: FileSystem,
  path: string,
  name: string,
  next: OffsetUpdate,
): void {
  const before = offsetIn(fs, path, name)
  const after = next(before)
  if (after === before) return
  // A missing or blank file of log starts first gets the salvaged starts of the other partitions.
  // Without them, the new file would say that nothing was deleted from those.
  const isNewStartsFile =
    basename(path) === LOG_START_OFFSET_CHECKPOINT_NAME && isBlankCheckpoint(fs, path)
  const others = isNewStartsFile ? readLogStarts(fs, dirname(path)) : []
  setCheckpointedOffsets(fs, path, new Map([...others, [name, after]]))
}

function offsetIn(fs: FileSystem, path: string, name: string): bigint | undefined {
  return fs.exists(path) ? rereadOffsetCheckpoint(fs, path).get(name) : undefined
}

export interface OffsetChanges extends OwnOffsets {
  readonly recoveryPoint?: RecoveryPoint | undefined
}

/**
 * The stored offsets of a log that is open for writing. The writer's lock keeps other processes
 * from changing them.
 */
export interface StoredOffsets {
  readonly cleanerOffset: bigint | undefined
  /**
   * The point at which a recovery would begin. It is defined only if it is stored with its byte
   * position, in `kafkats-checkpoint`.
   */
  readonly recoveryPoint?: RecoveryPoint | undefined
  /**
   * Records the offsets that a command has changed. They are written in {@link beforeClose} at the
   * latest.
   */
  set(changes: Pick<OwnOffsets, 'logStartOffset' | 'cleanerOffset'>): void
  /**
   * Durably records the offsets that a program has changed. Calls must not overlap each other or a
   * truncation.
   * @param sync makes durable all that the log has when it is called
   */
  store(changes: OffsetChanges, sync: () => Promise<void>): Promise<void>
  /**
   * Must be called before a truncation, so that the offset gaps of a compaction are not taken for
   * lost records if the process is killed in it.
   */
  beforeTruncation(offset: bigint): void
  /**
   * Must be called after a truncation, because a recovery point beyond the log end would exempt new
   * records from recovery.
   */
  lowerEnd(logEndOffset: bigint): void
  /**
   * Lowers the cleaner offset to the base offset of the active segment, on which the cleaner never
   * works.
   */
  lowerCleanerOffset(): void
  /**
   * Must be called before a command compacts or erases records, so that the log start survives if
   * the process is killed in that.
   */
  beforeRewrite(): void
  beforeClose(): void
}

/** The offsets of a partition in the checkpoints of its log directory. */
export class LogDirOffsets implements StoredOffsets {
  readonly #fs: FileSystem
  readonly #logDir: string
  readonly #log: CheckpointedLog
  readonly #name: string

  constructor(fs: FileSystem, logDir: string, log: CheckpointedLog) {
    this.#fs = fs
    this.#logDir = logDir
    this.#log = log
    this.#name = checkpointedName(basename(log.dir))
  }

  get cleanerOffset(): bigint | undefined {
    return offsetIn(this.#fs, join(this.#logDir, CLEANER_OFFSET_CHECKPOINT_NAME), this.#name)
  }

  set({ logStartOffset, cleanerOffset }: OwnOffsets): void {
    if (logStartOffset !== undefined)
      this.#update(LOG_START_OFFSET_CHECKPOINT_NAME, () => logStartOffset)
    if (cleanerOffset !== undefined)
      this.#update(CLEANER_OFFSET_CHECKPOINT_NAME, () => cleanerOffset)
  }

  async store(changes: OffsetChanges, sync: () => Promise<void>): Promise<void> {
    await sync()
    if (!this.#log.isOpen) return
    if (changes.recoveryPoint !== undefined)
      this.#update(RECOVERY_POINT_CHECKPOINT_NAME, () => this.#log.recoveryPoint)
    this.set(changes)
  }

  lowerEnd(logEndOffset: bigint): void {
    const place = { logDir: this.#logDir, dirName: basename(this.#log.dir) }
    lowerEndCheckpoints(this.#fs, place, logEndOffset)
  }

  lowerCleanerOffset(): void {
    this.#update(CLEANER_OFFSET_CHECKPOINT_NAME, (before) =>
      atMost(before, activeBaseOf(this.#log)),
    )
  }

  beforeTruncation(): void {}

  beforeRewrite(): void {}

  beforeClose(): void {}

  #update(file: string, next: OffsetUpdate): void {
    if (isCheckpointedDir(basename(this.#log.dir)))
      updateCheckpoint(this.#fs, join(this.#logDir, file), this.#name, next)
  }
}

/**
 * The offsets of a partition in its own `kafkats-checkpoint`. Only a program creates that file, and
 * a command merely keeps an existing one up to date.
 */
export class OwnCheckpointOffsets implements StoredOffsets {
  readonly #log: CheckpointedLog
  readonly #path: string
  #offsets: OffsetChanges

  constructor(log: CheckpointedLog, confirmed: OffsetChanges) {
    this.#log = log
    this.#path = join(log.dir, OWN_CHECKPOINT_NAME)
    this.#offsets = confirmed
    this.lowerEnd(log.logEndOffset)
    this.lowerCleanerOffset()
  }

  get cleanerOffset(): bigint | undefined {
    return this.#offsets.cleanerOffset
  }

  get recoveryPoint(): RecoveryPoint | undefined {
    return this.#offsets.recoveryPoint
  }

  /**
   * Ignores the log start: outside a log directory a command removes only whole segments, so the
   * name of the first segment gives the start.
   */
  set({ cleanerOffset }: OwnOffsets): void {
    if (cleanerOffset !== undefined)
      this.#offsets = this.#with({ cleanerOffset, compactedBelow: cleanerOffset })
  }

  async store(changes: OffsetChanges, sync: () => Promise<void>): Promise<void> {
    const log = this.#log
    const offsets = this.#with(changes)
    const bytes = this.#encode(offsets)
    await sync()
    if (log.isOpen) await replaceFileInBackground(log.fs, this.#path, [bytes], () => log.isOpen)
    this.#offsets = offsets
  }

  lowerEnd(logEndOffset: bigint): void {
    if ((this.recoveryPoint?.batch.lastOffset ?? -1n) >= logEndOffset)
      this.#offsets = { ...this.#offsets, recoveryPoint: undefined }
  }

  lowerCleanerOffset(): void {
    const { cleanerOffset, compactedBelow } = this.#offsets
    const base = activeBaseOf(this.#log)
    this.#offsets = {
      ...this.#offsets,
      cleanerOffset: atMost(cleanerOffset, base),
      compactedBelow: atMost(compactedBelow, base),
    }
  }

  /**
   * If the truncation will remove the batch that confirms `compactedBelow`, rewrites the file so
   * that it identifies only the batch that confirms the log start. `compactedBelow` then counts
   * without a batch (storage/checkpoints/confirmed-offsets.ts).
   */
  beforeTruncation(offset: bigint): void {
    const offsets = this.#with({})
    const [confirming] = this.#batchesBefore([offsets.compactedBelow])
    if (confirming === undefined || confirming.lastOffset < offset) return
    const batches = this.#batchesBefore([offsets.logStartOffset])
    const { recoveryPoint } = offsets
    replaceFile(
      this.#log.fs,
      this.#path,
      encodeOwnCheckpoint({ ...offsets, recoveryPoint, batches }),
    )
  }

  beforeRewrite(): void {
    if (this.#offsets.logStartOffset !== undefined) this.write()
  }

  /** Replaces the file synchronously. */
  write(changes: OffsetChanges = {}): void {
    replaceFile(this.#log.fs, this.#path, this.#encode(this.#with(changes)))
  }

  /**
   * Rewrites an existing file if its offsets are stale, or if a repair has moved the batches that
   * confirm them.
   */
  beforeClose(): void {
    const { fs, dir, isOpen } = this.#log
    if (!isOpen || !hasOffsets(this.#offsets)) return
    const { stored } = readConfirmedOffsets(fs, dir)
    const offsets = this.#with({})
    const isCurrent =
      stored === undefined ||
      (stored.logStartOffset === offsets.logStartOffset &&
        stored.cleanerOffset === offsets.cleanerOffset &&
        stored.compactedBelow === offsets.compactedBelow &&
        stored.batches.every((batch) => endPositionOf(fs, dir, batch) !== undefined))
    if (!isCurrent) this.write()
  }

  /**
   * Returns the present offsets with `changes` applied, and stores nothing. An unchanged log start
   * is limited to that of the log, and `compactedBelow` never falls here.
   */
  #with(changes: OffsetChanges): OffsetChanges {
    const before = this.#offsets
    return {
      logStartOffset:
        changes.logStartOffset ?? atMost(before.logStartOffset, this.#log.logStartOffset),
      cleanerOffset: changes.cleanerOffset ?? before.cleanerOffset,
      compactedBelow:
        changes.compactedBelow === undefined
          ? before.compactedBelow
          : highest(changes.compactedBelow, before.compactedBelow),
      recoveryPoint: changes.recoveryPoint ?? before.recoveryPoint,
    }
  }

  /**
   * Encodes the file with the batches that confirm its offsets. The batch at each offset survives a
   * truncation above it, and the last batch of the log survives a compaction.
   */
  #encode(offsets: OffsetChanges): Buffer {
    const { logStartOffset, compactedBelow, recoveryPoint } = offsets
    const ends = hasOffsets(offsets) ? [logStartOffset, compactedBelow, this.#log.logEndOffset] : []
    const batches = this.#batchesBefore(ends)
    return encodeOwnCheckpoint({ ...offsets, recoveryPoint, batches })
  }

  /**
   * Identifies, for each exclusive end offset, the first batch that reaches the offset before it.
   */
  #batchesBefore(ends: readonly (bigint | undefined)[]): BatchIdentity[] {
    return ends
      .filter((end) => end !== undefined)
      .flatMap((end) => identifyBatch(this.#log, end - 1n) ?? [])
  }
}

function hasOffsets({ logStartOffset, compactedBelow }: OwnOffsets): boolean {
  return logStartOffset !== undefined || compactedBelow !== undefined
}

function atMost(offset: bigint | undefined, bound: bigint): bigint | undefined {
  return offset === undefined ? undefined : lowest(offset, bound)
}

function activeBaseOf({ segments }: CheckpointedLog): bigint {
  return segments.at(-1)?.baseOffset ?? 0n
}
