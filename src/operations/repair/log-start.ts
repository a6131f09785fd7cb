/** Where a log began when its backup was made, and what follows for the undoing if that has changed since. */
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
  PartitionOffsets,
  readConfirmedOffsets,
  readStoredStart,
  segmentBases,
} from '../../storage/index.ts'
import type { LogRange } from './removed-records.ts'

export function logStartOf(fs: FileSystem, dir: string): bigint {
  return highest(segmentBases(fs, dir)[0] ?? 0n, readStoredStart(fs, dir))
}

/**
 * The manifest without the log start offset and the leader epochs, if the log begins before both already. Then an older backup was
 * restored first, because it could not see this one, and raising the start again would hide its records.
 */
export function withoutLaterStart(manifest: BackupManifest, log: LogRange): BackupManifest {
  const { command, files, checkpoints = {}, logStartOffset } = manifest
  const start = highest(
    BigInt(logStartOffset ?? checkpoints[LOG_START_OFFSET_CHECKPOINT_NAME] ?? 0),
    command === 'retain' ? wholeSegments(manifest)[0] : undefined,
  )
  // A truncation below the log start lowers it too, but then the log ends there.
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
 * Whether the log start has since passed records that the backup may bring back.
 * @param logStartOffset the one after the undoing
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
  // Without the former start, only a segment that the command left and that is gone shows that the start has risen.
  const [present = 0n] = segmentBases(fs, dir)
  const hasLostSegment = Object.entries(manifest.sizesAfter ?? {}).some(
    ([file, size]) => size !== null && (offsetOfFileName(file) ?? present) < present,
  )
  const start = BigInt(manifest.logStartOffset ?? (hasLostSegment ? 0n : logStartOffset))
  return highest(start, first) < logStartOffset
}

/** Puts files of a partition back, without undoing what a program has deleted since. */
export function keepingOwnStart(fs: FileSystem, dir: string, restore: () => void): void {
  const { logStartOffset } = readConfirmedOffsets(fs, dir)
  restore()
  const restored = readConfirmedOffsets(fs, dir)
  if (logStartOffset === undefined || (restored.logStartOffset ?? 0n) >= logStartOffset) return
  closeAfter(Log.load(dir, { fs, readOnly: true, logStartOffset }), (log) =>
    new PartitionOffsets(log, { ...restored, logStartOffset }).write(),
  )
}

/** The base offsets of the segments that a backup has from their first byte on. */
function wholeSegments({ files }: BackupManifest): bigint[] {
  return files
    .filter(({ file, from, kept }) => file.endsWith(LOG_SUFFIX) && from === 0 && kept !== null)
    .flatMap(({ file }) => offsetOfFileName(file) ?? [])
}
