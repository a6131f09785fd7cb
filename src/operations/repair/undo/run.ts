/**
 * The work of the `restore` command for the backup of a repair: it undoes the repair, by putting
 * back the files that the backup has saved. A backup is a directory with a manifest, which lists
 * each changed file with its previous size and the saved byte ranges. Such a range is called a
 * piece. Its `kept` field names the file in the backup that holds its bytes, and is null if they
 * need no file and are restored as zeros.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { InvalidInputError, KafkatsError, StorageIoError } from '../../../base/errors.ts'
import {
  BACKUP_MANIFEST_NAME,
  BACKUP_UNFINISHED_NAME,
  type BackupEntry,
  type BackupManifest,
  checkpointedName,
  CLEANED_SUFFIX,
  compareBackups,
  copyWithHoles,
  logDirOf,
  diskFileSystem,
  ensureNoBroker,
  ensureRoomToUnshare,
  type FileSystem,
  inheritPermissions,
  inStoredCase,
  isShared,
  LOG_SUFFIX,
  markUnfinished,
  offsetOfFileName,
  type OpenFile,
  osErrorCode,
  OverlayFileSystem,
  parseFileName,
  PartitionLock,
  removeBackupPointer,
  readStoredStart,
  RECOVERY_POINT_CHECKPOINT_NAME,
  LogDirSession,
  unshare,
  updateCheckpoint,
} from '../../../storage/index.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { logPlace } from '../../../sources/locate/log-place.ts'
import {
  type Backup,
  backupsIn,
  backupDisplayPath,
  isBackupUnfinished,
  readBackupManifest,
  RESTORED_NAME,
} from '../../../sources/locate/partition/backup-manifests.ts'
import { ListingReader } from '../../../read/partition/listing-reader.ts'
import { refuseLinkOutOfLogDir } from '../../../sources/locate/destinations/links.ts'
import { revertRenames } from '../interrupted.ts'
import { hidesRecords, preservingLogStart, withoutLaterStart } from '../backup-log-start.ts'
import {
  type ChangedFile,
  changedFile,
  type RepairFinding,
  type RepairResult,
  type RepairTarget,
} from '../result.ts'
import { endOfBatches } from '../end-of-batches.ts'
import type { RepairOptions, LogSummary } from '../run-repair.ts'
import { undoGaps } from './gaps.ts'
import { updateLaterBackup } from './later-backups.ts'
import { withoutSpoiledIndexes } from './spoiled-indexes.ts'
import { expectingEndOf, findFirstToUndo } from './order.ts'
import { writtenSince } from '../written-since.ts'

/** The error codes that mean that a directory is read-only or its disk is full. */
const CANNOT_CREATE = ['EACCES', 'EPERM', 'EROFS', 'ENOSPC', 'EDQUOT']

/**
 * A file of the partition, and the parts of it that the backup has saved. `sizeBefore` is null if
 * the repair created the file.
 */
interface BackedUpFile {
  readonly name: string
  readonly sizeBefore: number | null
  /**
   * The saved byte ranges in file order. Together they reach to the end of the file as it was
   * before the repair.
   */
  readonly pieces: readonly BackupEntry[]
}

/**
 * Undoes a repair: every file gets the bytes that it had before. The backup is then removed, unless
 * the log start offset hides its records. Everything is checked before the first change.
 *
 * Throws InvalidInputError for a directory that is not a complete backup, and RestoreRefusedError
 * if the partition was written to since, or a later repair must be undone first.
 */
export function restoreBackup(givenPath: string, options: RepairOptions): RepairResult {
  const path = inStoredCase(givenPath)
  const { fs, dryRun } = options
  const backupDir = resolve(path)
  const stored = readBackupManifest(fs, path)
  const dir = partitionOf(fs, backupDir, stored)
  const displayPath = dir === dirname(backupDir) ? dirname(path) : dir
  const target = { dir, displayPath }
  if (options.followLinks !== true) refuseLinkOutOfLogDir(fs, target)
  const usable = withoutSpoiledIndexes(fs, dir, { backupDir, manifest: stored })
  for (const { pieces } of filesOf(usable.manifest, backupDir))
    for (const piece of pieces) checkPiece(fs, backupDir, piece)
  const logDir = logDirOf(fs, dir)
  const { brokerIsStopped, lockProbe } = options
  if (logDir !== undefined) {
    ensureNoBroker(fs, logDir, {
      brokerIsStopped,
      ...(lockProbe !== undefined && { probe: lockProbe }),
    })
  }
  const before = offsetsOf(fs, dir)
  const manifest = withoutLaterStart(usable.manifest, before)
  const files = filesOf(manifest, backupDir)
  const wasInterrupted = isBackupUnfinished(fs, backupDir)
  const overlay = new OverlayFileSystem(fs)
  restoreCheckpoints(overlay, dir, logDir, manifest, wasInterrupted)
  const filesChanged = [
    ...overlay.changes().map((change) => changedFile(target, change)),
    ...files.map((file) => changeOf(fs, target, file)),
  ]
  const gaps = undoGaps(fs, { ...target, backupDir }, manifest, readStoredStart(overlay, dir))
  const predictedState = predictState(fs, dir, { backupDir, files, checkpointFs: overlay })
  const isHidden = hidesRecords(fs, dir, manifest, predictedState.logStartOffset)
  refuseOutOfOrder(fs, target, { path, manifest }, isHidden || gaps.findings.length > 0)
  refuseIfWritten(fs, { dir, backupDir }, manifest)
  if (!dryRun) {
    options.beforeChange?.()
    const lock = PartitionLock.acquire(fs, dir)
    try {
      refuseIfWritten(fs, { dir, backupDir }, manifest)
      const partlySavedFiles = files.filter(({ pieces }) => pieces[0]?.from !== 0)
      ensureRoomToUnshare(
        fs,
        partlySavedFiles.map(({ name }) => join(dir, name)),
      )
      withLogDirLocked(fs, logDir, options, () => {
        if (wasInterrupted) revertRenames(fs, dir, manifest)
        else markIfWritable(fs, backupDir)
        // Files are put back as hard links only if the backup will be removed, because a backup
        // that stays must not share its files with the log.
        const mayLink = !isHidden && isBackupUnfinished(fs, backupDir)
        preservingLogStart(fs, dir, () => {
          for (const file of files)
            if (!mayLink || !linkBack(fs, dir, backupDir, file))
              restoreFile(fs, dir, backupDir, file)
          fs.syncDirectory(dir)
        })
        restoreCheckpoints(fs, dir, logDir, manifest, wasInterrupted)
      })
      const own = { backupDir, manifest }
      for (const later of expectingEndOf(fs, manifest, laterBackups(fs, dir, own)))
        updateLaterBackup(fs, dir, { restoredBackup: own, later })
      if (isHidden) markRestored(fs, backupDir)
      else {
        removeBackup(fs, backupDir, stored)
        removeBackupPointer(fs, dir, backupDir)
      }
    } finally {
      // The interrupted command may have left indexes half written. Its lock file stays, so that
      // the next opening rebuilds them.
      if (wasInterrupted && lock.tookOver) lock.abandon()
      else lock.release()
    }
  }
  const after = dryRun ? predictedState : offsetsOf(fs, dir)
  if (!dryRun && manifest.createdDirectory === true && fs.list(dir).length === 0) {
    fs.removeDirectory(dir)
    fs.syncDirectory(dirname(dir))
  }
  return {
    partition: displayPath,
    logStartOffset: after.logStartOffset,
    logEndOffsetBefore: before.logEndOffset,
    logEndOffset: after.logEndOffset,
    segments: after.segments,
    bytesRemoved: 0,
    filesChanged,
    backup: null,
    ...gaps,
    findings: [
      ...(wasInterrupted ? [interruptionNote(displayPath, manifest)] : []),
      ...(usable.lacksIndexes ? [reindexNote(displayPath)] : []),
      ...gaps.findings,
      ...(isHidden ? [hiddenNote(displayPath, path, predictedState.logStartOffset)] : []),
    ],
    ...(dryRun && { dryRun: true }),
  }
}

function interruptionNote(displayPath: string, { command }: BackupManifest): RepairFinding {
  return {
    file: displayPath,
    message: `"${command}" or its undoing was interrupted, so a broker may recover the log when it starts; "kafkats recover ${shellQuoted(displayPath)} --dry-run" shows what that would do`,
  }
}

function reindexNote(displayPath: string): RepairFinding {
  return {
    file: displayPath,
    message: `indexes have changed in the backup, and are left out; a broker rebuilds them when it starts, and so does "kafkats reindex ${shellQuoted(displayPath)}"`,
  }
}

function hiddenNote(displayPath: string, path: string, logStartOffset: bigint): RepairFinding {
  return {
    file: displayPath,
    message: `the log start offset has since risen to ${logStartOffset}, so restored records below it cannot be read, and the backup stays in ${path}`,
  }
}

/**
 * Marks the backup as unfinished if that is possible. A backup that is read-only or on a full disk
 * can be restored without the mark.
 */
function markIfWritable(fs: FileSystem, backupDir: string): void {
  try {
    markUnfinished(fs, backupDir)
  } catch (error) {
    if (!CANNOT_CREATE.includes(osErrorCode(error) ?? '')) throw error
  }
}

function offsetsOf(fs: FileSystem, dir: string): LogSummary {
  const start = readStoredStart(fs, dir)
  if (logsIn(fs, dir).length === 0) {
    return { logStartOffset: start ?? 0n, logEndOffset: start ?? 0n, segments: 0 }
  }
  const reader = new ListingReader(logPlace({ fs, dir }), { logStartOffset: start })
  const { logStartOffset, logEndOffset } = reader
  return { logStartOffset, logEndOffset, segments: logsIn(fs, dir).length }
}

function logsIn(fs: FileSystem, dir: string): string[] {
  return fs.list(dir).filter((name) => name.endsWith(LOG_SUFFIX))
}

/**
 * Predicts the offsets and the number of segments that the partition will have once these files are
 * restored.
 * @param checkpointFs has the checkpoints of the log directory as they will be
 */
function predictState(
  fs: FileSystem,
  dir: string,
  {
    backupDir,
    files,
    checkpointFs,
  }: {
    readonly backupDir: string
    readonly files: readonly BackedUpFile[]
    readonly checkpointFs: FileSystem
  },
): LogSummary {
  const before = offsetsOf(fs, dir)
  const gone = new Set(files.flatMap(({ name, sizeBefore }) => (sizeBefore === null ? name : [])))
  const back = files.flatMap(({ name, sizeBefore }) => (sizeBefore === null ? [] : name))
  const logs = [
    ...new Set([...logsIn(fs, dir), ...back.filter((name) => name.endsWith(LOG_SUFFIX))]),
  ]
    .filter((name) => !gone.has(name))
    .sort()
  const [first = 0n] = logs.flatMap((name) => offsetOfFileName(name) ?? [])
  const start = readStoredStart(checkpointFs, dir) ?? 0n
  const kept = files.find(({ name }) => name === logs.at(-1))?.pieces.at(-1)?.kept ?? null
  const end = kept === null ? undefined : endOfBatches(fs, join(backupDir, kept))
  return {
    logStartOffset: start > first ? start : first,
    logEndOffset: logs.length === 0 ? start : (end ?? before.logEndOffset),
    segments: logs.length,
  }
}

/**
 * The error for a backup that is not restored, because the partition has changed since it was made.
 * The partition stays as it is.
 */
export class RestoreRefusedError extends KafkatsError {
  constructor(message: string, details: { readonly file: string; readonly hint: string }) {
    super('KAFKATS_POLICY_VIOLATION', message, details)
  }
}

/**
 * Returns the partition directory of a backup: the directory that contains it, or the one in its
 * manifest if the backup was made elsewhere.
 */
function partitionOf(fs: FileSystem, backupDir: string, { partition }: BackupManifest): string {
  const parent = dirname(backupDir)
  if (fs.list(parent).some((name) => name.endsWith(LOG_SUFFIX))) return parent
  if (fs.stat(partition)?.isDirectory === true) return partition
  throw new InvalidInputError(`the partition directory ${partition} is gone`, {
    file: partition,
    hint: 'create it, or move the backup into the directory of the partition',
  })
}

function filesOf({ files }: BackupManifest, backupDir: string): BackedUpFile[] {
  const byName = new Map<string, BackupEntry[]>()
  for (const entry of files) byName.set(entry.file, [...(byName.get(entry.file) ?? []), entry])
  return [...byName].map(([name, entries]) => {
    const pieces = entries.toSorted((a, b) => a.from - b.from)
    const [first] = pieces
    const sizeBefore = first?.sizeBefore ?? null
    let end = first?.from ?? 0
    const isWhole = pieces.every(({ from, bytes }) => {
      const isNext = from === end
      end = from + bytes
      return isNext
    })
    if (sizeBefore !== null && (!isWhole || end !== sizeBefore)) {
      throw new InvalidInputError(`the manifest does not account for all bytes of ${name}`, {
        file: join(backupDir, BACKUP_MANIFEST_NAME),
      })
    }
    return { name, sizeBefore, pieces }
  })
}

function checkPiece(fs: FileSystem, backupDir: string, { kept, bytes }: BackupEntry): void {
  if (kept === null) return
  const file = join(backupDir, kept)
  const size = fs.stat(file)?.size
  if (size === bytes) return
  throw new InvalidInputError(
    size === undefined
      ? `the backup is not complete: ${kept} is missing`
      : `the backup was changed: ${kept} has ${size} bytes, its manifest says ${bytes}`,
    { file, hint: 'nothing was changed' },
  )
}

function refuseIfWritten(
  fs: FileSystem,
  place: { readonly dir: string; readonly backupDir: string },
  manifest: BackupManifest,
): void {
  const segment = writtenSince(fs, place, manifest)
  if (segment === undefined) return
  throw new RestoreRefusedError(
    `${place.dir} was written to after ${manifest.time}, so the backup cannot be restored`,
    {
      file: join(place.dir, segment),
      hint: 'nothing was changed; docs/reference/repairs.md shows how to take single files out of the backup by hand. If a later repair wrote it, restore that backup first',
    },
  )
}

/** Returns the backups of the partition that were made after this one, newest first. */
function laterBackups(fs: FileSystem, dir: string, { backupDir, manifest }: Backup): Backup[] {
  return [
    ...backupsIn(fs, dir),
    // The replicas of a partition may share a `--backup-dir`, so the path in the manifest must
    // match.
    ...(dirname(backupDir) === dir ? [] : backupsIn(fs, dirname(backupDir))).filter(
      (it) => it.manifest.partition === manifest.partition,
    ),
  ]
    .filter((it) => compareBackups(it.backupDir, backupDir) > 0)
    .sort((a, b) => compareBackups(b.backupDir, a.backupDir))
}

/**
 * Throws RestoreRefusedError if the backup of a later repair must be restored first.
 * @param isIncomplete see {@link findFirstToUndo}
 */
function refuseOutOfOrder(
  fs: FileSystem,
  { dir, displayPath }: RepairTarget,
  { path, manifest }: { readonly path: string; readonly manifest: BackupManifest },
  isIncomplete: boolean,
): void {
  const backupDir = resolve(path)
  const later = laterBackups(fs, dir, { backupDir, manifest })
  const first = findFirstToUndo(fs, dir, { backupDir, manifest }, { later, isIncomplete })
  if (first === undefined) return
  const next = backupDisplayPath({ dir, displayPath }, first.backupDir)
  throw new RestoreRefusedError(
    `${displayPath} was written to after ${manifest.time}, so the backup cannot be restored until the later "${first.manifest.command}" is undone`,
    {
      file: path,
      hint: `nothing was changed; run "kafkats restore ${shellQuoted(next)}", and then this command again`,
    },
  )
}

function changeOf(
  fs: FileSystem,
  { dir, displayPath }: RepairTarget,
  { name, sizeBefore, pieces }: BackedUpFile,
): ChangedFile {
  const size = fs.stat(join(dir, name))?.size ?? null
  const from = pieces[0]?.from ?? 0
  // The change is described from the restore's point of view. `from` is the first byte that the
  // repair changed, and `sizeBefore` is the size that the file gets back.
  const change =
    sizeBefore === null
      ? 'removed'
      : size === null
        ? 'created'
        : size === from && sizeBefore > size
          ? 'grown'
          : from === sizeBefore
            ? 'cut'
            : 'rewritten'
  return { file: join(displayPath, name), change, sizeBefore: size, sizeAfter: sizeBefore }
}

/**
 * Puts a whole file of a segment back as a hard link, which needs no space.
 * @returns false if it has to be copied
 */
function linkBack(
  fs: FileSystem,
  dir: string,
  backupDir: string,
  { name, pieces }: BackedUpFile,
): boolean {
  const kept = join(backupDir, name)
  const { baseOffset, suffix } = parseFileName(name) ?? {}
  const isWhole = pieces.length === 1 && pieces[0]?.kept === name && fs.stat(kept)?.isFile === true
  if (!isWhole || baseOffset === undefined || suffix !== '') return false
  // The link gets a temporary name with a suffix that the next opening of the log removes, in case
  // of a crash.
  const draft = join(dir, name + CLEANED_SUFFIX)
  fs.remove(draft)
  try {
    fs.link(kept, draft)
  } catch (error) {
    if (error instanceof StorageIoError) return false
    throw error
  }
  // The file gets the permissions of its directory, because another user may have copied the backup
  // here.
  if (fs === diskFileSystem) inheritPermissions(draft, 'file')
  fs.rename(draft, join(dir, name))
  // A rename keeps both names if they are links to the same file, as an interrupted command leaves
  // them.
  fs.remove(draft)
  return true
}

function restoreFile(fs: FileSystem, dir: string, backupDir: string, file: BackedUpFile): void {
  const path = join(dir, file.name)
  if (file.sizeBefore === null) {
    fs.remove(path)
    return
  }
  const start = file.pieces[0]?.from ?? 0
  // A file that shares its bytes through a hard link must be copied before it is changed. If none
  // of its bytes stay, removing it is enough.
  if (start === 0 && isShared(fs, path)) fs.remove(path)
  let target = fs.open(path, 'create')
  try {
    target = unshare(fs, path, target)
    const isRewritten = file.name.endsWith(LOG_SUFFIX) && target.size() > start
    target.truncate(start)
    // The truncation is synced first, because after a power loss a mixture of both versions of a
    // segment would look like newer records.
    if (isRewritten) target.sync()
    for (const { kept, from, bytes } of file.pieces) {
      if (kept === null) target.truncate(from + bytes)
      else restorePiece(fs, join(backupDir, kept), { from, bytes }, target)
    }
    target.sync()
  } finally {
    target.close()
  }
}

function restorePiece(
  fs: FileSystem,
  kept: string,
  { from, bytes }: Pick<BackupEntry, 'from' | 'bytes'>,
  target: OpenFile,
): void {
  closeAfter(fs.open(kept, 'read'), (file) =>
    copyWithHoles({ file, range: [0, bytes], isIndex: false }, target, from),
  )
}

/**
 * Runs `work` with the log directory locked against brokers and its clean shutdown marker removed,
 * so that a broker would recover the logs after a crash. The marker is put back if the work
 * succeeds.
 */
function withLogDirLocked(
  fs: FileSystem,
  logDir: string | undefined,
  options: RepairOptions,
  work: () => void,
): void {
  const session = logDir === undefined ? undefined : LogDirSession.begin(fs, logDir, options)
  try {
    session?.removeMarker()
    session?.markUnclean()
    work()
    session?.unmarkUnclean()
  } finally {
    session?.end()
  }
}

function restoreCheckpoints(
  fs: FileSystem,
  dir: string,
  logDir: string | undefined,
  { checkpoints = {} }: BackupManifest,
  wasInterrupted: boolean,
): void {
  if (logDir === undefined) return
  for (const [file, text] of Object.entries(checkpoints)) {
    const offset = text === null ? undefined : BigInt(text)
    // An interrupted recovery has lowered the recovery point because the indexes above it may be
    // incomplete, so it must not rise again.
    const mayRise = !wasInterrupted || file !== RECOVERY_POINT_CHECKPOINT_NAME
    updateCheckpoint(fs, join(logDir, file), checkpointedName(basename(dir)), (now) =>
      mayRise || (offset ?? 0n) <= (now ?? 0n) ? offset : now,
    )
  }
}

function markRestored(fs: FileSystem, backupDir: string): void {
  fs.open(join(backupDir, RESTORED_NAME), 'create').close()
  fs.remove(join(backupDir, BACKUP_UNFINISHED_NAME))
  fs.syncDirectory(backupDir)
}

function removeBackup(fs: FileSystem, backupDir: string, { files }: BackupManifest): void {
  // The manifest goes first, so that a backup which has one is always complete.
  for (const name of [BACKUP_MANIFEST_NAME, BACKUP_UNFINISHED_NAME, RESTORED_NAME])
    fs.remove(join(backupDir, name))
  fs.syncDirectory(backupDir)
  for (const name of files.flatMap(({ kept }) => kept ?? [])) fs.remove(join(backupDir, name))
  if (fs.list(backupDir).length === 0) fs.removeDirectory(backupDir)
  fs.syncDirectory(dirname(backupDir))
}
