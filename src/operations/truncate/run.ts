/**
 * The work of the `truncate` command, which removes the end of a log or moves its start.
 * `truncatePartition` hands one function to `runRepair` (operations/repair/run-repair.ts), which runs it
 * twice: in memory, to show the plan and make the backup, and then on the disk. `Log.truncateTo`
 * and `Log.deleteRecords` change the segments, and this file keeps the checkpoints and snapshots
 * consistent with them.
 */
import { basename, join } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError, OffsetOutOfRangeError } from '../../base/errors.ts'
import {
  checkpointedName,
  type ConfigProperties,
  logDirOf,
  endBelow,
  type EpochEntry,
  type FileSystem,
  identifyBatch,
  isCheckpointedDir,
  knownEpochs,
  type Log,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  type Permitted,
  readLogDirState,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  updateCheckpoint,
} from '../../storage/index.ts'
import type { RepairFinding, RepairResult, RepairTarget } from '../repair/result.ts'
import { runRepair, type RepairOptions, type RepairOutcome } from '../repair/run-repair.ts'
import { withWriter } from '../repair/with-writer.ts'
import { targetTiering } from '../repair/tiered.ts'
import type { Tiering } from '../../kafka/internal-topics/placement/tiering.ts'
import { removeLaterSnapshots } from '../repair/metadata-snapshots.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'

/** The point at which a log is to be truncated. */
export type TruncateGoal =
  /** `--to-offset`: the records from this offset on are removed. */
  | { readonly kind: 'to-offset'; readonly offset: bigint }
  /** `--to-epoch`: the records that were written after this leader epoch are removed. */
  | { readonly kind: 'to-epoch'; readonly epoch: number }
  /**
   * `--to-match`: the records from `offset` on are removed, because they diverge from the leader.
   * `offset` is undefined if nothing has diverged.
   */
  | {
      readonly kind: 'to-match'
      readonly offset: bigint | undefined
      /** Sentences about the comparison with the leader, for the result. */
      readonly notes: readonly string[]
      /**
       * The fingerprint of the partition (the names, sizes and times of its files) before the
       * comparison. The truncation is refused if it has changed since.
       */
      readonly fingerprintBefore: string
    }
  /** `--before-offset`: the records below this offset are deleted, and the log starts there. */
  | { readonly kind: 'before-offset'; readonly offset: bigint }

/**
 * The configs that switch retention off while the log start is moved. Only segments below the new
 * start may be removed then, and not those that are too old or exceed the size limit.
 */
export const NO_RETENTION: ConfigProperties = { 'retention.ms': '-1', 'retention.bytes': '-1' }

/**
 * Removes the end of a partition or moves its start, as Kafka's truncateTo and deleteRecords do,
 * and closes the log.
 *
 * Throws OffsetOutOfRangeError for an unknown epoch, and for a start above the high watermark.
 */
export function truncatePartition(
  target: RepairTarget,
  goal: TruncateGoal,
  options: RepairOptions,
): RepairResult {
  const tiering = targetTiering(target, options)
  // The epochs are read first, because opening the log drops the epoch of a leader that wrote
  // nothing.
  const epochs = knownEpochs(options.fs, target.dir)
  const requestedOffset = goal.kind === 'to-epoch' ? undefined : goal.offset
  const truncate = ({ fs, permit }: Permitted): RepairOutcome => {
    const movesStart = goal.kind === 'before-offset'
    const config = movesStart ? { ...options.config, ...NO_RETENTION } : options.config
    return withWriter({ fs, permit }, target, { ...options, config }, (writer) => {
      const { log } = writer
      const { loadFindings: loaded, logStartOffset: logStartOffsetBefore, logEndOffset } = log
      const highWatermark = readLogDirState(fs, log.dir)?.highWatermark
      // The KRaft snapshots of a metadata log go first, because a crash must not leave one beyond
      // the log end.
      const removedSnapshots = removeLaterSnapshots(fs, target, ({ offset, epoch }) =>
        goal.kind === 'to-epoch'
          ? epoch > goal.epoch
          : !movesStart && offset > (requestedOffset ?? MAX_INT64),
      )
      const offset =
        goal.kind === 'to-epoch'
          ? endOfEpoch(log, epochs, goal.epoch)
          : (requestedOffset ?? logEndOffset)
      if (!movesStart) writer.offsets.beforeTruncation(offset)
      const notes = movesStart
        ? moveStart(fs, log, target, offset, writer.logDir)
        : truncateEnd(log, target, offset, tiering, nothingToTruncateNotes(goal, logEndOffset))
      // If the user asked to keep an epoch without records, which opening the log has dropped, it
      // is put back.
      const last = epochs.at(-1)
      if (
        goal.kind === 'to-epoch' &&
        last?.epoch === goal.epoch &&
        last.startOffset === logEndOffset
      ) {
        log.assignEpochStartOffset(last.epoch, logEndOffset)
      }
      if (goal.kind === 'to-match')
        notes.unshift(...goal.notes.map((message) => ({ file: target.displayPath, message })))
      notes.push(...removedSnapshots)
      if (tiering !== undefined)
        notes.push(...remoteConsequences(target, log, tiering, logEndOffset))
      if (writer.logDir !== undefined)
        adjustCheckpoints(fs, writer.logDir, log, {
          isTiered: tiering !== undefined,
          highWatermark,
        })
      writer.offsets.lowerCleanerOffset()
      // The next two values show which losses the user has asked for, so that they need no further
      // consent.
      const firstRemoved = requestedOffset ?? firstRemovedByEpoch(log, logEndOffset)
      const isWanted = !movesStart && coversRecoveryLoss(requestedOffset, log, logEndOffset)
      return {
        logStartOffset: log.logStartOffset,
        logStartOffsetBefore,
        loaded,
        findings: notes,
        isWanted,
        isRequested: ({ from, to }) => (movesStart ? to <= offset : from >= firstRemoved),
        isNeedless:
          removedSnapshots.length === 0 &&
          log.logStartOffset === logStartOffsetBefore &&
          log.logEndOffset === logEndOffset,
      }
    })
  }
  const work = { command: 'truncate', plan: truncate, act: truncate }
  return runRepair(
    target,
    options,
    goal.kind === 'to-match'
      ? { ...work, fingerprintBefore: goal.fingerprintBefore, isOfFollower: true }
      : work,
  )
}

/** Returns the messages for the result if the log already ends at or before the goal. */
function nothingToTruncateNotes(goal: TruncateGoal, endOffset: bigint): readonly string[] {
  // The goal `to-match` brings its own notes.
  if (goal.kind === 'to-match') return []
  const note = nothingToTruncate(endOffset)
  if (goal.kind !== 'to-epoch') return [note]
  return [
    `${note}; a replica may have diverged within that epoch, and --to-match LEADER removes what its leader does not have`,
  ]
}

function nothingToTruncate(endOffset: bigint): string {
  return `the log ends at ${endOffset}, so there is nothing to truncate`
}

/**
 * Returns the first offset that `--to-epoch` asked to remove, given the truncated log and its end
 * after recovery. If the log ends within the epoch, no offset was asked for and the result is the
 * largest int64, because the epoch may have continued in lost records.
 */
function firstRemovedByEpoch(log: Log, recoveredEnd: bigint): bigint {
  return log.logEndOffset < recoveredEnd ? log.logEndOffset : MAX_INT64
}

/**
 * Whether the truncation would also have removed everything that recovery removed when the log was
 * opened. `requestedOffset` is undefined for `--to-epoch`.
 */
function coversRecoveryLoss(
  requestedOffset: bigint | undefined,
  log: Log,
  recoveredEnd: bigint,
): boolean {
  // An epoch may extend beyond the damage, unless a later one begins before it, in which case the
  // truncation has shortened the log.
  return requestedOffset === undefined
    ? log.logEndOffset < recoveredEnd
    : requestedOffset <= recoveredEnd
}

/**
 * Removes the records from `offset` on from an open log, and returns findings if the log then ends
 * elsewhere. Throws OffsetOutOfRangeError if the offset is in remote storage.
 * @param ifIdle the messages to return if the log already ends at or before the offset
 */
export function truncateEnd(
  log: Log,
  target: RepairTarget,
  offset: bigint,
  tiering: Tiering | undefined,
  ifIdle: readonly string[] = [nothingToTruncate(log.logEndOffset)],
): RepairFinding[] {
  const end = log.logEndOffset
  if (tiering !== undefined && offset < tiering.localLogStartOffset) {
    throw new OffsetOutOfRangeError(
      `the log was not truncated to offset ${offset}, because it has tiered storage, and only the offsets from ${tiering.localLogStartOffset} on are on this disk`,
      {
        file: target.displayPath,
        offset,
        hint: `--to-offset ${tiering.localLogStartOffset} removes all local records`,
      },
    )
  }
  if (offset >= end) {
    log.truncateTo(offset)
    return ifIdle.map((message) => ({ file: target.displayPath, message }))
  }
  const segment = log.segments.findLast(({ baseOffset }) => baseOffset <= offset)
  const next = segment?.translateOffsetAsKafka(offset)
  const batchEnd = segment === undefined ? offset : endBelow(segment, offset)
  const start = lowest(offset, log.logStartOffset)
  // The log is emptied if all records that would remain were deleted before. A broker removes a log
  // that ends before its start, so a kill must not leave one.
  if (batchEnd < start || losesOwnStart(log, start, offset)) {
    log.truncateFullyAndStartAt(start)
    return []
  }
  // The log is truncated at the end of a batch, because after a kill a producer snapshot at an
  // offset that no batch reaches would look like a lost log end.
  log.truncateTo(batchEnd)
  const actualEnd = log.segments.at(-1)?.readNextOffset() ?? offset
  if (actualEnd >= offset) return []
  // Kafka's truncateTo would report the requested offset as the log end, until the next start finds
  // the real one. The second call sets the real end at once.
  log.truncateTo(actualEnd)
  const why =
    next !== undefined && next.baseOffset < offset
      ? `the batch that contains offset ${offset} is removed as a whole`
      : `compaction or an erasure has left no record between there and ${offset}`
  return [
    {
      file: target.displayPath,
      message: `the log ends at ${actualEnd}, because ${why}`,
    },
  ]
}

/**
 * Whether the truncation removes the batch that confirms the stored start of a log outside a log
 * directory. That start would then be ignored, and the deleted records before it would be readable
 * again.
 */
function losesOwnStart(log: Log, start: bigint, offset: bigint): boolean {
  const { fs, dir, segments } = log
  if (start <= (segments[0]?.baseOffset ?? 0n) || logDirOf(fs, dir) !== undefined) return false
  const batch = identifyBatch(log, start - 1n)
  return batch !== undefined && batch.lastOffset >= offset
}

/**
 * Returns a finding that says what the truncation of a tiered log means for its remote segments.
 */
function remoteConsequences(
  { displayPath: file }: RepairTarget,
  { logStartOffset, logEndOffset }: Log,
  before: Tiering,
  endBefore: bigint,
): RepairFinding[] {
  if (logStartOffset > before.logStartOffset) {
    const message = `it has tiered storage: a broker that leads it deletes the remote segments below offset ${logStartOffset}, and "kafkats restore" cannot bring those back`
    return [{ file, message }]
  }
  const message = `it has tiered storage: remote segments may still hold records from offset ${logEndOffset} on`
  return logEndOffset < endBefore ? [{ file, message }] : []
}

/**
 * Returns the offset at which a leader epoch ends. Throws OffsetOutOfRangeError if the epoch is
 * later than all known ones.
 * @param checkpointed the epochs in the checkpoint before the log was opened, which may include a
 * last one without records
 */
export function endOfEpoch(log: Log, checkpointed: readonly EpochEntry[], epoch: number): bigint {
  const { entries: used, latestEpoch: latestUsed = -1 } = log.leaderEpochs
  const entries = [...used, ...checkpointed.filter((entry) => entry.epoch > latestUsed)]
  const latestEpoch = entries.at(-1)?.epoch
  if (epoch < 0) throw new InvalidArgumentError(`${epoch} is not a leader epoch`)
  const found = log.endOffsetForEpoch(epoch)
  if (found !== undefined) return found.endOffset
  if (latestEpoch !== undefined && epoch <= latestEpoch) return log.logEndOffset
  throw new OffsetOutOfRangeError(
    latestEpoch === undefined
      ? 'no leader epoch is known here'
      : `leader epoch ${epoch} is not known: the latest one is ${latestEpoch}`,
    {
      file: log.dir,
      hint:
        entries.length === 0
          ? 'name an offset with --to-offset'
          : `epochs here: ${entries.map((entry) => entry.epoch).join(', ')}`,
    },
  )
}

/**
 * Moves the log start to `offset`, and returns a finding if it stays or ends up elsewhere. `logDir`
 * is undefined for a partition outside a log directory.
 */
function moveStart(
  fs: FileSystem,
  log: Log,
  target: RepairTarget,
  offset: bigint,
  logDir: string | undefined,
): RepairFinding[] {
  const replicated = logDir === undefined ? undefined : readLogDirState(fs, log.dir)?.highWatermark
  log.updateHighWatermark(replicated ?? log.logEndOffset)
  const isMetadata = basename(log.dir) === METADATA_DIR_NAME
  if (logDir !== undefined && !isMetadata) {
    if (log.deleteRecords(offset)) return []
    return [
      { file: target.displayPath, message: `the log already starts at ${log.logStartOffset}` },
    ]
  }
  // `deleteRecords` is called for its error: it refuses an offset beyond the log end.
  if (offset > log.logEndOffset) log.deleteRecords(offset)
  // Outside a log directory, and for the metadata log, a log start inside a segment is not stored
  // anywhere. Only whole segments are deleted there.
  const bases = log.segments.map(({ baseOffset }) => baseOffset)
  const start = bases.findLast((base) => base <= offset) ?? log.logStartOffset
  log.deleteRecords(start)
  log.deleteOldSegments()
  if (log.logStartOffset >= offset) return []
  return [
    {
      file: target.displayPath,
      message: `the log starts at ${log.logStartOffset}, in the segment that contains offset ${offset}, because ${isMetadata ? 'the metadata log cannot' : 'only a log directory and deleteRecords of openLog can'} record a later start offset`,
    },
  ]
}

/**
 * Updates the log start offset and the high watermark in the checkpoints of the log directory, so
 * that they do not contradict what is left of the partition. `highWatermark` is the value from
 * before the truncation, which may have lowered it too far.
 */
function adjustCheckpoints(
  fs: FileSystem,
  logDir: string,
  log: Log,
  {
    isTiered,
    highWatermark,
  }: { readonly isTiered: boolean; readonly highWatermark: bigint | undefined },
): void {
  if (!isCheckpointedDir(basename(log.dir))) return
  const name = checkpointedName(basename(log.dir))
  const first = log.segments.at(0)?.baseOffset ?? 0n
  // As in a broker, a log has an entry only if it is tiered or starts above the base offset of its
  // first segment. An old entry above the log end would make a broker delete the log.
  updateCheckpoint(fs, join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME), name, () =>
    isTiered || log.logStartOffset > first ? log.logStartOffset : undefined,
  )
  updateCheckpoint(fs, join(logDir, REPLICATION_OFFSET_CHECKPOINT_NAME), name, () =>
    highWatermark !== undefined && highWatermark > log.logEndOffset
      ? log.logEndOffset
      : highWatermark,
  )
}
