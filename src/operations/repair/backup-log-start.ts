/**
 * Handles the log start offset in the backups of repairs. A backup records where the log began when
 * it was made. If the start has moved since, the `restore` command must neither hide records nor
 * bring back records that were deleted on purpose.
 */
import { closeAfter } from '../../base/close-after.ts'
import { highest } from '../../base/collections/highest.ts'
import {
  type BackupManifest,
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  Log,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  LOG_SUFFIX,
  offsetOfFileName,
  OwnCheckpointOffsets,
  readConfirmedOffsets,
  readStoredStart,
  segmentBases,
} from '../../storage/index.ts'
import type { LogStartAndEnd } from './removed-records.ts'

/**
 * Returns the log start offset: the stored one, or the base offset of the first segment if that is
 * higher.
 */
export function logStartOf(fs: FileSystem, dir: string): bigint {
  return highest(segmentBases(fs, dir)[0] ?? 0n, readStoredStart(fs, dir))
}

/**
 * Returns the manifest without its log start offset and leader epochs if the log already begins
 * earlier, and otherwise unchanged. This happens when an older backup was restored first because
 * this one was not visible to it. Raising the start again would hide the records of that older
 * backup.
 */
export function withoutLaterStart(manifest: BackupManifest, log: LogStartAndEnd): BackupManifest {
  const { command, files, checkpoints = {}, logStartOffset } = manifest
  const start = highest(
    BigInt(logStartOffset ?? checkpoints[LOG_START_OFFSET_CHECKPOINT_NAME] ?? 0),
    command === 'retain' ? wholeSegments(manifest)[0] : undefined,
  )
  // A truncation below the log start offset also lowers the start, but then the log ends before the
  // backup's start.
  const isLowered = log.logStartOffset < start && start <= log.logEndOffset
  if (!isLowered || (command !== 'retain' && command !== 'truncate')) return manifest
  return {
    ...manifest,
    files: files.filter(({ file }) => file !== LEADER_EPOCH_CHECKPOINT_NAME),
    checkpoints: Object.fromEntries(
      Object.entries(checkpoints).filter(([name]) => name !== LOG_START_OFFSET_CHECKPOINT_NAME),
    ),
  }
}

/**
 * Whether the log start offset has since moved past records that the backup may bring back, so that
 * they stay hidden.
 * @param logStartOffset the log start offset after the backup is restored
 */
export function hidesRecords(
  fs: FileSystem,
  dir: string,
  manifest: BackupManifest,
  logStartOffset: bigint,
): boolean {
  const [first] = wholeSegments(manifest)
  const hasRaisedStart = manifest.checkpoints?.[LOG_START_OFFSET_CHECKPOINT_NAME] !== undefined
  if (first === undefined && !hasRaisedStart) return false
  // If the manifest lacks the previous start, the only sign that the start has risen is that a
  // segment which the command left is gone.
  const [present = 0n] = segmentBases(fs, dir)
  const hasLostSegment = Object.entries(manifest.sizesAfter ?? {}).some(
    ([file, size]) => size !== null && (offsetOfFileName(file) ?? present) < present,
  )
  const start = BigInt(manifest.logStartOffset ?? (hasLostSegment ? 0n : logStartOffset))
  return highest(start, first) < logStartOffset
}

/**
 * Runs `restore`, which puts files of a partition back. If that lowers the log start offset that is
 * stored in the partition directory, the offset is raised again, so that records which a program
 * has deleted since stay deleted.
 */
export function preservingLogStart(fs: FileSystem, dir: string, restore: () => void): void {
  const { logStartOffset } = readConfirmedOffsets(fs, dir)
  restore()
  const restored = readConfirmedOffsets(fs, dir)
  if (logStartOffset === undefined || (restored.logStartOffset ?? 0n) >= logStartOffset) return
  closeAfter(Log.load(dir, { fs, readOnly: true, logStartOffset }), (log) =>
    new OwnCheckpointOffsets(log, { ...restored, logStartOffset }).write(),
  )
}

/**
 * Returns the base offsets of the segments that a backup holds from their first byte on. In a
 * manifest, `kept` names the file with the saved bytes, and is null if none were saved.
 */
function wholeSegments({ files }: BackupManifest): bigint[] {
  return files
    .filter(({ file, from, kept }) => file.endsWith(LOG_SUFFIX) && from === 0 && kept !== null)
    .flatMap(({ file }) => offsetOfFileName(file) ?? [])
}
