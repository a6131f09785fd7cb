/**
 * Chooses where the recovery point, the cleaner offset and the log start of a partition are stored.
 * In a log directory only its checkpoints count, as they do for Kafka. Outside one, the partition
 * has them in its own `kafkats-checkpoint`.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { replaceFile, replaceFileAside } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { checkpointedName, isCheckpointedFolder, OWN_CHECKPOINT_NAME } from '../files/names.ts'
import { dataRootOf, type RootState } from '../locks/data-root.ts'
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
 * The log start of a partition and, outside a log directory, the other offsets of its own file.
 * @param root what its log directory records; undefined outside one
 */
export function storedOffsetsOf(
  fs: FileSystem,
  dir: string,
  root: Partial<Pick<RootState, 'logStartOffset'>> | undefined,
): ConfirmedOffsets {
  return root === undefined
    ? readConfirmedOffsets(fs, dir)
    : { logStartOffset: root.logStartOffset }
}

/** Throws CorruptCheckpointError if the `log-start-offset-checkpoint` of a log directory cannot be read. */
export function readStoredStart(fs: FileSystem, dir: string): bigint | undefined {
  const root = dataRootOf(fs, dir)
  if (root === undefined) return readConfirmedOffsets(fs, dir).logStartOffset
  const path = join(root, LOG_START_OFFSET_CHECKPOINT_NAME)
  if (isBlankCheckpoint(fs, path)) return findStartInEpochs(fs, dir)
  return offsetIn(fs, path, checkpointedName(basename(resolve(dir))))
}

export type OffsetUpdate = (before: bigint | undefined) => bigint | undefined

/** Changes the offset of a partition in a checkpoint; `next` gives undefined for none. Writes nothing if it stays. */
export function updateCheckpoint(
  fs: FileSystem,
  path: string,
  name: string,
  next: OffsetUpdate,
): void {
  const before = offsetIn(fs, path, name)
  const after = next(before)
  if (after === before) return
  // A new file of log starts would say that nothing was deleted from the other partitions.
  const isFirst = basename(path) === LOG_START_OFFSET_CHECKPOINT_NAME && isBlankCheckpoint(fs, path)
  const others = isFirst ? readLogStarts(fs, dirname(path)) : []
  setCheckpointedOffsets(fs, path, new Map([...others, [name, after]]))
}

function offsetIn(fs: FileSystem, path: string, name: string): bigint | undefined {
  return fs.exists(path) ? rereadOffsetCheckpoint(fs, path).get(name) : undefined
}

export interface OffsetChanges extends OwnOffsets {
  readonly recoveryPoint?: RecoveryPoint | undefined
}

/** The stored offsets of a log that is open for writing, whose lock keeps others away from them. */
export interface StoredOffsets {
  readonly cleanerOffset: bigint | undefined
  /** Where a recovery would begin, if that is stored by its position. */
  readonly recoveryPoint?: RecoveryPoint | undefined
  /** Records the work of a command, at the latest in {@link beforeClose}. */
  set(changes: Pick<OwnOffsets, 'logStartOffset' | 'cleanerOffset'>): void
  /**
   * Records the work of a program durably. Calls must not overlap each other or a truncation.
   * @param sync makes durable what the log has when it is called
   */
  store(changes: OffsetChanges, sync: () => Promise<void>): Promise<void>
  /** Precedes a truncation, so that the gaps of a compaction stay explained after a kill in it. */
  beforeTruncation(offset: bigint): void
  /** Follows a truncation, because a recovery point beyond the log end would exempt new records from recovery. */
  lowerEnd(logEndOffset: bigint): void
  /** The cleaner never works on the active segment, so its offset must not lie inside it. */
  lowerCleanerOffset(): void
  /** Precedes a command's compaction or erasure, so that a kill in it leaves the log start. */
  beforeRewrite(): void
  beforeClose(): void
}

/** The offsets in the checkpoints of a log directory. */
export class RootOffsets implements StoredOffsets {
  readonly #fs: FileSystem
  readonly #root: string
  readonly #log: CheckpointedLog
  readonly #name: string

  constructor(fs: FileSystem, root: string, log: CheckpointedLog) {
    this.#fs = fs
    this.#root = root
    this.#log = log
    this.#name = checkpointedName(basename(log.dir))
  }

  get cleanerOffset(): bigint | undefined {
    return offsetIn(this.#fs, join(this.#root, CLEANER_OFFSET_CHECKPOINT_NAME), this.#name)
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
    const place = { root: this.#root, folder: basename(this.#log.dir) }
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
    if (isCheckpointedFolder(basename(this.#log.dir)))
      updateCheckpoint(this.#fs, join(this.#root, file), this.#name, next)
  }
}

/** The offsets in `kafkats-checkpoint`. Only a program creates that file. */
export class PartitionOffsets implements StoredOffsets {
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

  /** A command removes only whole segments here, whose names give the log start. */
  set({ cleanerOffset }: OwnOffsets): void {
    if (cleanerOffset !== undefined)
      this.#offsets = this.#with({ cleanerOffset, compactedBelow: cleanerOffset })
  }

  async store(changes: OffsetChanges, sync: () => Promise<void>): Promise<void> {
    const log = this.#log
    const offsets = this.#with(changes)
    const bytes = this.#encode(offsets)
    await sync()
    if (log.isOpen) await replaceFileAside(log.fs, this.#path, [bytes], () => log.isOpen)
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

  /** If the batch that confirms the compaction is about to go, the file names only that of the log start. */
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

  /** Replaces the file at once. */
  write(changes: OffsetChanges = {}): void {
    replaceFile(this.#log.fs, this.#path, this.#encode(this.#with(changes)))
  }

  /** A repair may have moved the batches that confirm the offsets. Otherwise the file stays as it is. */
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

  /** The batch at each offset outlasts a truncation above it, and the last batch outlasts a compaction. */
  #encode(offsets: OffsetChanges): Buffer {
    const { logStartOffset, compactedBelow, recoveryPoint } = offsets
    const ends = hasOffsets(offsets) ? [logStartOffset, compactedBelow, this.#log.logEndOffset] : []
    const batches = this.#batchesBefore(ends)
    return encodeOwnCheckpoint({ ...offsets, recoveryPoint, batches })
  }

  /** For each offset, the first batch that reaches the offset before it. */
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
