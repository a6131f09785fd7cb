/**
 * The work of the `reindex` command, which rebuilds the side files of a partition (its indexes,
 * snapshots and checkpoints) and never changes a `.log` file. It removes the derived files, that is
 * the indexes and producer snapshots, in an in-memory overlay of the disk, and lets recovery build
 * them there. The files that differ are then written to the disk.
 */
import { closeAfter } from '../../base/close-after.ts'
import { remedyFor, directRemedyFor, salvageHint } from '../../sources/start-checks/remedy.ts'
import { WriterLosses } from '../../sources/losses/writer-losses.ts'
import { isLoadRefusal, RepairRefusedError } from '../../sources/start-checks/refusal.ts'
import { tryLoading } from '../../sources/start-checks/load-trial.ts'
import { WITHOUT_LOG_START } from '../../sources/finding.ts'
import { basename, dirname, join } from 'node:path'
import {
  CorruptCheckpointError,
  CorruptSnapshotError,
  InvalidRecordError,
  type KafkatsError,
} from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import {
  backupDirIn,
  consentHintOfRecover,
  corruptionOf,
  logDirOf,
  type FileChange,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  limitPermissions,
  Log,
  LOG_SUFFIX,
  makeDurableDirectory,
  offsetOfFileName,
  OverlayFileSystem,
  parseFileName,
  type Permitted,
  type ProducerSnapshotEntry,
  readLogDirState,
  readSnapshotFile,
  readStoredStart,
  replaceFile,
  LogDirSession,
  segmentBases,
  SNAPSHOT_SUFFIX,
  snapshotFileName,
  traceTransactions,
  TXN_INDEX_SUFFIX,
  type VerifiedLogs,
} from '../../storage/index.ts'
import { noTopicIdHint } from '../../sources/locate/partition/topic-ids.ts'
import { throwIfNewerBatch } from '../../sources/start-checks/newer-kafka.ts'
import { type IdentitySources, rebuildMetaProperties } from './meta-properties.ts'
import {
  displayPathOfFile,
  type RepairFinding,
  type RepairResult,
  type RepairTarget,
} from '../repair/result.ts'
import {
  runPartitionChange,
  runRepair,
  type RepairOptions,
  type RepairOutcome,
  type RepairWork,
} from '../repair/run-repair.ts'
import {
  missingTopicId,
  rebuildEpochs,
  rebuildPartitionMetadata,
  rebuildLogDirCheckpoints,
  type RebuiltSideFiles,
  type TopicIdSources,
} from '../repair/side-files.ts'
import type { SideRepairKind } from '../repair/side-plan.ts'
import { needsThreads, ChecksumThreads } from '../repair/checksum-threads.ts'
import { opensAsTiered } from '../repair/tiered.ts'
import { ValidFiles } from '../repair/valid-files.ts'
import { withLocks } from '../repair/locks.ts'
import { advice, adviceOf, kafkats } from '../../base/text/advice.ts'

/** The options of {@link reindexPartition}. */
export interface ReindexOptions extends RepairOptions, IdentitySources, TopicIdSources {
  /**
   * Whether the user named the log directory, and not only the partition. The files of the log
   * directory are then rebuilt even if the partition is refused.
   */
  readonly isLogDirNamed?: boolean | undefined
}

type IsValid = NonNullable<RepairWork['isRoutine']>

/** The kinds of file that can be derived from the batches alone. */
const DERIVED_KINDS = ['offset-index', 'time-index', 'txn-index', 'snapshot']
const NEVER_MS = 2n ** 62n
const PRODUCER_EXPIRATION_MS = 86_400_000n
const MAX_DERIVED_BYTES = 0x7fff_ffff

/**
 * The reindexing of a partition in the form that can be planned ahead, when a command reindexes
 * many (operations/repair/side-plan.ts).
 */
export const REINDEXING: SideRepairKind<ReindexOptions> = {
  name: 'reindex',
  // A plan must not write, but with `isLogDirNamed` a refusal changes the files of the log
  // directory at once.
  repair: (target, options) => reindexPartition(target, { ...options, isLogDirNamed: false }),
  needsWholeRepair: ({ dir }, { fs }) =>
    needsThreads(dir, { fs, recoveryPoint: 0n, withoutIndexes: true }),
}

/**
 * Rebuilds the indexes and producer snapshots from the segments, as recovery would if there were
 * none, and replaces each file that differs as a whole. The change of a valid file is marked as
 * routine, which means that it is no sign of damage. The leader epochs, the topic id,
 * `meta.properties` and the checkpoints of the log directory are rebuilt only if they are lost or
 * unusable. No other file is touched.
 *
 * A snapshot that does not contradict the log stays. It may have forgotten producers that have
 * expired, and may know of batches that compaction or retention has removed since.
 *
 * If recovery would have to truncate or change a segment, or the log has lost offsets, only those
 * lost or unusable files are rebuilt, because recovery cannot begin without them. If there are
 * none, it throws RepairRefusedError. Nothing is changed then, except for the files of a log
 * directory that the user named.
 */
export function reindexPartition(target: RepairTarget, options: ReindexOptions): RepairResult {
  let rebuilt: OverlayFileSystem | undefined
  let isLogWhole = true
  const sideFiles: RebuiltSideFiles = new Map()
  const threads = ChecksumThreads.start(target.dir, {
    fs: options.fs,
    threads: options.threads,
    recoveryPoint: 0n,
    withoutIndexes: true,
  })
  const { verifiedLogs } = threads
  const validFiles = new ValidFiles()
  const isValid: IsValid = (change, context) =>
    isDerived(basename(change.path)) && validFiles.has(change, context)
  try {
    return runRepair(target, options, {
      command: 'reindex',
      losses: 'own',
      concerns: ({ path }) => (isLogWhole && isDerived(basename(path))) || sideFiles.has(path),
      plan: (trial) => {
        rebuilt = trial.fs
        try {
          const outcome = rebuild(target, trial, { ...options, verifiedLogs, sideFiles, isValid })
          isLogWhole = outcome.isLogWhole
          return outcome
        } catch (error) {
          throwIfNewerBatch(error, target.node)
          throw isLoadRefusal(error) ? refusalOf(options.fs, target, error) : error
        }
      },
      act: ({ fs }, changes) => {
        if (rebuilt !== undefined) replaceDerived(target, fs, changes, rebuilt, options)
      },
      // The syncs may be deferred, because after a power loss each file is either the old one or
      // the new one.
      defers: () => 'syncs',
      isRoutine: isValid,
      verifiedLogs,
    })
  } catch (error) {
    const isLogDir = options.isLogDirNamed === true && error instanceof RepairRefusedError
    throw isLogDir ? rebuildLogDirFilesOnly(target, options, error) : error
  } finally {
    threads.close()
  }
}

/**
 * Rebuilds the files of the log directory for a partition that was refused.
 * @returns the refusal, reworded to name the files that were rebuilt
 */
function rebuildLogDirFilesOnly(
  target: RepairTarget,
  options: ReindexOptions,
  refusal: RepairRefusedError,
): RepairRefusedError {
  const { fs, dryRun } = options
  const logDir = logDirOf(fs, target.dir)
  if (logDir === undefined) return refusal
  LogDirSession.refuseBroker(fs, logDir, options)
  const overlay = new OverlayFileSystem(fs)
  const rebuilt: RebuiltSideFiles = new Map()
  rebuildLogDirCheckpoints(target, overlay, rebuilt)
  rebuildMetaProperties(target, overlay, rebuilt, options)
  if (rebuilt.size === 0) return refusal
  const changes = overlay.changes().filter(({ path }) => rebuilt.has(path))
  const replace = (): void => replaceDerived(target, fs, changes, overlay, options)
  if (!dryRun) runPartitionChange(target, options, 'nothing', replace)
  const names = changes.map(({ path }) => basename(path)).join(' and ')
  const were = changes.length === 1 ? 'was' : 'were'
  return new RepairRefusedError(
    `${target.displayPath} cannot be indexed as it is, so only ${names} ${dryRun ? 'would be' : were} rebuilt`,
    refusal.reason,
    adviceOf(refusal) ?? '',
  )
}

function changedLogIn(overlay: OverlayFileSystem): FileChange | undefined {
  return overlay.changes().find(({ path }) => path.endsWith(LOG_SUFFIX))
}

function isDerived(name: string): boolean {
  const parsed = parseFileName(name)
  return parsed !== undefined && parsed.suffix === '' && DERIVED_KINDS.includes(parsed.kind)
}

/**
 * Rebuilds the side files in the overlay, and returns the findings. `isLogWhole` is false if the
 * log is damaged, in which case only the files in `sideFiles` may be written to the disk.
 */
function rebuild(
  target: RepairTarget,
  { fs: overlay, permit }: Permitted<OverlayFileSystem>,
  options: ReindexOptions & {
    readonly verifiedLogs: VerifiedLogs
    readonly sideFiles: RebuiltSideFiles
    readonly isValid: IsValid
  },
): RepairOutcome & { readonly isLogWhole: boolean } {
  const { dir } = target
  const { verifiedLogs, sideFiles } = options
  const logDir = logDirOf(overlay, dir)
  if (logDir !== undefined) LogDirSession.refuseBroker(overlay, logDir, options)
  rebuildLogDirCheckpoints(target, overlay, sideFiles)
  rebuildMetaProperties(target, overlay, sideFiles, options)
  const damage = rebuildPartitionMetadata(target, overlay, sideFiles, options)
  if (damage !== undefined) throw noTopicIdError(target, damage)
  const missingTopicIdFinding = missingTopicId(target, overlay, options)
  const unrepairedFindings = missingTopicIdFinding === undefined ? [] : [missingTopicIdFinding]
  const losses = new WriterLosses({ ...target, fs: overlay }, options.config)
  const storedStart = readStoredStart(overlay, dir)
  const isTiered = opensAsTiered(target, options)
  // The snapshot at the first local segment of a tiered log must stay, because only it has the
  // producers and the open transactions of the remote segments.
  const remoteStateSnapshot = isTiered
    ? snapshotFileName(segmentBases(overlay, dir)[0] ?? 0n)
    : undefined
  for (const name of overlay.list(dir)) {
    if (name === remoteStateSnapshot) continue
    // Recovery builds the leader epochs from the batches. `rebuildEpochs` decides afterwards
    // whether they replace the file on disk.
    if (isDerived(name) || name === LEADER_EPOCH_CHECKPOINT_NAME) overlay.remove(join(dir, name))
  }
  const log = Log.load(dir, {
    fs: overlay,
    permit,
    config: options.config,
    now: () => options.now,
    kafkaVersion: options.kafkaVersion,
    create: false,
    cleanShutdown: false,
    logStartOffset: storedStart,
    isTiered,
    highWatermark: 'manual',
    // No producer expires, so that the result depends only on the log and not on the current time.
    producerIdExpirationMs: NEVER_MS,
    verifiedLogs,
  })
  const { logStartOffset, logEndOffset, loadFindings } = log
  const state = { logStartOffset, logEndOffset, segments: log.segments.length }
  log.close()
  const changedLog = changedLogIn(overlay)
  const [lost] = losses.needingConsent(undefined)
  // The log is damaged: recovery would change a segment, or offsets are lost. Indexes and snapshots
  // then stay as they are, and only unusable side files are rebuilt. If there are none, the
  // partition is refused.
  if (changedLog !== undefined || lost !== undefined) {
    const epochs = join(dir, LEADER_EPOCH_CHECKPOINT_NAME)
    if (corruptionOf(options.fs, epochs, (...each) => LeaderEpochs.read(...each)) !== undefined) {
      rebuildEpochs(target, options.fs, overlay, sideFiles)
    }
    const finding = changedLog && loadFindings.find(({ file }) => file.startsWith(changedLog.path))
    const message = lost?.message ?? finding?.message ?? 'the log itself would change'
    const file =
      changedLog === undefined ? target.displayPath : displayPathOfFile(target, changedLog.path)
    const remedy = adviceForDamagedLog(
      target,
      withSideFiles(options.fs, overlay, sideFiles),
      losses,
    )
    if (sideFiles.size === 0) {
      throw new InvalidRecordError(message, { file, position: finding?.position, ...remedy })
    }
    const next = `the log is damaged, so it and its indexes are left unchanged (${message}): ${remedy.hint}`
    const findings = [...sideFiles.values(), ...unrepairedFindings, { file, message: next }]
    return { logStartOffset, findings, isStillDamaged: true, isLogWhole: false }
  }
  for (const text of losses.notes) options.onLoss?.(text)
  let complete: bigint | undefined
  const findComplete = (): bigint => (complete ??= completeBelow(dir, overlay))
  const bounds = { logEndOffset, completeBelow: findComplete, now: options.now }
  for (const name of options.fs.list(dir)) {
    if (isDerived(name) && staysAsItIs(join(dir, name), options.fs, overlay, bounds)) {
      revertInOverlay(join(dir, name), options.fs, overlay)
    }
  }
  rebuildEpochs(target, options.fs, overlay, sideFiles)
  if (isTiered && sideFiles.has(join(dir, LEADER_EPOCH_CHECKPOINT_NAME))) {
    const file = join(target.displayPath, LEADER_EPOCH_CHECKPOINT_NAME)
    const message =
      'the epochs of the remote segments are not in the local batches, and a leader deletes remote segments whose epochs it does not know: copy the file from another replica before a broker starts'
    unrepairedFindings.push({ file, message })
  }
  const { fs: before, now } = options
  const context = { dir, before, after: overlay, logStartOffset, logEndOffset, now }
  const findings = overlay
    .changes()
    .filter(({ path }) => isDerived(basename(path)))
    .map((change) => findingOf(target, change, options.isValid(change, context)))
  return {
    logStartOffset,
    state,
    findings: [...sideFiles.values(), ...unrepairedFindings, ...findings],
    ...(missingTopicIdFinding !== undefined &&
      logEndOffset > logStartOffset && { isStillDamaged: true }),
    isLogWhole: true,
  }
}

/** Returns a view of the partition as it will be if only the files in `sideFiles` are rebuilt. */
function withSideFiles(
  fs: FileSystem,
  overlay: OverlayFileSystem,
  sideFiles: RebuiltSideFiles,
): FileSystem {
  const next = new OverlayFileSystem(fs)
  for (const path of sideFiles.keys()) {
    replaceFile(next, path, overlay.readFile(path, MAX_DERIVED_BYTES))
  }
  return next
}

/**
 * Returns the advice for a damaged log. Recovery is tried in memory for that, because with the
 * log's own indexes it may remove records that it keeps without them.
 */
function adviceForDamagedLog(
  { dir, displayPath }: RepairTarget,
  fs: FileSystem,
  losses: WriterLosses,
): Advice {
  const { logStartOffset, recoveryPoint } = readLogDirState(fs, dir) ?? {}
  const trial = tryLoading(fs, dir, { cleanShutdown: false, logStartOffset, recoveryPoint })
  if (trial?.refusal !== undefined) return remedyFor(fs, trial.refusal, displayPath)
  // Recovery would remove no record, but needs consent for offsets that are already lost.
  if (trial?.lost.records === 0 && losses.needingConsent(trial.lost).length > 0)
    return consentHintOfRecover({ dir: displayPath, records: 0 })
  // If recovery would change nothing, the damage is below the recovery point, where it does not
  // look.
  if (trial?.changesLogs !== true) return salvageHint(displayPath)
  const { records, startBeyondEnd } = trial.lost
  if (startBeyondEnd !== undefined) return { hint: WITHOUT_LOG_START }
  return records === 0
    ? advice`${kafkats('recover', { dirs: [displayPath] })} repairs the log and its indexes`
    : advice`${salvageHint(displayPath)}; --accept-loss in place of --salvage truncates the log at the damage`
}

/** The facts about a log against which its old producer snapshots are judged. */
interface SnapshotBounds {
  readonly logEndOffset: bigint
  /**
   * Returns the offset below which the log still has every record that was ever written. The first
   * call reads the log.
   */
  readonly completeBelow: () => bigint
  readonly now: bigint
}

/**
 * Whether a file on the disk may stay, although the rebuild in the overlay has produced a different
 * one or none.
 */
function staysAsItIs(
  path: string,
  fs: FileSystem,
  overlay: OverlayFileSystem,
  bounds: SnapshotBounds,
): boolean {
  if (path.endsWith(TXN_INDEX_SUFFIX)) {
    // A transaction index is created empty on first use, and an empty one means the same as a
    // missing one.
    const log = `${path.slice(0, -TXN_INDEX_SUFFIX.length)}${LOG_SUFFIX}`
    return fs.stat(path)?.size === 0 && !overlay.exists(path) && overlay.exists(log)
  }
  return path.endsWith(SNAPSHOT_SUFFIX) && isSnapshotRight(path, fs, overlay, bounds)
}

/**
 * Returns the first offset that compaction or retention has removed, or the log end if there is
 * none. The log has all records below it.
 */
function completeBelow(dir: string, fs: FileSystem): bigint {
  return closeAfter(Log.load(dir, { fs, readOnly: true }), (log) => {
    let next = 0n
    for (const { baseOffset, lastOffset, count } of log.uncheckedBatches({
      startOffset: 0n,
    })) {
      const isFull = count === undefined || BigInt(count) === lastOffset - baseOffset + 1n
      if (baseOffset > next || !isFull) return next
      next = lastOffset + 1n
    }
    return next
  })
}

/**
 * Whether the producer snapshot on the disk is consistent with the log. It must equal the rebuilt
 * one if no record below it was removed, apart from expired producers. Otherwise it only must not
 * contradict the remaining batches.
 */
function isSnapshotRight(
  path: string,
  fs: FileSystem,
  overlay: OverlayFileSystem,
  { logEndOffset, completeBelow: complete, now }: SnapshotBounds,
): boolean {
  const offset = offsetOfFileName(basename(path)) ?? -1n
  const found = readEntries(fs, path)
  if (found === undefined || offset > logEndOffset) return false
  // A snapshot without a segment at its offset is not rebuilt. A broker handles it when it loads
  // the directory.
  if (!overlay.exists(path)) return true
  const expected = readEntries(overlay, path)
  if (expected === undefined) return false
  for (const [producerId, entry] of found) {
    const other = expected.get(producerId)
    const [differs, isImpossible] = [!isSame(entry, other), contradicts(entry, other, offset)]
    if (!differs && !isImpossible) continue
    // If the log has every record below the snapshot, any difference is an error. Otherwise only an
    // impossible entry is.
    if (offset <= complete() ? differs : isImpossible) return false
  }
  for (const [producerId, entry] of expected) {
    if (!found.has(producerId) && !isExpired(entry, now)) return false
  }
  const differing = [...found.values()].filter(
    (entry) =>
      entry.currentTxnFirstOffset !==
      (expected.get(entry.producerId) ?? entry).currentTxnFirstOffset,
  )
  // The old snapshot is wrong if it lacks a transaction that the log shows to be open.
  if (differing.some(({ currentTxnFirstOffset }) => currentTxnFirstOffset < 0n)) return false
  // The snapshots disagree on where a transaction begins. The old one may be right, because a
  // transaction seems to begin later once its first batches are gone. It is wrong if that
  // transaction had ended, which is possible only if the producer has a coordinator epoch, since
  // only a marker gives it one.
  const doubtful = differing.filter(
    ({ producerId }) => expected.get(producerId)?.coordinatorEpoch !== -1,
  )
  return !hasEnded(overlay, dirname(path), doubtful, offset)
}

/** Whether the open transaction of one of the entries has a marker below the offset of their snapshot. */
function hasEnded(
  fs: FileSystem,
  dir: string,
  entries: readonly ProducerSnapshotEntry[],
  offset: bigint,
): boolean {
  if (entries.length === 0) return false
  const open = entries.map(({ producerId, currentTxnFirstOffset: firstOffset }) => ({
    producerId,
    firstOffset,
  }))
  return closeAfter(Log.load(dir, { fs, readOnly: true }), (log) => {
    return traceTransactions(log.segments, open, offset).some(
      ({ markerOffset }) => markerOffset !== undefined,
    )
  })
}

function readEntries(
  fs: FileSystem,
  path: string,
): ReadonlyMap<bigint, ProducerSnapshotEntry> | undefined {
  try {
    return new Map(readSnapshotFile(fs, path).map((entry) => [entry.producerId, entry]))
  } catch (error) {
    if (error instanceof CorruptSnapshotError) return undefined
    throw error
  }
}

function isSame(a: ProducerSnapshotEntry, b: ProducerSnapshotEntry | undefined): boolean {
  return (
    b !== undefined &&
    isSameBatch(a, b) &&
    a.timestamp === b.timestamp &&
    a.coordinatorEpoch === b.coordinatorEpoch &&
    a.currentTxnFirstOffset === b.currentTxnFirstOffset
  )
}

function isSameBatch(a: ProducerSnapshotEntry, b: ProducerSnapshotEntry): boolean {
  return (
    a.lastOffset === b.lastOffset &&
    a.lastSequence === b.lastSequence &&
    a.offsetDelta === b.offsetDelta &&
    a.producerEpoch === b.producerEpoch
  )
}

/**
 * Whether a snapshot entry cannot have been right, even if the log has since lost some of the
 * producer's batches. `inLog` is the entry that was rebuilt from the log.
 */
function contradicts(
  entry: ProducerSnapshotEntry,
  inLog: ProducerSnapshotEntry | undefined,
  snapshotOffset: bigint,
): boolean {
  if (entry.lastOffset >= snapshotOffset) return true
  if (inLog === undefined || inLog.lastOffset < entry.lastOffset) return false
  return inLog.lastOffset > entry.lastOffset || !isSameBatch(entry, inLog)
}

function isExpired(entry: ProducerSnapshotEntry, now: bigint): boolean {
  return entry.currentTxnFirstOffset < 0n && now - entry.timestamp >= PRODUCER_EXPIRATION_MS
}

/** Restores the file in the overlay to its state on the disk. */
function revertInOverlay(path: string, fs: FileSystem, overlay: OverlayFileSystem): void {
  closeAfter(overlay.open(path, 'create'), (file) => {
    file.truncate(0)
    file.write(fs.readFile(path, MAX_DERIVED_BYTES), 0)
  })
}

function findingOf(
  target: RepairTarget,
  { path, sizeBefore, sizeAfter }: FileChange,
  isValid: boolean,
): RepairFinding {
  const file = displayPathOfFile(target, path)
  if (sizeBefore === undefined) return { file, message: 'it is missing' }
  if (isValid) return { file, message: 'it is valid, but a rebuilt one has other entries' }
  if (sizeAfter === undefined) return { file, message: 'it belongs to no part of the log' }
  return { file, message: 'it differs from the log' }
}

function replaceDerived(
  target: RepairTarget,
  fs: FileSystem,
  changes: readonly FileChange[],
  rebuilt: OverlayFileSystem,
  options: RepairOptions,
): void {
  const { dir } = target
  withLocks(fs, target, options, () => {
    for (const { path, sizeAfter } of changes) {
      if (dirname(path) !== dir && options.backup && fs.exists(path))
        backUpLogDirFile(fs, path, options)
      if (sizeAfter === undefined) fs.remove(path)
      else replaceFile(fs, path, rebuilt.readFile(path, MAX_DERIVED_BYTES))
    }
    fs.syncDirectory(dir)
  })
}

/**
 * Saves a copy of a log directory's file before it is replaced, beside it or in `--backup-dir`.
 * Brokers ignore files that they do not know.
 */
function backUpLogDirFile(fs: FileSystem, path: string, options: RepairOptions): void {
  const { backupDir, now } = options
  const parentDir = backupDir ?? dirname(path)
  if (backupDir !== undefined) makeDurableDirectory(fs, backupDir)
  const suffix = basename(backupDirIn(fs, parentDir, now))
  const backupPath = join(parentDir, `${basename(path)}.${suffix}`)
  replaceFile(fs, backupPath, fs.readFile(path, MAX_DERIVED_BYTES))
  limitPermissions(backupPath, { original: path })
}

/**
 * Returns the error for a partition whose topic id cannot be rebuilt. A broker would not count it
 * as part of its topic, and would rename the directory as a stray.
 */
function noTopicIdError(
  { displayPath }: RepairTarget,
  damage: CorruptCheckpointError,
): CorruptCheckpointError {
  return new CorruptCheckpointError(
    `${damage.message}, and neither the metadata log nor another partition names the topic id`,
    { file: damage.file, ...noTopicIdHint(displayPath) },
  )
}

function refusalOf(fs: FileSystem, target: RepairTarget, reason: KafkatsError): RepairRefusedError {
  return new RepairRefusedError(
    `${target.displayPath} cannot be indexed as it is, so nothing was changed`,
    reason,
    directRemedyFor(fs, reason) ?? salvageHint(target.displayPath),
  )
}
