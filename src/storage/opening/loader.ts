import { basename } from 'node:path'
import {
  CorruptIndexError,
  InvalidOffsetError,
  LossNotAcceptedError,
  OffsetOverflowError,
  StorageIoError,
} from '../../base/errors.ts'
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  KRAFT_SNAPSHOT_SUFFIX,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  SWAP_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX,
  logFileName,
  offsetIndexFileName,
  offsetOfFileName,
  offsetsOfFiles,
  timeIndexFileName,
} from '../files/names.ts'
import { entriesOf } from '../files/file-operations.ts'
import { pathIn } from '../files/path-in.ts'
import type { LeaderEpochs } from '../checkpoints/leader-epochs.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import { foreignNameError, isRegular } from './foreign-names.ts'
import type { LoadFinding, Permit } from './permit.ts'
import { rebuildProducerState } from './producer-state-loader.ts'
import { deleteSegments, splitOverflowedSegment } from '../segments/segment-operations.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { LogSegment, type SegmentContext } from '../segments/segment.ts'
import type { LogSegments } from '../segments/segments.ts'
import { finishedSwaps, offsetsOfSwaps } from './swap-files.ts'
import type { SyncedPart, UnreadableEnd } from '../segments/recovery.ts'

export interface LoadParams {
  readonly context: SegmentContext
  readonly segments: LogSegments
  readonly leaderEpochs: LeaderEpochs
  readonly producerState: ProducerState
  /** Makes the temporary producer states into which recovery replays segments. */
  readonly newProducerState: (before: ProducerState | undefined) => ProducerState
  readonly hadCleanShutdown: boolean
  /** The stored log start offset, or 0 if none is known. */
  readonly logStartOffsetCheckpoint: bigint
  /** Whether the log may start below its first segment. See `LogOptions.isTiered`. */
  readonly isTiered?: boolean | undefined
  /**
   * The offsets of the indexes and snapshots that stay without their segment, as the proof of its
   * loss. See `LogOptions.keptProof`.
   */
  readonly keptProof?: readonly bigint[] | undefined
  /** The stored recovery point, or 0 if none is known. */
  readonly recoveryPointCheckpoint: bigint
  /** The durable start of the recovery point's segment, which recovery skips. */
  readonly syncedPart?: SyncedPart | undefined
  /** A damaged end that recovery must truncate too, although Kafka's recovery would keep it. */
  readonly unreadableEnd?: UnreadableEnd | undefined
  /**
   * The truncations and removals of segments that the loader may make (storage/opening/permit.ts).
   */
  readonly permit: Permit
}

export interface LoadedOffsets {
  readonly logStartOffset: bigint
  readonly recoveryPoint: bigint
  readonly logEndOffset: bigint
  readonly findings: readonly LoadFinding[]
}

/**
 * Opens the segments of a partition directory, and finishes or undoes an interrupted compaction or
 * deletion. After an unclean stop it checks and repairs everything from the recovery point on. It
 * reports each change as a finding, and takes no bytes from the log that its permit does not allow.
 *
 * Kafka: storage/internals/log/LogLoader.java
 */
export class LogLoader {
  readonly #params: LoadParams
  readonly #findings: LoadFinding[] = []
  /** The segment that is being checked or recovered, and is not among the loaded segments yet. */
  #loading: LogSegment | undefined
  readonly #recovered = new Set<LogSegment>()
  /**
   * The producer state of the segment that was recovered last, which the next recovery continues
   * from. It is reset when anything else removes a snapshot.
   */
  #replayed: ProducerState | undefined
  /**
   * The postponed renames that put rebuilt offset indexes in place. They wait until
   * `leader-epoch-checkpoint` has the epochs of their segments.
   */
  readonly #renames: (() => void)[] = []

  constructor(params: LoadParams) {
    this.#params = params
  }

  /**
   * Loads the log. It throws where Kafka's loader would fail too, as for a violated open
   * transaction, a file that is too large, or a full disk.
   */
  *load(): Steps<LoadedOffsets> {
    const { context, segments, leaderEpochs, producerState, hadCleanShutdown } = this.#params
    const foreign = foreignNameError(context.fs, context.dir)
    if (foreign !== undefined) throw foreign
    this.#finishSwap(this.#removeTemporaryFiles())
    yield* this.#retryOnOffsetOverflow(() => {
      for (const segment of segments.all) segment.close()
      segments.clear()
      return this.#loadSegmentFiles()
    })
    const { recoveryPoint, nextOffset } = yield* this.#retryOnOffsetOverflow(() =>
      this.#recoverLog(),
    )
    this.#replayed = undefined
    const active = segments.last
    if (active === undefined)
      throw new StorageIoError('no segment was loaded', { file: context.dir })
    active.reserveIndexes()
    leaderEpochs.truncateFromEnd(nextOffset)
    const { logStartOffsetCheckpoint, isTiered = false } = this.#params
    const firstBase = segments.first?.baseOffset ?? 0n
    const logStartOffset =
      isTiered || logStartOffsetCheckpoint > firstBase ? logStartOffsetCheckpoint : firstBase
    leaderEpochs.truncateFromStart(logStartOffsetCheckpoint)
    const kept = this.#params.keptProof?.filter((offset) => offset < active.baseOffset) ?? []
    producerState.removeStraySnapshots([...segments.baseOffsets, ...kept])
    yield* rebuildProducerState({
      producerState,
      segments,
      logStartOffset,
      lastOffset: nextOffset,
      reloadFromCleanShutdown: hadCleanShutdown,
    })
    return { logStartOffset, recoveryPoint, logEndOffset: nextOffset, findings: this.#findings }
  }

  #report(path: string, message: string, bytes?: number): void {
    this.#findings.push({ file: path, message, ...(bytes !== undefined && { bytes }) })
  }

  /**
   * Records that bytes are about to be taken from the log. Throws LossNotAcceptedError unless the
   * permit allows it.
   * @param position the byte at which the segment is truncated, or undefined if all of it goes
   */
  #reportLoss(path: string, message: string, bytes: number, position?: number): void {
    const cut = position === undefined ? {} : { position }
    const finding: LoadFinding = { file: path, message, ...cut, bytes, isLoss: true }
    if (!this.#params.permit.allows(finding)) {
      throw new LossNotAcceptedError(`${path} was damaged since it was checked: ${message}`, {
        file: path,
        ...cut,
        hint: 'open the log again, or restart the broker, which then recovers it and keeps a backup of what it truncates',
      })
    }
    this.#findings.push(finding)
  }

  #remove(name: string, why: string): void {
    const { fs, dir } = this.#params.context
    const path = pathIn(dir, name)
    const size = fs.stat(path)?.size ?? 0
    fs.remove(path)
    this.#report(path, why, size)
  }

  /**
   * Returns the sorted names of the log's regular files that are in the directory now, and end in
   * one of `suffixes`.
   */
  #files(suffixes: readonly string[] = ['']): readonly string[] {
    const { fs, dir } = this.#params.context
    const entries = entriesOf(fs, dir)
    return [...entries.keys()]
      .filter((name) => suffixes.some((suffix) => name.endsWith(suffix)))
      .filter((name) => offsetOfFileName(name) !== undefined || name.endsWith(DELETED_SUFFIX))
      .filter((name) => entries.get(name) === 'file' || isRegular(fs, pathIn(dir, name)))
  }

  /**
   * Removes the `.deleted` files and the output of unfinished compactions. Returns the names of the
   * `.swap` files whose compaction has finished.
   */
  #removeTemporaryFiles(): readonly string[] {
    const names = this.#files([DELETED_SUFFIX, CLEANED_SUFFIX, SWAP_SUFFIX])
    this.#removeIndexesOfDeleted(names)
    for (const name of names) {
      if (name.endsWith(DELETED_SUFFIX) && !name.endsWith(KRAFT_SNAPSHOT_SUFFIX + DELETED_SUFFIX)) {
        this.#remove(name, 'it was already deleted from the log')
      }
    }
    const finished = finishedSwaps(names)
    const isFinished = new Set(finished)
    for (const suffix of [SWAP_SUFFIX, CLEANED_SUFFIX]) {
      for (const name of names) {
        if (!name.endsWith(suffix) || isFinished.has(name)) continue
        this.#remove(name, 'its compaction did not finish')
      }
    }
    return finished
  }

  /**
   * Removes the offset indexes of segments that were renamed to `.deleted`. They must go first:
   * after a crash, an index without any log file would look like the proof of a lost segment.
   */
  #removeIndexesOfDeleted(names: readonly string[]): void {
    const { fs, dir } = this.#params.context
    const has = (name: string): boolean => fs.exists(pathIn(dir, name))
    for (const base of offsetsOfFiles(names, LOG_SUFFIX + DELETED_SUFFIX)) {
      const index = offsetIndexFileName(base)
      if (has(index) && !has(logFileName(base)) && !has(logFileName(base, SWAP_SUFFIX)))
        this.#remove(index, 'it has no log file')
    }
  }

  /** Completes an interrupted swap: the compacted files replace their sources. */
  #finishSwap(swapFiles: readonly string[]): void {
    if (swapFiles.length === 0) return
    const { context } = this.#params
    const replaced = offsetsOfSwaps(context, swapFiles)
    if (replaced !== undefined) {
      for (const name of this.#files()) {
        if (name.endsWith(SWAP_SUFFIX)) continue
        const offset = offsetOfFileName(name)
        if (offset !== undefined && offset >= replaced.from && offset < replaced.to) {
          this.#remove(name, 'it is replaced by its compacted version')
        }
      }
    }
    for (const name of this.#files([SWAP_SUFFIX])) {
      const path = pathIn(context.dir, name)
      context.fs.rename(path, path.slice(0, -SWAP_SUFFIX.length))
      this.#report(path, 'its compaction was finished by renaming it')
    }
  }

  /**
   * Runs `work`. If a segment has offsets too far from its base offset for the indexes, it splits
   * that segment, as Kafka does, and runs `work` again.
   */
  *#retryOnOffsetOverflow<T>(work: () => Steps<T>): Steps<T> {
    for (;;) {
      try {
        return yield* this.#thenWriteEpochs(work())
      } catch (error) {
        if (!(error instanceof OffsetOverflowError) || error.file === undefined) throw error
        const { segments, context, producerState } = this.#params
        const segment = segments.all.find(({ logPath }) => logPath === error.file) ?? this.#loading
        // A wrong offset in the middle of a segment is damage, and splitting would spread it: Kafka fails here, too.
        if (segment?.logPath !== error.file || !segment.hasOverflow()) throw error
        const path = segment.logPath
        const created = splitOverflowedSegment(context, segments, segment, producerState)
        this.#replayed = undefined
        const cuts = created
          .map(({ baseOffset }) => baseOffset)
          .filter((base) => base > segment.baseOffset)
        this.#report(
          path,
          `its offsets are too far apart: it was split at offset ${cuts.join(' and ')}`,
        )
      }
    }
  }

  /**
   * Runs `work`, and then writes the leader epochs and makes the postponed renames. Kafka rewrites
   * the file for each epoch that recovery finds, and here it is written once. After a crash before
   * that, the same segments are recovered again: the recovery point has not risen, and the offset
   * indexes are still missing.
   */
  *#thenWriteEpochs<T>(work: Steps<T>): Steps<T> {
    const finish = (): void => {
      this.#params.leaderEpochs.catchUp()
      for (const rename of this.#renames.splice(0)) rename()
    }
    let result: T
    try {
      result = yield* work
    } catch (error) {
      if (!(error instanceof StorageIoError)) finish()
      throw error
    }
    finish()
    return result
  }

  /**
   * Opens all segments, removes the indexes that have no segment, and recovers each segment whose
   * indexes are missing or damaged.
   */
  *#loadSegmentFiles(): Steps<void> {
    const { context, segments } = this.#params
    const { fs, dir } = context
    for (const name of this.#files()) {
      const baseOffset = offsetOfFileName(name)
      if (baseOffset === undefined) continue
      if (
        [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX].some((s) => name.endsWith(s))
      ) {
        const isKept = this.#params.keptProof?.includes(baseOffset) === true
        if (!isKept && !fs.exists(pathIn(dir, logFileName(baseOffset)))) {
          this.#remove(name, 'it has no log file')
        }
      } else if (name.endsWith(LOG_SUFFIX)) {
        const timeIndexIsNew = !fs.exists(pathIn(dir, timeIndexFileName(baseOffset)))
        const segment = LogSegment.open(context, baseOffset)
        this.#loading = segment
        try {
          segment.sanityCheck(timeIndexIsNew)
        } catch (error) {
          if (!(error instanceof CorruptIndexError)) throw error
          this.#report(
            error.file ?? segment.logPath,
            `${error.message}: its segment was checked and its indexes were rebuilt`,
          )
          yield* segment.rebuildAtomically(this.#recoverSegment(segment), (rename) => {
            if (this.#params.leaderEpochs.isFileBehind) this.#renames.push(rename)
            else rename()
          })
        }
        segments.add(segment)
        this.#loading = undefined
        yield
      }
    }
  }

  /**
   * Checks the batches of a segment, rebuilds its indexes, and truncates it at the first damage.
   * @param beforeCut is called first if the segment has to be truncated
   * @returns the number of bytes that were truncated
   */
  *#recoverSegment(
    segment: LogSegment,
    beforeCut: () => void = () => undefined,
    synced?: SyncedPart,
  ): Steps<number> {
    const { segments, leaderEpochs, logStartOffsetCheckpoint, newProducerState } = this.#params
    const producerState = newProducerState(this.#replayed)
    this.#replayed = producerState
    if (synced !== undefined) producerState.updateMapEndOffset(synced.endOffset)
    yield* rebuildProducerState({
      producerState,
      segments,
      logStartOffset: logStartOffsetCheckpoint,
      lastOffset: synced?.endOffset ?? segment.baseOffset,
      reloadFromCleanShutdown: false,
    })
    if (this.#skipsSecondRecovery(segment, producerState)) {
      yield* producerState.takeSnapshotInSteps()
      return 0
    }
    const { unreadableEnd } = this.#params
    const truncated = yield* segment.recoverAfter(synced, {
      producerState,
      leaderEpochs,
      unreadableEnd: unreadableEnd?.segment === segment.baseOffset ? unreadableEnd : undefined,
      beforeCut: (bytes, reason) => {
        const position = segment.file.size() - bytes
        this.#reportLoss(
          segment.logPath,
          `truncated at byte ${position}: ${reason}`,
          bytes,
          position,
        )
        beforeCut()
      },
    })
    yield* producerState.takeSnapshotInSteps()
    this.#recovered.add(segment)
    return truncated
  }

  /**
   * Whether a segment was already recovered while it was loaded, and a second recovery would change
   * nothing. If so, it only advances `producerState` to the segment's end offset.
   */
  #skipsSecondRecovery(segment: LogSegment, producerState: ProducerState): boolean {
    if (!this.#recovered.has(segment)) return false
    const { context, leaderEpochs } = this.#params
    // The cache knows a segment as plain if it is intact and has no producer ids. None of its
    // leader epochs may be new either.
    const plain = context.verifiedLogs?.plain(segment.logPath, segment.size)
    if (plain === undefined || plain.latestEpoch > (leaderEpochs.latestEpoch ?? -1)) return false
    if (plain.endOffset !== undefined) producerState.updateMapEndOffset(plain.endOffset)
    return true
  }

  /**
   * Recovers the unflushed segments after an unclean stop, makes sure that the log has a segment,
   * and returns its new recovery point and its end offset.
   */
  *#recoverLog(): Steps<{ readonly recoveryPoint: bigint; readonly nextOffset: bigint }> {
    const params = this.#params
    const { segments, context, hadCleanShutdown, recoveryPointCheckpoint } = params
    if (!hadCleanShutdown) yield* this.#recoverUnflushed()
    const logEndOffset = this.#deleteAllIfLogStartIsAbove()
    if (segments.isEmpty) {
      segments.add(
        LogSegment.open(context, params.logStartOffsetCheckpoint, {
          preallocate: context.config.preallocate,
        }),
      )
    }
    const nextOffset = logEndOffset ?? segments.last?.readNextOffset() ?? 0n
    if (hadCleanShutdown && logEndOffset !== undefined) {
      return { recoveryPoint: logEndOffset, nextOffset }
    }
    return {
      recoveryPoint: recoveryPointCheckpoint < nextOffset ? recoveryPointCheckpoint : nextOffset,
      nextOffset,
    }
  }

  /**
   * Recovers the segments from the recovery point on. The first one that is truncated becomes the
   * last of the log.
   */
  *#recoverUnflushed(): Steps<void> {
    const { segments, producerState, recoveryPointCheckpoint } = this.#params
    const unflushed = [...segments.range(recoveryPointCheckpoint)]
    let deleted: readonly LogSegment[] = []
    for (const [index, segment] of unflushed.entries()) {
      // The following segments are deleted before this one is truncated. After a crash in the other
      // order, the next recovery would find nothing wrong here, and keep them.
      const deleteFollowing = (): void => {
        deleted = unflushed.slice(index + 1)
        this.#deleteSegments(
          deleted,
          'it follows a truncated segment, so its offsets would not continue the log',
        )
      }
      let truncated: number
      try {
        truncated = yield* this.#recoverSegment(
          segment,
          deleteFollowing,
          this.#syncedPartOf(segment),
        )
      } catch (error) {
        // Other errors, such as a full disk, are no reason to empty a segment.
        if (!(error instanceof InvalidOffsetError)) throw error
        segment.unshare()
        this.#reportLoss(segment.logPath, `emptied: ${error.message}`, segment.size)
        deleteFollowing()
        truncated = segment.truncateTo(segment.baseOffset)
      }
      // The snapshots of the deleted segments are removed only after this segment's own snapshot
      // was taken. That one may have the same offset, and Kafka then removes it too.
      for (const { baseOffset } of deleted) producerState.removeSnapshotOf(baseOffset)
      if (deleted.length > 0) this.#replayed = undefined
      if (truncated > 0) return
      yield
    }
  }

  /**
   * Returns the synced part if it belongs to this segment and is still valid. A swap or a rebuild
   * during this load may have replaced the files that the caller has checked.
   */
  #syncedPartOf({ baseOffset }: LogSegment): SyncedPart | undefined {
    const { syncedPart } = this.#params
    if (syncedPart?.segment !== baseOffset) return undefined
    const isChanged = this.#findings.some(
      ({ file }) => offsetOfFileName(basename(file)) === baseOffset,
    )
    return isChanged ? undefined : syncedPart
  }

  #deleteSegments(doomed: readonly LogSegment[], why: string): void {
    if (doomed.length === 0) return
    const { segments, context } = this.#params
    for (const segment of doomed) this.#reportLoss(segment.logPath, why, segment.size)
    // The last segment is deleted first, so that an interruption leaves no hole in the log.
    deleteSegments(segments, [...doomed].reverse())
    context.fs.syncDirectory(context.dir)
  }

  /**
   * Deletes all segments if the log ends below its stored start. Returns the log end offset, or
   * undefined if no segment is left.
   */
  #deleteAllIfLogStartIsAbove(): bigint | undefined {
    const { segments, leaderEpochs, producerState, logStartOffsetCheckpoint } = this.#params
    const logEndOffset = segments.last?.readNextOffset()
    if (logEndOffset === undefined) return undefined
    if (logEndOffset >= logStartOffsetCheckpoint) return logEndOffset
    this.#deleteSegments(
      [...segments.all],
      `the log ends at ${logEndOffset}, below its start ${logStartOffsetCheckpoint}`,
    )
    leaderEpochs.clear()
    producerState.truncateFullyAndStartAt(logStartOffsetCheckpoint)
    return undefined
  }
}
